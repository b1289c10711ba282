//! The change feed on a database server.

mod consumers;
pub(crate) mod gaps;
pub(crate) mod pruning;
mod server_settings;

/// Defines one test for each check that holds on MariaDB and MySQL. `$backend` is the function that makes its database.
macro_rules! tests {
    ($backend:path) => {
        $crate::servers::feed::tests! { $backend;
            gaps::a_change_that_is_committed_late_is_delivered_late_and_once,
            gaps::more_changes_than_fit_into_one_answer_may_be_committed_late,
            gaps::a_change_is_delivered_however_long_its_transaction_takes,
            gaps::a_change_is_delivered_that_had_a_number_but_no_row_yet,
            gaps::the_first_cursor_of_a_young_log_misses_no_open_transaction,
            gaps::rollbacks_do_not_stop_the_feed_even_behind_a_stopped_writer,
            gaps::a_locked_record_does_not_stop_the_feed,
            gaps::a_cursor_of_an_older_version_continues_in_its_gaps,
            gaps::changes_are_handed_out_after_a_later_commit,
            pruning::a_consumer_that_has_read_everything_continues_on_an_emptied_log,
            pruning::a_consumer_is_told_if_a_change_in_its_gap_was_pruned,
            pruning::a_rollback_in_a_pruned_gap_is_no_missed_change,
            pruning::a_change_that_commits_after_the_pruning_of_newer_ones_is_delivered,
            pruning::a_consumer_is_told_of_what_an_older_version_has_pruned,
        }
    };
    ($backend:path; $($subject:ident::$check:ident,)+) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $check() {
            let shop = $crate::support::followed::Followed::open($backend().await).await;
            $crate::servers::feed::$subject::$check(shop).await;
        }
    )+};
}
pub(crate) use tests;

tests!(crate::support::backends::Backend::mariadb);
