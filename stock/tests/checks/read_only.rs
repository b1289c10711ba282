//! Nothing writes to a read-only server, even with the account of an administrator, whom the server
//! itself does not stop.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use testkit::{RedisServer, Row, SqlBuilder, SqlServer, eventually};

use crate::support::backends::Backend;
use crate::support::files::Shop;
use crate::support::program::Service;
use crate::support::service::Client;

/// Each command with its exit status. `$EMPTY` is a database without tables.
const COMMANDS: [(&str, i32); 17] = [
    ("import file.csv", 0),
    ("import file.csv --apply", 1),
    ("import file.csv --add 7 --apply", 1),
    ("export", 0),
    ("config", 0),
    ("check", 0),
    ("migrate", 0),
    ("migrate --database-url $EMPTY", 1),
    ("copy --from sqlite:stock.db --database-url $EMPTY", 1),
    ("reconcile", 0),
    ("residents list", 0),
    ("residents release", 0),
    ("cache warm MUG", 0),
    ("cache clear", 0),
    ("cache clear --restored", 1),
    ("locks adopt", 1),
    ("logs prune --before 90d", 1),
];

/// The commands that are missing from [`COMMANDS`]. `serve` runs throughout, `health` only asks an
/// instance, `demo` is an instance with its own buyers, and the others are for SQLite.
const OTHER_COMMANDS: [&str; 6] = ["serve", "health", "demo", "backup", "restore", "help"];

/// The log lines with which the background tasks give up.
const FAILED_TASKS: [&str; 3] = [
    "expired holds cannot be unlocked",
    "failed to delete old log entries",
    "cannot register this instance's address",
];

/// Gives each background task something to write: an expired hold, old log entries that the feed's
/// head lacks, and unused numbers below them that the feed has not accounted for.
async fn prepare(backend: &Backend) {
    let shop = Shop::with(&[("DATABASE_URL", &backend.url)]);
    let file = "sku,variant_id,quantity\nMUG,1,40\nTEE,2,10\n";
    shop.apply(file)
        .await
        .is(0, "2 created, 0 reset, 0 unchanged");
    let inventory = shop.inventory().await;
    inventory.order("44").lock([("MUG", 2)]).await.unwrap();
    inventory.close().await;
    for sql in [
        "UPDATE stock_holds SET expires_at = '2020-01-01'",
        "UPDATE product_stock_logs SET created_at = '2020-01-01'",
        "DELETE FROM stock_feed",
        "UPDATE product_stock_logs SET id = id + 100 ORDER BY id DESC",
        "INSERT INTO stock_feed (name, numbers) VALUES ('head', '100')",
        "CREATE DATABASE unused",
    ] {
        backend.run_sql(sql).await;
    }
}

/// A valid body for a route that changes something.
fn body_for(route: &str) -> Value {
    let lines = json!([{"sku": "MUG", "quantity": 1}]);
    match route.rsplit('/').next().unwrap() {
        "operations" => json!({"operations": [{"sku": "MUG", "operation": "add", "quantity": 1}]}),
        "lock" | "unlock" | "reserve" | "release" | "deduct" | "return" => json!({"lines": lines}),
        "cancel" => json!({}),
        "extend" => json!({"expires_in": 600}),
        "rename" => json!({"from": "MUG", "to": "CUP"}),
        "stocks" => json!({"records": [{"sku": "NEW", "stock": 1}]}),
        "{warehouse_id}" => json!({"product_id": 7, "stock": 1}),
        "{operation}" => json!({"quantity": 1}),
        _ => panic!("{route} needs a body"),
    }
}

/// Uses each route of OpenAPI. Reads must work, and changes must fail.
async fn use_every_route(client: &Client) {
    let log = client.get("/v1/stocks/1/0/logs").await.ok();
    let request_id = log["items"][0]["request_id"].as_str().unwrap();
    let description = client.get("/openapi.json").await.ok();
    for (route, methods) in description["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys() {
            let path = route
                .replace("{order_id}", "44")
                .replace("{request_id}", request_id)
                .replace("{variant_id}", if method == "put" { "9" } else { "1" })
                .replace("{warehouse_id}", "0")
                .replace("{operation}", "lock")
                .replace("/levels", "/levels?sku=MUG");
            println!("{method} {path}");
            let answer = match method.as_str() {
                "post" => client.post(&path, body_for(route)).await,
                "put" => client.put(&path, body_for(route)).await,
                _ => {
                    let read = client.ask(reqwest::Method::GET, &path).send().await;
                    assert_eq!(read.unwrap().status(), 200, "{path}");
                    continue;
                }
            };
            answer.is_problem(503, "store_read_only");
        }
    }
    let changes = client.get("/v1/changes?after=0").await.ok();
    assert_eq!(changes["items"].as_array().unwrap().len(), 3);
}

async fn run_every_command(shop: &Shop, empty: &str) {
    let sqlite = ["migrate", "--database-url", "sqlite:stock.db"];
    shop.run(&sqlite).await.is_clean();
    let file = shop.folder.path().join("file.csv");
    std::fs::write(file, "sku,quantity\nMUG,50\nNEW,1\n").unwrap();
    for (command, status) in COMMANDS {
        let command = command.replace("$EMPTY", empty);
        let said = shop.run(&Vec::from_iter(command.split(' '))).await;
        assert_eq!(said.status, Some(status), "{command}: {said:#?}");
        let names_cause = said.errors.contains("the database is read-only");
        assert!(status == 0 || names_cause, "{command}: {said:#?}");
    }
    let help = shop.run(&["--help"]).await.out;
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let listed = listed.map_while(|line| line.split_whitespace().next());
    let tried = COMMANDS.map(|(command, _)| command.split(' ').next().unwrap());
    let tried = BTreeSet::from_iter(tried.into_iter().chain(OTHER_COMMANDS));
    assert_eq!(BTreeSet::from_iter(listed), tried);
}

/// The files of the binary log, with their sizes.
async fn binary_log(backend: &Backend) -> Vec<Row> {
    backend.database().query("SHOW BINARY LOGS").await.unwrap()
}

async fn nothing_is_written(server: SqlServer, make_read_only: &str) {
    let (backend, redis) = tokio::join!(Backend::on(server), RedisServer::start());
    let redis = redis.unwrap();
    let (node, port) = (redis.url(), redis.port().to_string());
    let settings = [
        ("DATABASE_URL", backend.url.as_str()),
        ("REDLOCK_NODES", node.as_str()),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", port.as_str()),
        ("STOCK_RETENTION", "90d"),
    ];
    prepare(&backend).await;
    backend.run_sql(make_read_only).await;
    let before = binary_log(&backend).await;

    let service = Service::start(&settings).await;
    let readiness = service.client.until_readyz_contains("store_read_only");
    assert_eq!(readiness.await.ok()["status"], "degraded");
    use_every_route(&service.client).await;
    for failure in FAILED_TASKS {
        let says_why = |line: &str| line.contains(failure) && line.contains("read-only");
        eventually(async || service.log().lines().any(says_why)).await;
    }
    run_every_command(&Shop::with(&settings), &backend.server().url("unused")).await;
    assert_eq!(binary_log(&backend).await, before);
}

fn with_binary_log() -> SqlBuilder {
    SqlServer::builder().arg("--log-bin=binlog")
}

mod servers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn nothing_is_written_to_a_read_only_mariadb() {
        let server = with_binary_log().start().await.unwrap();
        nothing_is_written(server, "SET GLOBAL read_only = ON").await;
    }
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn nothing_is_written_to_a_read_only_mysql() {
        let server = with_binary_log().start_container().await.unwrap();
        nothing_is_written(server, "SET GLOBAL read_only = ON").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nothing_is_written_to_a_read_only_schema_of_mysql() {
        let server = with_binary_log().start_container().await.unwrap();
        let both = "ALTER DATABASE READ ONLY = 1; ALTER DATABASE unused READ ONLY = 1";
        nothing_is_written(server, both).await;
    }
}
