//! The change feed on a database server.

mod consumers;
mod library;
mod server_settings;
