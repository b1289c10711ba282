//! The checks that every repository must pass, on every store. A check panics if the repository is
//! wrong.
//!
//! A setup is a function `async fn(Check)` that makes a [`Subject`] and runs the check on it.
//! [`tests`] defines a module with the name of the setup, and one test in it for each check.

pub(crate) mod batches;
pub(crate) mod holds;
pub(crate) mod operations;
pub(crate) mod orders;
pub(crate) mod requests;
pub(crate) mod write_offs;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use stock::repository::StockRepository;
use stock::store::Store;

use crate::support::backends::Backend;

/// Time limit for a rush, on a slow machine with durable commits.
const PATIENCE: Duration = Duration::from_secs(120);

/// One check of the suite.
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

/// Defines the tests of a setup: `all` for one repository, `concurrent` for several side by side.
macro_rules! tests {
    (all: $setup:ident) => {
        mod $setup {
            $crate::support::suite::tests! { @each $setup:
                operations::records_are_made_once,
                operations::records_that_are_not_there_are_not_found,
                operations::orders_live_through_their_operations,
                operations::refusals_change_nothing,
                requests::a_request_that_comes_again_gets_its_first_answer,
                requests::a_refused_request_is_decided_anew,
                requests::the_log_tells_what_was_asked_for,
                holds::an_order_moves_what_it_holds,
                holds::a_hold_lives_until_it_is_ended,
                holds::what_is_not_paid_in_time_has_expired_beside_what_is,
                holds::the_holds_of_an_order_are_listed,
                batches::a_batch_is_done_whole_or_not_at_all,
                batches::a_request_has_a_bounded_number_of_changes,
                orders::a_whole_order_is_paid_shipped_cancelled_and_refunded,
                orders::an_order_with_an_expired_hold_is_not_paid_in_part,
                orders::an_order_is_extended_without_moving_units,
                orders::a_line_goes_to_the_first_warehouse_that_has_it,
                orders::a_repeated_verb_gets_its_first_answer,
                orders::an_order_that_grows_meanwhile_is_moved_whole,
                write_offs::missing_units_are_removed_but_never_those_of_orders,
                write_offs::a_transfer_is_carried_out_once,
                write_offs::a_lock_leaves_the_units_that_must_stay,
            }
            $crate::support::suite::tests! { @concurrent $setup }
        }
    };
    (concurrent: $setup:ident) => {
        mod $setup {
            $crate::support::suite::tests! { @concurrent $setup }
        }
    };
    (@concurrent $setup:ident) => {
        $crate::support::suite::tests! { @each $setup:
            operations::a_rush_sells_what_there_is,
            requests::a_request_sent_at_once_is_carried_out_once,
            batches::opposite_batches_do_not_lock_each_other_out,
            orders::a_verb_sent_at_once_is_carried_out_once,
        }
    };
    (@each $setup:ident: $($file:ident::$check:ident,)+) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $check() {
            super::$setup(|subject| Box::pin($crate::support::suite::$file::$check(subject))).await;
        }
    )+};
}
pub(crate) use tests;
