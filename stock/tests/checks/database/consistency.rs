//! `stock check` names each kind of damage, and nothing else.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use macro_rules_attribute::apply;
use serde_json::json;
use stock::internals::store::PruningPage;
use stock::{Inventory, Line, NewRecord, RecordName};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::program::{Service, run};
use crate::support::service::Client;

/// A statement whose condition ends with a variant, and what the check says about it. See [`shop`]
/// for the records.
const DAMAGE: [(&str, &str); 11] = [
    (
        "UPDATE product_stocks SET stock = 15, available_stock = 10 WHERE",
        "the record has 10 available, 3 locked and 2 reserved, but its last log entry has 5 available, 3 locked and 2 reserved",
    ),
    (
        "DELETE FROM stock_holds WHERE",
        "the record counts 3 locked and 2 reserved for orders, but its holds have 0 locked and 0 reserved",
    ),
    (
        "UPDATE stock_holds SET reserved = 1 WHERE order_id = 'paid' AND",
        "the record counts 3 locked and 2 reserved for orders, but its holds have 3 locked and 1 reserved",
    ),
    (
        "DELETE FROM product_stock_logs WHERE version < 2 AND",
        "the log lacks version 1, which was not pruned; missing entries: 1",
    ),
    (
        "DELETE FROM product_stock_logs WHERE version = 2 AND",
        "the log lacks version 2, which was not pruned; missing entries: 1",
    ),
    (
        "DELETE FROM product_stock_logs WHERE version = 3 AND",
        "the log lacks version 3, which was not pruned; missing entries: 1",
    ),
    (
        "DELETE FROM product_stock_logs WHERE",
        "the log lacks version 1, which was not pruned; missing entries: 3",
    ),
    (
        "UPDATE product_stock_logs SET after_stock = 7, after_available = 7 WHERE version = 0 AND",
        "the levels were changed without a log entry, just before version 1",
    ),
    (
        "UPDATE product_stocks SET version = 2 WHERE",
        "the record has version 2, but its log goes on to version 3",
    ),
    (
        "UPDATE stock_holds SET warehouse_id = 4 WHERE",
        "its log entries or holds name another variant or warehouse",
    ),
    (
        "DELETE FROM product_stocks WHERE",
        "the record is missing, but it has log entries or open holds",
    ),
];

fn sku(variant: u64) -> String {
    format!("KÄSE-{variant}")
}

/// Creates the variants from 1 on. Each has version 3 and ten units: two of the order `paid`, and
/// three of the order `open`.
async fn shop(backend: &Backend, variants: u64) {
    let inventory = Inventory::builder(&backend.url).open().await.unwrap();
    let name = |variant| RecordName::sku(sku(variant));
    let records = (1..=variants).map(|it| NewRecord::new(name(it), 10).variant(it));
    inventory.create_all(records).await.unwrap();
    let lines = |units| (1..=variants).map(move |it| Line::new(name(it), units));
    inventory.order("paid").lock(lines(2)).await.unwrap();
    inventory.order("paid").reserve().await.unwrap();
    inventory.order("open").lock(lines(3)).await.unwrap();
    inventory.close().await;
}

/// Returns all that the command has printed.
async fn check(backend: &Backend, status: i32) -> String {
    let output = run(&["check"], &[("DATABASE_URL", &backend.url)]).await;
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(status), "{said}");
    said
}

fn tomorrow() -> SystemTime {
    SystemTime::now() + Duration::from_hours(24)
}

#[apply(on_every_database)]
async fn stock_check_reports_each_kind_of_inconsistency_with_its_sku(backend: &Backend) {
    shop(backend, 12).await;
    let said = check(backend, 0).await;
    let summary = "is consistent; records: 12, log entries: 48, open holds: 24\n";
    assert!(said.ends_with(summary), "{said}");

    let mut expected = Vec::new();
    for (variant, (statement, words)) in (1..).zip(DAMAGE) {
        backend
            .run_sql(&format!("{statement} variant_id = {variant}"))
            .await;
        let sku = sku(variant);
        expected.push(format!("{sku} (variant {variant}) in warehouse 0: {words}"));
    }
    let said = check(backend, 1).await;
    let named = said.lines().filter(|line| line.contains("in warehouse"));
    assert_eq!(Vec::from_iter(named), expected);
    assert!(said.ends_with("records that differ: 11\n"), "{said}");
}

#[apply(on_every_database)]
async fn stock_check_only_warns_about_a_variant_with_two_products(backend: &Backend) {
    shop(backend, 2).await;
    let elsewhere =
        "INSERT INTO product_stocks (product_id, variant_id, warehouse_id, stock, available_stock)
        VALUES (1, 1, 5, 0, 0), (77, 2, 5, 0, 0)";
    backend.run_sql(elsewhere).await;
    let said = check(backend, 0).await;
    let warning = "warning: KÄSE-2 (variant 2) has the products 2 and 77";
    assert!(said.contains(warning) && !said.contains("KÄSE-1"), "{said}");
}

#[apply(on_every_database)]
async fn stock_check_accepts_pruned_log_entries_but_reports_other_missing_ones(backend: &Backend) {
    shop(backend, 2).await;
    let one_request = &mut PruningPage::fixed(1);
    while backend
        .store
        .prune_logs(tomorrow(), one_request)
        .await
        .unwrap()
        > 0
    {
        check(backend, 0).await;
    }
    backend
        .run_sql("UPDATE product_stocks SET version = 4")
        .await;
    let said = check(backend, 1).await;
    assert!(
        said.contains("lacks version 4") && said.contains("log entries: 0"),
        "{said}"
    );
}

#[apply(on_every_database)]
async fn after_a_prune_stock_check_finds_an_edit_of_a_quiet_record(backend: &Backend) {
    let add_five = async |variant: u64| {
        let units = "stock = stock + 5, available_stock = available_stock + 5";
        let edit = format!("UPDATE product_stocks SET {units} WHERE variant_id = {variant}");
        backend.run_sql(&edit).await;
    };
    shop(backend, 4).await;
    let inventory = Inventory::builder(&backend.url).open().await.unwrap();
    let never_changed = NewRecord::new(RecordName::sku(sku(5)), 10).variant(5);
    inventory.create_all([never_changed]).await.unwrap();
    add_five(1).await;
    backend.store.prune(tomorrow(), |_, _| {}).await.unwrap();
    for variant in [2, 3, 5] {
        add_five(variant).await;
    }
    inventory.add(RecordName::sku(sku(3)), 1).await.unwrap();
    inventory.close().await;

    let said = check(backend, 1).await;
    let edited = DAMAGE[0].1;
    let expected = [
        (1, edited),
        (2, edited),
        (
            3,
            "the levels were changed without a log entry, just before version 4",
        ),
        (
            5,
            "the record has 15 available, 0 locked and 0 reserved, but its last log entry has 10 available, 0 locked and 0 reserved",
        ),
    ];
    let line = |(id, words)| format!("{} (variant {id}) in warehouse 0: {words}", sku(id));
    let named = said.lines().filter(|line| line.contains("in warehouse"));
    assert_eq!(Vec::from_iter(named), expected.map(line));
    assert!(!said.contains("not compared"), "{said}");
}

#[apply(on_every_database)]
async fn stock_check_counts_the_records_that_an_earlier_version_has_left_bare(backend: &Backend) {
    shop(backend, 3).await;
    // These records get the baseline of their creation, which the next prune outdates.
    let one_request = &mut PruningPage::fixed(1);
    backend
        .store
        .prune_logs(tomorrow(), one_request)
        .await
        .unwrap();
    for prune_of_earlier_version in [
        "UPDATE product_stocks SET pruned_version = version",
        "DELETE FROM product_stock_logs",
    ] {
        backend.run_sql(prune_of_earlier_version).await;
    }
    let said = check(backend, 0).await;
    assert!(said.ends_with("; levels not compared: 3\n"), "{said}");

    let inventory = Inventory::builder(&backend.url).open().await.unwrap();
    inventory.add(RecordName::sku(sku(1)), 1).await.unwrap();
    inventory.close().await;
    backend.store.prune(tomorrow(), |_, _| {}).await.unwrap();
    let said = check(backend, 0).await;
    assert!(said.ends_with("; levels not compared: 2\n"), "{said}");
}

#[apply(on_every_database)]
async fn stock_check_fails_if_a_table_is_missing(backend: &Backend) {
    for (table, words) in [
        ("stock_skus", "a table is missing"),
        ("stock_migrations", "no stock tables"),
    ] {
        backend.run_sql(&format!("DROP TABLE {table}")).await;
        let said = check(backend, 1).await;
        assert!(said.contains(words), "{said}");
    }
}

#[apply(on_every_database)]
async fn stock_check_during_a_sale_finds_no_inconsistency_and_fails_no_order(backend: &Backend) {
    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let client = Client::new(service.url());
    // So many records take a check long enough for orders to commit meanwhile.
    for page in 0..3 {
        let record = |number: u64| json!({"sku": sku(page * 1_000 + number), "stock": 1_000_000});
        let records = json!({"records": Vec::from_iter((0..1_000).map(record))});
        client.post("/v1/stocks", records).await.ok();
    }
    let is_over = AtomicBool::new(false);
    let buy = async |buyer: u64| {
        let lines = [0, buyer].map(|variant| json!({"sku": sku(variant), "quantity": 1}));
        for order in (0..).take_while(|_| !is_over.load(SeqCst)) {
            for step in ["lock", "reserve", "deduct"] {
                let body = json!({"request_id": format!("{buyer}-{order}-{step}"), "lines": lines});
                let path = format!("/v1/orders/{buyer}-{order}/{step}");
                client.post(&path, body).await.ok();
            }
        }
    };
    let checks = async {
        let mut summaries = Vec::new();
        while summaries.len() < 5 {
            summaries.push(check(backend, 0).await);
            summaries.dedup();
        }
        is_over.store(true, SeqCst);
    };
    tokio::join!(join_all((1..=4).map(buy)), checks);
}

mod standalone {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn stock_check_reports_impossible_levels_that_bypassed_the_sql_constraints() {
        let backend = Backend::sqlite().await;
        shop(&backend, 2).await;
        backend.store.prune(tomorrow(), |_, _| {}).await.unwrap();
        let edit = "PRAGMA ignore_check_constraints = ON; UPDATE product_stocks SET stock = 4;
            UPDATE product_stocks SET available_stock = -1 WHERE variant_id = 2";
        backend.run_sql(edit).await;
        let said = check(&backend, 1).await;
        for available in [5, -1] {
            let words = format!(
                "a stock of 4 with {available} available, 3 locked and 2 reserved is impossible"
            );
            assert!(said.contains(&words), "{said}");
        }
    }
}
