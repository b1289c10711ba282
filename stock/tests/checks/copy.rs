//! `stock copy`, from SQLite to MariaDB and to MySQL.

mod failures;
mod moving;
mod shop;

/// Runs an `async fn(SqlDatabase)` with a database without tables, on each server.
macro_rules! into_every_server {
    ($(#[$attribute:meta])* async fn $check:ident $($rest:tt)+) => {
        $(#[$attribute])*
        async fn $check $($rest)+

        mod $check {
            super::into_every_server!($check, servers, mariadb, shared);
            #[cfg(feature = "long-tests")]
            super::into_every_server!($check, containers, mysql9, shared_mysql9);
        }
    };
    ($check:ident, $tier:ident, $name:ident, $database:ident) => {
        mod $tier {
            #[tokio::test(flavor = "multi_thread")]
            async fn $name() {
                super::super::$check(testkit::SqlDatabase::$database().await.unwrap()).await;
            }
        }
    };
}
use into_every_server;
