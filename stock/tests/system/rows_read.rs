//! No request and no background pass reads more of large tables than its job needs.

mod open_orders;
mod tables;

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use stock::internals::expiry::HoldExpiry;
use stock::internals::instance::{Instance, Mode, inventory_owning, list_without_timeout};
use stock::internals::settings::Settings;
use stock::{PageSize, Selection};

use self::tables::Tables;
use crate::support::own_process::own_process;
use crate::support::service::{Client, config, open};

/// The most rows that a server reads for one job, and the most pages that SQLite does. Both leave
/// room for the background passes of a slow machine, and are far below a scan of the smallest
/// index.
const ROWS: u64 = 8_000;
const PAGES: u64 = 200;

/// Measures jobs, and collects those that read too much.
struct Jobs {
    tables: Tables,
    wasteful: Vec<String>,
}

impl Jobs {
    /// Runs a job that may read `shares` times the usual limit.
    async fn run<T>(&mut self, name: &str, shares: u64, job: impl Future<Output = T>) -> T {
        let before = self.tables.meter().await;
        let result = job.await;
        let read = self.tables.meter().await - before;
        println!("{read:>8} {name}");
        if read > shares * if self.tables.is_file() { PAGES } else { ROWS } {
            self.wasteful.push(format!("{name}: {read}"));
        }
        result
    }

    async fn get(&mut self, client: &Client, path: &str, shares: u64) -> Value {
        self.run(path, shares, client.get(path)).await.ok()
    }
}

fn settings_for(tables: &Tables) -> Settings {
    config(&[
        ("DATABASE_URL", &tables.backend.url),
        ("STOCK_REPOSITORY", "row-lock"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ])
}

async fn check(tables: Tables) {
    let settings = settings_for(&tables);
    let wasteful = Vec::new();
    let mut jobs = Jobs { tables, wasteful };
    expiry(&mut jobs).await;
    let (service, _instance) = jobs.run("start", 1, open(&settings, Mode::Service)).await;
    let client = Client::new(service.url());
    feed(&mut jobs, &client).await;
    reads(&mut jobs, &client).await;
    running_out(&mut jobs, &client, &settings).await;
    changes(&mut jobs, &client).await;
    limits(&mut jobs, &client).await;
    till(&mut jobs, &client).await;
    cart(&mut jobs, &client).await;

    let store = jobs.tables.backend.store.clone();
    let pruned = jobs
        .run("pruning", 3, store.prune(in_2021(), |_, _| {}))
        .await;
    assert_eq!(pruned.unwrap(), (100, 100));
    assert_eq!(jobs.wasteful, Vec::<String>::new());
    if !jobs.tables.is_file() {
        pruning_baskets(&jobs.tables).await;
    }
}

fn in_2021() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_hours(18615 * 24)
}

/// Pruning an entry costs the same, whatever the size of its basket.
async fn pruning_baskets(tables: &Tables) {
    const ENTRIES: u64 = 5_000;
    const ROWS_PER_ENTRY: u64 = 30;
    tables
        .backend
        .store
        .prune(in_2021(), |_, _| {})
        .await
        .unwrap();
    for lines in [1, 700, 1_000] {
        let into_baskets = format!(
            "UPDATE product_stock_logs
            SET request_id = CONCAT({lines}, '-', (id - 101) % {ENTRIES} DIV {lines}),
                position = (id - 101) % {ENTRIES} % {lines}, created_at = '2020-01-01'
            ORDER BY id LIMIT {ENTRIES}"
        );
        tables.backend.run_sql(&into_baskets).await;
        let before = tables.meter().await;
        let (pruned, _) = tables
            .backend
            .store
            .prune(in_2021(), |_, _| {})
            .await
            .unwrap();
        let read = tables.meter().await - before;
        println!("{read:>8} pruning {pruned} entries in baskets of {lines}");
        assert_eq!(pruned, ENTRIES);
        assert!(read <= ROWS_PER_ENTRY * ENTRIES, "{lines} lines: {read}");
    }
}

/// With pages of one hold, a statement that reads all due holds for each page would read 45,000.
async fn expiry(jobs: &mut Jobs) {
    let backend = &jobs.tables.backend;
    let expiry = HoldExpiry {
        page: PageSize::clamped(1),
        ..HoldExpiry::new(backend.row_lock())
    };
    let idle = jobs.run("expiry, idle", 1, expiry.pass()).await;
    assert_eq!(idle.unwrap().unwrap().expired, 0);

    // SQLite reads what it writes once more, at a checkpoint.
    let due = if jobs.tables.is_file() { 5 } else { 300 };
    let records = format!("WHERE id BETWEEN 1001 AND 1000 + {due}");
    for sql in [
        format!("UPDATE product_stocks SET available_stock = 999, locked_stock = 1, held_locked = 1 {records}"),
        format!(
            "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state, expires_at)
            SELECT 'due', id, id, 0, 1, 0, 'open', '2024-01-01 00:00:00.000' FROM product_stocks {records}"
        ),
    ] {
        jobs.tables.backend.run_sql(&sql).await;
    }
    let pass = jobs.run("expiry", 2, expiry.pass()).await;
    assert_eq!(pass.unwrap().unwrap().expired, due);
}

async fn feed(jobs: &mut Jobs, client: &Client) {
    let first = jobs.get(client, "/v1/changes", 1).await;
    let cursor = first["next_cursor"].as_str().unwrap();
    for after in ["0", "50000", cursor] {
        jobs.get(client, &format!("/v1/changes?after={after}"), 1)
            .await;
    }
}

async fn reads(jobs: &mut Jobs, client: &Client) {
    let last = jobs.tables.rows;
    for (path, items) in [
        ("/v1/stocks", 100),
        ("/v1/stocks?cursor=50000", 100),
        ("/v1/stocks?warehouse_id=0&cursor=50000", 100),
        ("/v1/stocks?warehouse_id=9", 1),
        (&format!("/v1/stocks?variant_id={last}"), 1),
        ("/v1/stocks?product_id=50000", 10),
        ("/v1/stocks?product_id=50000&warehouse_id=0", 10),
        ("/v1/stocks?variant_ids=5,50000,90000", 3),
        ("/v1/stocks?sku=10050000", 1),
        ("/v1/stocks?sku=unknown", 0),
        ("/v1/stocks?sku=10000005&sku=10050000&sku=unknown", 2),
        ("/v1/levels?sku=10000006&sku=10050001&sku=unknown", 2),
        ("/v1/stocks?sku_prefix=100", 100),
        ("/v1/stocks?sku_prefix=100&cursor=50000", 100),
        ("/v1/stocks?sku_prefix=100&warehouse_id=0", 100),
        ("/v1/stocks?sku_prefix=1005000", 10),
        ("/v1/stocks?sku_prefix=%25", 0),
        ("/v1/stocks/1/0/logs", 100),
        ("/v1/stocks/1/0/logs?cursor=5000", 100),
        ("/v1/stocks/2/0/logs", 1),
        ("/v1/stocks/1/0/holds", 1),
        ("/v1/orders/10000500/holds", 1),
        ("/v1/orders/unknown/holds", 0),
    ] {
        let page = jobs.get(client, path, 1).await;
        assert_eq!(page["items"].as_array().unwrap().len(), items, "{path}");
    }
    for path in [
        "/v1/stocks/50000/0",
        "/v1/orders/10000500",
        "/v1/requests/10050000",
        "/v1/room",
        "/readyz",
    ] {
        jobs.get(client, path, 1).await;
    }
}

/// The search for a page goes on to the only match, which is the last record. Without time, it ends
/// after one statement, which examines a part of the records.
async fn running_out(jobs: &mut Jobs, client: &Client, settings: &Settings) {
    let last = jobs.tables.rows;
    let hurried = Settings {
        request_timeout: Duration::ZERO,
        ..settings.clone()
    };
    let hurried = inventory_owning(Instance::open(&hurried, Mode::Service).await.unwrap());
    for (warehouse, expected) in [(None, vec![last]), (Some(0), vec![]), (Some(9), vec![last])] {
        let mut path = "/v1/stocks?available_below=5".to_owned();
        let mut selection = Selection::available_below(5);
        if let Some(warehouse) = warehouse {
            path = format!("{path}&warehouse_id={warehouse}");
            selection = selection.warehouse(warehouse);
        }
        let page = client.get(&path).await.ok();
        let items = page["items"].as_array().unwrap().iter();
        let found: Vec<_> = items.map(|it| it["variant_id"].as_u64().unwrap()).collect();
        assert_eq!(found, expected, "{path}");
        assert!(page["next_cursor"].is_null(), "{path}");

        let mut found = Vec::new();
        let mut cursor = Some(0);
        while cursor.is_some() {
            let page = list_without_timeout(&hurried, &selection, cursor, PageSize::default());
            let page = jobs.run(&path, 6, page).await.unwrap();
            found.extend(page.items.iter().map(|it| it.item.key.variant_id.get()));
            cursor = page.next;
        }
        assert_eq!(found, expected, "{path}, page by page");
    }
    let selection = Selection::sku_prefix("101").warehouse(9);
    let mut found = Vec::new();
    let mut cursor = Some(100_000);
    while cursor.is_some_and(|cursor| cursor < 125_000) {
        let page = list_without_timeout(&hurried, &selection, cursor, PageSize::default());
        let page = jobs.run("a prefix", 1, page).await.unwrap();
        found.extend(page.items.iter().map(|it| it.item.key.variant_id.get()));
        cursor = page.next;
    }
    assert_eq!(found, Vec::from_iter(cursor.is_none().then_some(last)));
    hurried.close().await;
}

async fn changes(jobs: &mut Jobs, client: &Client) {
    let line = |sku| json!({"operation": "lock", "sku": sku, "quantity": 1});
    let lines = json!([{"sku": "10000001", "quantity": 2}, {"variant_id": 70_000, "quantity": 1}]);
    for (path, body) in [
        (
            "/v1/stocks/1/0/lock",
            json!({"request_id": "a", "quantity": 1, "order_id": "a"}),
        ),
        (
            "/v1/stocks/1/0/lock",
            json!({"request_id": "a", "quantity": 1, "order_id": "a"}),
        ),
        (
            "/v1/stocks/1/0/remove",
            json!({"request_id": "b", "quantity": 1}),
        ),
        (
            "/v1/operations",
            json!({"request_id": "c", "operations": [line("10000001"), line("10060000")]}),
        ),
        (
            "/v1/orders/d/lock",
            json!({"request_id": "d", "expires_in": 900, "lines": lines}),
        ),
        (
            "/v1/orders/d/extend",
            json!({"request_id": "e", "expires_in": 900}),
        ),
        ("/v1/orders/d/reserve", json!({"request_id": "f"})),
        (
            "/v1/skus/rename",
            json!({"from": "10060000", "to": "renamed"}),
        ),
        ("/v1/orders/d/deduct", json!({"request_id": "g"})),
        (
            "/v1/stocks",
            json!({"records": [{"sku": "new", "stock": 1}, {"sku": "newer", "stock": 1}]}),
        ),
    ] {
        jobs.run(path, 1, client.post(path, body)).await.ok();
    }
    let repeated = client.put("/v1/stocks/1/0", json!({"product_id": 0, "stock": 1000}));
    jobs.run("a repeated PUT", 1, repeated).await.ok();
}

/// The customer has one of the stored orders, which has bought nothing.
async fn limits(jobs: &mut Jobs, client: &Client) {
    let line = json!({"variant_id": 80_000, "quantity": 2, "limit": 2});
    let body = json!({"customer": "20050000", "lines": [line]});
    for (order, status) in [("h", 200), ("i", 409)] {
        let path = format!("/v1/orders/{order}/lock");
        let answer = jobs.run(&path, 1, client.post(&path, body.clone())).await;
        assert_eq!(answer.status, status, "{answer:?}");
    }
}

/// An order with 30,000 closed holds.
async fn till(jobs: &mut Jobs, client: &Client) {
    let closed = "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
        SELECT 'till', id, id, 0, 0, 0, 'closed' FROM product_stocks WHERE id BETWEEN 10001 AND 40000";
    jobs.tables.backend.run_sql(closed).await;
    jobs.tables.checkpoint().await;
    let lines = |quantity| json!({"lines": [{"variant_id": 90_000, "quantity": quantity}]});
    for (verb, body, status) in [
        ("lock", lines(3), 200),
        ("extend", json!({"expires_in": 900}), 200),
        ("unlock", lines(1), 200),
        ("reserve", json!({}), 200),
        ("reserve", json!({}), 409),
        ("deduct", json!({}), 200),
        ("return", lines(1), 200),
    ] {
        let path = format!("/v1/orders/till/{verb}");
        let answer = jobs.run(&path, 1, client.post(&path, body)).await;
        assert_eq!(answer.status, status, "{answer:?}");
    }
}

/// A cart with 15,000 revisions.
async fn cart(jobs: &mut Jobs, client: &Client) {
    let revisions = "INSERT INTO stock_customer_orders (order_id, position, customer)
        SELECT 'cart long', id, 'no customer' FROM product_stocks WHERE id <= 15000";
    jobs.tables.backend.run_sql(revisions).await;
    jobs.tables.checkpoint().await;
    let body = json!({"replace": true, "lines": [{"variant_id": 15_000, "quantity": 1}]});
    let path = "/v1/orders/long/lock";
    jobs.run(path, 1, client.post(path, body)).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_or_background_job_scans_large_tables_on_mariadb() {
    check(Tables::mariadb(120_000).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_request_or_background_job_scans_large_tables_on_sqlite() {
    own_process!();
    check(Tables::sqlite(120_000).await).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn no_request_or_background_job_scans_a_million_rows_on_mariadb() {
    check(Tables::mariadb(1_000_000).await).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn no_request_or_background_job_scans_a_million_rows_on_sqlite() {
    own_process!();
    check(Tables::sqlite(1_000_000).await).await;
}

mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn pruning_large_baskets_and_setting_a_long_cart_read_few_rows_on_mysql() {
        let tables = Tables::mysql(16_000).await;
        pruning_baskets(&tables).await;

        let (service, _instance) = open(&settings_for(&tables), Mode::Service).await;
        let wasteful = Vec::new();
        let mut jobs = Jobs { tables, wasteful };
        let client = Client::new(service.url());
        // The first reading of the feed's head must not count towards the cart.
        client.get("/v1/changes").await.ok();
        cart(&mut jobs, &client).await;
        assert_eq!(jobs.wasteful, Vec::<String>::new());
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "takes minutes"]
    async fn no_request_or_background_job_scans_a_million_rows_on_mysql() {
        check(Tables::mysql(1_000_000).await).await;
    }
}
