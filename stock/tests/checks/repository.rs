//! The races that every repository must survive, on every database. The transcripts check requests
//! that follow one another.

mod batches;
mod holds;
pub(crate) mod operations;
mod orders;
mod requests;
pub(crate) mod setups;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use stock::internals::repository::StockRepository;
use stock::internals::store::Store;

use crate::support::backends::Backend;

/// Time limit for a rush, on a slow machine with durable commits.
const TIME_LIMIT: Duration = Duration::from_mins(2);

/// A check, as a setup gets it.
pub(crate) type Check = fn(&Subject) -> LocalBoxFuture<'_, ()>;

/// Repositories of any kind on one database. Most checks use only the first one.
pub(crate) struct Subject {
    repositories: Vec<Arc<dyn StockRepository>>,
    store: Arc<Store>,
}

impl Subject {
    pub(crate) fn new(
        backend: &Backend,
        repositories: impl Into<Vec<Arc<dyn StockRepository>>>,
    ) -> Self {
        Self {
            repositories: repositories.into(),
            store: backend.store.clone(),
        }
    }

    fn repository(&self) -> &dyn StockRepository {
        self.repositories[0].as_ref()
    }
}

/// Runs an `async fn(&Subject)` on each kind of repository.
macro_rules! on_every_repository {
    ($($check:tt)+) => {
        $crate::checks::repository::on_setups! {
            standalone: [row_lock, redlock],
            servers: [row_lock, redlock, cached, resident_on_sqlite, resident_on_mariadb],
            containers: [row_lock, redlock, resident],
            $($check)+
        }
    };
}
use on_every_repository;

/// Runs a check of concurrent requests on each kind of repository, and on several side by side.
macro_rules! on_concurrent_repositories {
    ($($check:tt)+) => {
        $crate::checks::repository::on_setups! {
            standalone: [row_lock, redlock, side_by_side],
            servers: [
                row_lock, redlock, side_by_side, cached, cached_side_by_side,
                resident_on_sqlite, resident_on_mariadb, resident_in_one_instance
            ],
            containers: [row_lock, redlock, side_by_side, resident],
            $($check)+
        }
    };
}
use on_concurrent_repositories;

/// Defines a check, and a test of it for each of these [`setups`].
macro_rules! on_setups {
    (
        standalone: $standalone:tt, servers: $servers:tt, containers: $containers:tt,
        $(#[$attribute:meta])* $visibility:vis async fn $check:ident $($rest:tt)+
    ) => {
        $(#[$attribute])*
        $visibility async fn $check $($rest)+

        mod $check {
            use $crate::checks::repository::on_setups;

            on_setups!($check, standalone, $standalone);
            #[cfg(feature = "server-tests")]
            on_setups!($check, servers, $servers);
            #[cfg(feature = "long-tests")]
            on_setups!($check, containers, $containers);
        }
    };
    ($check:ident, $tier:ident, [$($setup:ident),+]) => {
        mod $tier {
            use $crate::checks::repository::setups::$tier as setups;
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $setup() {
                    setups::$setup(|subject| Box::pin(super::super::$check(subject))).await;
                }
            )+
        }
    };
}
use on_setups;
