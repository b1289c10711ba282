//! What the probes say while the database has no space.

use serde_json::{Value, json};
use testkit::{SqlServer, eventually};

use crate::support::program::Service;
use crate::support::service::READY;

const WRITABLE: &str = "stock_database_writable";

/// Sells until the database is full, and again after `free_space`.
async fn is_degraded_while_full(service: &Service, free_space: impl AsyncFnOnce()) {
    let client = &service.client;
    let lock = json!({"variant_id": 1, "operation": "lock", "quantity": 1});
    let basket = json!({"operations": Value::from(vec![lock; 200])});
    let buy = async || client.post("/v1/operations", basket.clone()).await;
    let failed = loop {
        let answer = buy().await;
        if answer.status != 200 {
            break answer;
        }
    };
    failed.is_problem(503, "store_full");
    let degraded = client.until_readyz_contains("store_full").await.ok();
    assert_eq!(degraded["status"], "degraded");
    eventually(async || service.figure(WRITABLE).await == 0.0).await;
    client.get("/v1/stocks").await.ok();

    free_space().await;
    eventually(async || buy().await.status == 200).await;
    client.until_readyz_contains(READY).await;
    eventually(async || service.figure(WRITABLE).await == 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_is_degraded_while_the_disk_of_sqlite_is_full() {
    let service = Service::start_on_disk("3m").await;
    service.client.make(1, 100_000).await;
    let filler = format!("/proc/{}/cwd/filler", service.id());
    std::fs::write(&filler, vec![1; 1 << 20]).unwrap();
    is_degraded_while_full(&service, async || std::fs::remove_file(filler).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_is_degraded_while_mariadb_is_full() {
    let server = SqlServer::builder()
        .arg("--innodb-file-per-table=0")
        .arg("--innodb-data-file-path=ibdata1:12M:autoextend:max:20M");
    let server = server.start().await.unwrap();
    let service = Service::start(&[("DATABASE_URL", &server.url("test"))]).await;
    service.client.make(1, 100_000).await;
    let filler = "CREATE TABLE filler (x LONGBLOB) SELECT REPEAT('x', 5000000) AS x";
    server.query("test", filler).await.unwrap();
    let free_space = async || drop(server.query("test", "DROP TABLE filler").await.unwrap());
    is_degraded_while_full(&service, free_space).await;
}
