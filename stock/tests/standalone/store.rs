//! The database, below the repositories.

pub(crate) mod full_disk;
pub(crate) mod sqlite;
