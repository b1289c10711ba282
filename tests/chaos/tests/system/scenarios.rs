//! Runs every scenario once with a fixed seed, and expects that all invariants hold. `cargo xtask
//! chaos` runs them with other seeds, and for longer.

use crate::support::scenarios::scenarios;
use crate::timed;

scenarios! {
    lock_killed: "lock-killed",
    lock_forgetful: "lock-forgetful",
    lock_lost_keys: "lock-lost-keys",
    lock_lost_keys_alone: "lock-lost-keys-alone",
    lock_hung: "lock-hung",
    lock_shared: "lock-shared",
    lock_majority: "lock-majority",
    lock_slow: "lock-slow",
    lock_partition: "lock-partition",
    lock_cut_off: "lock-cut-off",
    lock_clients: "lock-clients",
    lock_workers: "lock-workers",
    lock_clocks: "lock-clocks",
    lock_sentinel: "lock-sentinel",
    lock_cluster: "lock-cluster",
    interop: "interop",
    stock_headline: "stock-headline",
    stock_nodes: "stock-nodes",
    stock_cut_off: "stock-cut-off",
    stock_database: "stock-database",
    stock_cut: "stock-cut",
    stock_commit: "stock-commit",
    stock_holds: "stock-holds",
    stock_orders: "stock-orders",
    stock_orders_mixed: "stock-orders-mixed",
    stock_orders_resident: "stock-orders-resident",
    stock_resident: "stock-resident",
    stock_forgetful: "stock-forgetful",
    stock_no_quorum: "stock-no-quorum",
    stock_no_quorum_resident: "stock-no-quorum-resident",
    stock_new_nodes: "stock-new-nodes",
    stock_writer: "stock-writer",
    stock_paused: "stock-paused",
    stock_stale: "stock-stale",
    stock_mixed: "stock-mixed",
    stock_clocks: "stock-clocks",
}

#[test]
fn every_chaos_scenario_has_a_test() {
    let tested = [TESTED, timed::containers::TESTED, timed::scenarios::TESTED].concat();
    for scenario in chaos::scenarios() {
        assert!(
            tested.contains(&scenario.name),
            "{} is not tested",
            scenario.name
        );
    }
}
