//! Tests that need Redis and MariaDB.

mod nothing_left;
