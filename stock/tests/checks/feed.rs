//! Checks of the change feed that hold on MariaDB and MySQL alike.

mod gaps;
mod pruning;
mod truncation;

/// Runs an `async fn(Followed)` on a new database of each server.
macro_rules! on_every_server {
    ($(#[$attribute:meta])* async fn $check:ident $($rest:tt)+) => {
        $(#[$attribute])*
        async fn $check $($rest)+

        mod $check {
            super::on_every_server!($check, servers, mariadb);
            #[cfg(feature = "long-tests")]
            super::on_every_server!($check, containers, mysql9);
        }
    };
    ($check:ident, $tier:ident, $database:ident) => {
        mod $tier {
            #[tokio::test(flavor = "multi_thread")]
            async fn $database() {
                let backend = $crate::support::backends::Backend::$database().await;
                let shop = $crate::support::followed::Followed::open(backend).await;
                super::super::$check(shop).await;
            }
        }
    };
}
use on_every_server;
