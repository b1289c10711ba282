//! Checks that hold on SQLite, MariaDB and MySQL alike.

mod carts;
mod consistency;
mod fences;
mod fencing_recipe;
mod inventory;
mod open_orders;
mod order_model;
mod orders;
#[cfg(feature = "server-tests")]
mod pruning_races;
mod records;
mod retention;
mod schema;
mod skus;
mod transactions;
mod undone_import;

/// Runs an `async fn(&Backend)` on a new database of each kind.
macro_rules! on_every_database {
    ($(#[$attribute:meta])* async fn $check:ident $($rest:tt)+) => {
        $(#[$attribute])*
        async fn $check $($rest)+

        mod $check {
            super::on_every_database!($check, standalone, sqlite);
            #[cfg(feature = "server-tests")]
            super::on_every_database!($check, servers, mariadb);
            #[cfg(feature = "long-tests")]
            super::on_every_database!($check, containers, mysql9);
        }
    };
    ($check:ident, $tier:ident, $database:ident) => {
        mod $tier {
            #[tokio::test(flavor = "multi_thread")]
            async fn $database() {
                let backend = $crate::support::backends::Backend::$database().await;
                super::super::$check(&backend).await;
            }
        }
    };
}
use on_every_database;
