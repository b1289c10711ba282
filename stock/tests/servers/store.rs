//! The database, below the repositories.

mod backups;
mod escapes;
mod full_disk;
mod migrations;
mod read_only;
pub(crate) mod row_locks;
mod schema;
pub(crate) mod server_settings;
mod silent_connections;
