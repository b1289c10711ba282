//! Long outages of the database.

mod database;
mod full_disk;
pub(crate) mod killed_at_commit;
mod program;
