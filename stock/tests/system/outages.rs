//! Long outages of the database.

mod database;
pub(crate) mod killed_at_commit;
mod program;
