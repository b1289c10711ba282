//! The databases themselves: servers, sessions, statements, URLs, migrations and backups.

pub(crate) mod backup;
pub(super) mod commits;
mod literals;
pub(super) mod migrations;
pub(super) mod mysql;
pub(super) mod pool;
mod rejections;
pub(super) mod row;
pub(super) mod session;
pub(super) mod setbacks;
pub(super) mod sqlite;
pub(super) mod statement;
mod timeout;
pub mod url;
