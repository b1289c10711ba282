//! The database, below the repositories.

mod backup;
pub(crate) mod full_disk;
mod migrations;
pub(crate) mod sqlite;
