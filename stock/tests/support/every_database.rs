//! Checks that hold on SQLite, MariaDB and MySQL alike. Each tier runs them on its database.

pub(crate) mod fences;
pub(crate) mod inventory;
pub(crate) mod records;
pub(crate) mod retention;
pub(crate) mod schema;
pub(crate) mod transactions;

/// Defines one test for each check. `$backend` is the function that makes its database.
macro_rules! tests {
    ($backend:path) => {
        $crate::support::every_database::tests! { $backend;
            fences {
                a_holder_that_comes_late_writes_nothing_under_its_old_lease,
                a_token_from_years_ahead_is_passed_by,
                tokens_grow_with_the_version,
                row_locks_leave_the_token_as_it_is,
                the_audit_notices_a_token_out_of_order,
            }
            inventory {
                row_locks_keep_large_ids_and_name_refused_lines,
                leases_keep_large_ids_and_name_refused_lines,
                skus_are_compared_byte_by_byte,
                a_thousand_records_are_created_once,
                one_refused_line_creates_nothing,
                a_variant_gets_its_sku_later,
                concurrent_creators_agree_on_each_variant,
                a_warehouse_narrows_every_list,
                a_record_lists_its_open_holds_only,
            }
            records {
                a_thousand_records_at_once,
                levels_in_redis_are_left_alone,
                records_are_listed_page_by_page,
            }
            retention {
                a_pruned_log_ends_the_memory_of_its_requests_and_nothing_else,
                no_request_is_pruned_in_parts,
                closed_holds_are_pruned,
            }
            schema {
                tables_of_another_version_are_named,
                the_first_set_of_lock_nodes_stays_until_another_is_adopted,
                older_instances_work_on_a_newer_schema,
            }
            transactions {
                a_stale_version_or_fence_is_never_written,
                what_is_put_at_once_is_written_as_it_is_or_not_at_all,
                a_dropped_transaction_leaves_neither_changes_nor_locks,
            }
        }
    };
    ($backend:path; $($subject:ident { $($check:ident,)+ })+) => {$(
        mod $subject {
            use super::*;
            $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $check() {
                    $crate::support::every_database::$subject::$check(&$backend().await).await;
                }
            )+
        }
    )+};
}
pub(crate) use tests;
