//! The change feed on a database server.

mod consumers;
mod server_settings;
