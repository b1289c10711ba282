//! Several instances as in deployments: behind a proxy, updated one after another, with servers
//! that fail over.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use testkit::{Proxy, RedisServer, SqlDatabase, SqlServer};

use crate::support::consumer::{Consumer, Reading};
use crate::support::deployment::{Balancer, Instance, settings};
use crate::support::followed::insert;
use crate::support::http::http_client;
use crate::support::load::Load;
use crate::support::service::Client;

const SECOND: Duration = Duration::from_secs(1);

/// A migration of a newer version, with a column that this version does not know.
async fn migrate_to_newer_version(database: &SqlDatabase) {
    database
        .query("ALTER TABLE product_stocks ADD COLUMN colour VARCHAR(20) NULL")
        .await
        .unwrap();
    let migration = "INSERT INTO stock_migrations (version, description, success, checksum, execution_time) \
                     VALUES (99999999999999, 'colours', TRUE, X'00', 1)";
    database.query(migration).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_update_behind_a_proxy_fails_no_request() {
    let database = SqlDatabase::shared().await.unwrap();
    let nodes = RedisServer::fleet(3).await.unwrap();
    let settings = settings(&database.url(), &nodes);
    let mut instances = Vec::new();
    for _ in 0..3 {
        instances.push(Instance::start(&settings).await);
    }
    let balancer = Balancer::start(&instances);
    balancer.until_ready(3).await;
    let load = Load::start(balancer.url()).await;
    load.until_answered(100).await;
    for (number, instance) in instances.iter_mut().enumerate() {
        assert_eq!(instance.terminate().await, Some(0));
        if number == 0 {
            migrate_to_newer_version(&database).await;
        }
        instance.start_again(&settings).await;
        balancer.until_ready(3).await;
        load.until_answered(100).await;
    }
    assert_eq!(load.end().await, [""; 0]);

    // Unlike nginx, this proxy stops using a frozen instance.
    instances[0].service.signal(Signal::STOP);
    balancer.until_ready(2).await;
    for _ in &instances {
        Client::new(balancer.url()).get("/v1/stocks").await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_node_failover_behind_one_address_fails_no_request() {
    let database = SqlDatabase::shared().await.unwrap();
    let nodes = RedisServer::fleet(3).await.unwrap();
    let replica = RedisServer::start().await.unwrap();
    let port = nodes[0].port().to_string();
    replica
        .command(&["REPLICAOF", "127.0.0.1", &port])
        .await
        .unwrap();
    let address = Proxy::start(nodes[0].addr()).await;
    let mut settings = settings(&database.url(), &nodes);
    let urls = [
        format!("redis://{}", address.addr()),
        nodes[1].url(),
        nodes[2].url(),
    ];
    settings.push(("REDLOCK_NODES", urls.join(",")));
    let instance = Instance::start(&settings).await;
    let load = Load::start(instance.service.url()).await;
    load.until_answered(100).await;
    nodes[0].kill().await.unwrap();
    replica.command(&["REPLICAOF", "NO", "ONE"]).await.unwrap();
    address.lead_to(replica.addr());
    address.reset_connections();
    load.until_answered(200).await;
    assert_eq!(load.end().await, [""; 0]);
}

/// Makes this many changes, two in each request, while instances and the database fail. Each
/// request is sent twice.
async fn make_changes(urls: Vec<String>, changes: usize) {
    let http = http_client();
    let clients = (0..16).map(async |client| {
        for number in (client..changes / 2).step_by(16) {
            let add = |variant| json!({"variant_id": variant, "warehouse_id": 0, "operation": "add", "quantity": 1});
            let operations = [add(1 + number % 5), add(1 + (number + 1) % 5)];
            let request = json!({"request_id": format!("request-{number}"), "operations": operations});
            for _ in 0..2 {
                testkit::eventually(async || {
                    let url = format!("{}/v1/operations", urls[rand::random_range(0..urls.len())]);
                    let answer = http.post(url).timeout(10 * SECOND).json(&request).send().await;
                    answer.is_ok_and(|answer| answer.status() == 200)
                })
                .await;
            }
        }
    });
    futures_util::future::join_all(clients).await;
}

/// Adds log entries, and rolls each of them back a moment later.
async fn roll_back_for_ever(url: String) {
    let undone = format!("BEGIN; {}; DO SLEEP(0.05); ROLLBACK", insert(9, 1));
    loop {
        // The database is not always there.
        if let Ok(mut connection) = MySqlConnection::connect(&url).await {
            while connection
                .execute(AssertSqlSafe(undone.clone()))
                .await
                .is_ok()
            {}
        }
        tokio::time::sleep(SECOND / 10).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_consumers_get_exactly_the_logged_changes_while_servers_are_killed() {
    const CHANGES: usize = 3_000;
    let database = SqlServer::builder().arg("--auto-increment-increment=3");
    let database = database.start().await.unwrap();
    let nodes = RedisServer::fleet(3).await.unwrap();
    let settings = settings(&database.url("test"), &nodes);
    let mut instances = Vec::new();
    for _ in 0..4 {
        instances.push(Instance::start(&settings).await);
    }
    let urls: Vec<_> = instances
        .iter()
        .map(|it| it.service.url().to_owned())
        .collect();
    for variant in 1..=5 {
        instances[0].service.client.make(variant, 0).await;
    }
    let readings = [Reading::LongPolls, Reading::Events, Reading::LongPolls];
    let consumers = readings.map(|reading| Consumer::start(urls.clone(), reading));
    let rollbacks = tokio::spawn(roll_back_for_ever(database.url("test")));
    let work = tokio::spawn(make_changes(urls, CHANGES));
    for number in 0..6 {
        consumers[0]
            .until_received((number + 1) * CHANGES / 8, 100 * SECOND)
            .await;
        if number % 2 == 0 {
            instances[number / 2].service.kill();
            instances[number / 2].start_again(&settings).await;
        } else {
            database.restart().await.unwrap();
        }
    }
    work.await.unwrap();
    rollbacks.abort();
    let log = database
        .query(
            "test",
            "SELECT id, variant_id, version FROM product_stock_logs ORDER BY id",
        )
        .await
        .unwrap();
    let number = |value: &Option<String>| value.as_ref().unwrap().parse::<u64>().unwrap();
    let log: Vec<_> = log
        .iter()
        .map(|row| [0, 1, 2].map(|column| number(&row[column])))
        .collect();
    assert_eq!(log.len(), CHANGES + 5);
    for consumer in consumers {
        consumer.until_received(log.len(), 20 * SECOND).await;
        let received = consumer.end().await;
        for variant in 1..=5 {
            assert!(
                received.versions(variant).is_sorted(),
                "the changes of record {variant} are not in order"
            );
        }
        let mut received = received.changes;
        received.sort_unstable();
        assert!(
            received == log,
            "{} changes were received, {} are in the log",
            received.len(),
            log.len()
        );
    }
}
