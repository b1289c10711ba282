//! The checks for every database, on MySQL 9.

use crate::support::backends::Backend;
use crate::support::every_database;

every_database::tests!(Backend::mysql9);
