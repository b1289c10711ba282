//! The checks for every database, on SQLite.

use crate::support::backends::Backend;
use crate::support::every_database;

every_database::tests!(Backend::sqlite);
