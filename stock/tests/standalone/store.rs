//! The database, below the repositories.

pub(crate) mod full_disk;
mod migrations;
pub(crate) mod sqlite;
