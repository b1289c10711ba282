//! Tests that need Redis and MariaDB.

mod galera;
mod named;
mod nothing_left;
mod redis_server;
mod sql_server;
