//! Reads by SKU, and their warm-up: which queries they need, and which changes of other instances
//! they show.

use futures_util::future::join_all;
use serde_json::{Value, json};
use testkit::{RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::program::{Service, run};
use crate::support::service::Client;

/// A database, and the Redis of its instances.
struct Site {
    backend: Backend,
    redis: RedisServer,
    port: String,
}

impl Site {
    /// Creates records with ten units each, past the cache.
    async fn new(backend: Backend, records: &[(&str, u64)]) -> Self {
        let redis = RedisServer::start().await.unwrap();
        let inventory = crate::support::inventory::open(&backend).await;
        let record = |&(sku, id): &(&str, u64)| (stock::RecordName::sku(sku).warehouse(id), 10);
        let records = Vec::from_iter(records.iter().map(record));
        inventory.create_all(records).await.unwrap();
        inventory.close().await;
        Self {
            backend,
            port: redis.port().to_string(),
            redis,
        }
    }

    fn settings<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let shared = [
            ("DATABASE_URL", &*self.backend.url),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &*self.port),
        ];
        [&shared, more].concat()
    }

    /// Starts an instance, and waits until it gets the messages of the others.
    async fn serve(&self, more: &[(&str, &str)]) -> (Service, Client) {
        let service = Service::start(&self.settings(more)).await;
        let is_connected = async || service.figure("stock_cache_connected").await > 0.5;
        eventually(is_connected).await;
        let client = Client::new(service.url());
        (service, client)
    }

    /// Runs a command that must succeed. Returns its output.
    async fn run(&self, args: &[&str], more: &[(&str, &str)]) -> String {
        let output = run(args, &self.settings(more)).await;
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Makes the server log its statements from now on.
    async fn log_queries(&self) {
        let log = "SET GLOBAL log_output = 'TABLE', general_log = ON";
        self.backend.run_sql(log).await;
    }

    /// How many logged queries have read SKUs or records.
    async fn queries(&self) -> i64 {
        let count = "SELECT COUNT(*) FROM mysql.general_log WHERE command_type != 'Prepare' \
            AND argument RLIKE 'stock_skus|resident_epoch' AND argument NOT RLIKE 'general_log|PREPARE trial'";
        self.backend.run_sql(count).await[0].unwrap()
    }
}

/// The SKU and the available units of each record.
async fn levels(client: &Client, query: &str) -> Value {
    let body = client.get(&format!("/v1/levels?{query}")).await.ok();
    let level = |item: &Value| json!([item["sku"], item["available_stock"]]);
    body["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(level)
        .collect()
}

async fn sell(client: &Client, order: u64, sku: &str) {
    let cart = json!({"lines": [{"sku": sku, "quantity": 1}]});
    let path = format!("/v1/orders/{order}/lock");
    client.post(&path, cart).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_by_sku_need_no_query_after_the_first_read_or_a_cache_warm_up() {
    let skus = Vec::from_iter((10..30).map(|number| format!("SKU-{number}")));
    let in_both = |sku| [(sku, 0), (sku, 99)];
    let records = Vec::from_iter(skus.iter().map(String::as_str).flat_map(in_both));
    let site = Site::new(Backend::own_server().await, &records).await;
    let page = format!(
        "sku={}&warehouse_ids=0&warehouse_ids=99",
        skus.join("&sku=")
    );
    let (_cold, client) = site.serve(&[]).await;
    site.log_queries().await;
    let first = levels(&client, &page).await;
    assert_eq!(first.as_array().unwrap().len(), 40);
    assert_eq!(site.queries().await, 2, "one for SKUs, and one for records");
    for _ in 0..100 {
        for later in join_all((0..10).map(|_| levels(&client, &page))).await {
            assert_eq!(later, first);
        }
    }
    assert_eq!(site.queries().await, 2);

    // An instance drops its SKUs when it learns that the cache was cleared, so it must read them
    // after that.
    site.run(&["cache", "clear"], &[]).await;
    let (warm, client) = site.serve(&[("STOCK_CACHE_WARM", &skus.join(", "))]).await;
    eventually(async || warm.log().contains("the cache is warm")).await;
    let before = site.queries().await;
    assert_eq!(levels(&client, &page).await, first);
    assert_eq!(site.queries().await, before);

    // The command cannot load SKUs, because only instances cache them. This may take several
    // tries, because an instance reads the database if Redis is slow to respond.
    eventually(async || {
        site.run(&["cache", "clear"], &[]).await;
        site.run(&["cache", "warm"], &[("STOCK_CACHE_WARM", &skus.join(","))])
            .await;
        let (_cold, client) = site.serve(&[]).await;
        let before = site.queries().await;
        assert_eq!(levels(&client, &page).await, first);
        let queries = site.queries().await - before;
        println!("{queries} queries after `cache warm`");
        queries == 1
    })
    .await;
}

/// A cached record lasts five minutes, so only a message can bring a change within `PATIENCE`.
#[tokio::test(flavor = "multi_thread")]
async fn a_read_by_sku_shows_another_instances_sale_even_after_a_rename_or_restore() {
    let site = Site::new(Backend::sqlite().await, &[("MUG", 0)]).await;
    let ((_first, seller), (_second, reader)) = tokio::join!(site.serve(&[]), site.serve(&[]));
    let shows = async |query: &str, expected: Value| {
        eventually(async || levels(&reader, query).await == expected).await;
    };
    assert_eq!(levels(&reader, "sku=MUG").await, json!([["MUG", 10]]));
    sell(&seller, 1, "MUG").await;
    shows("sku=MUG", json!([["MUG", 9]])).await;

    let rename = json!({"from": "MUG", "to": "CUP"});
    seller.post("/v1/skus/rename", rename).await.ok();
    sell(&seller, 2, "CUP").await;
    eventually(async || levels(&reader, "sku=MUG").await[0][1] == 8).await;
    assert_eq!(levels(&reader, "sku=CUP").await, json!([["CUP", 8]]));

    // Restores the state before the sales and the rename.
    for statement in [
        "DELETE FROM stock_holds",
        "DELETE FROM product_stock_logs WHERE version > 0",
        "DELETE FROM stock_former_skus",
        "UPDATE stock_skus SET sku = 'MUG'",
        "UPDATE product_stocks SET available_stock = 10, locked_stock = 0, held_locked = 0, version = 0",
    ] {
        site.backend.run_sql(statement).await;
    }
    site.run(&["cache", "clear", "--restored"], &[]).await;
    shows("sku=MUG", json!([["MUG", 10]])).await;
    assert_eq!(levels(&reader, "sku=CUP").await, json!([]));
    eventually(async || levels(&seller, "sku=MUG").await[0][1] == 10).await;
    let cup = json!({"records": [{"sku": "CUP", "stock": 3}]});
    seller.post("/v1/stocks", cup).await.ok();
    sell(&seller, 3, "MUG").await;
    shows("sku=MUG&sku=CUP", json!([["MUG", 9], ["CUP", 3]])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_levels_of_a_resident_record_include_orders_still_queued_in_redis() {
    let site = Site::new(Backend::sqlite().await, &[("MUG", 0), ("TEE", 0)]).await;
    let resident = [
        ("STOCK_REPOSITORY", "resident"),
        ("STOCK_RESIDENT_LAG", "600"),
    ];
    let service = Service::start(&site.settings(&resident)).await;
    let client = Client::new(service.url());
    let lock = json!({"operations": [{"sku": "MUG", "operation": "lock", "quantity": 1}]});
    for _ in 0..3 {
        client.post("/v1/operations", lock.clone()).await.ok();
    }
    let stored = "SELECT SUM(locked_stock) FROM product_stocks";
    assert!(site.backend.run_sql(stored).await[0] < Some(3));
    let levels = levels(&client, "sku=MUG&sku=TEE").await;
    let levels = levels.as_array().unwrap();
    assert!(levels.contains(&json!(["MUG", 7])), "{levels:?}");
    assert!(levels.contains(&json!(["TEE", 10])), "{levels:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_warm_command_accepts_skus_and_ids() {
    let records = [("TEE/M", 0), ("TEE/M", 3), ("007", 0), ("5/0", 0)];
    let site = Site::new(Backend::sqlite().await, &records).await;
    let _running = site.serve(&[]).await;
    let list = [("STOCK_CACHE_WARM", "007, TEE/M")];
    let args = ["cache", "warm", "TEE/M", "5/0", "unknown"];
    let said = site.run(&args, &list).await;
    assert!(
        said.starts_with("2 records loaded") && said.contains("2 do not exist"),
        "`5/0` means ids: {said}"
    );
    assert_eq!(site.redis.keys("product_stock:*:[03]").await.len(), 2);
    let said = site.run(&["cache", "warm"], &list).await;
    assert!(
        said.starts_with("1 records loaded") && said.contains("2 were already there"),
        "{said}"
    );

    // Other commands run with the same variables.
    assert!(site.run(&["config"], &list).await.contains("TEE/M"));
    site.run(&["export"], &list).await;
    site.run(&["cache", "clear"], &list).await;
    let empty_entry = site.settings(&[("STOCK_CACHE_WARM", "007,,5/0")]);
    let output = run(&["cache", "warm"], &empty_entry).await;
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{said}");
    assert!(
        said.contains("STOCK_CACHE_WARM") && said.contains("1 to 128 bytes"),
        "{said}"
    );
}
