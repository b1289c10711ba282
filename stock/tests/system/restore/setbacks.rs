//! A database goes back in time. Consumers get every change or 410, and reads become right again.

use serde_json::json;
use testkit::{RedisServer, SqlServer, eventually};

use super::manual::Operator;
use crate::support::changes::{after, changes};
use crate::support::cluster::{self, Cluster, Kind};
use crate::support::followed::versions;
use crate::support::program::Service;
use crate::support::service::Client;

/// Two instances with a shared cache.
struct Shop {
    instances: [Service; 2],
    _redis: RedisServer,
}

impl Shop {
    async fn open(url: &str) -> Self {
        let redis = RedisServer::start().await.unwrap();
        let port = redis.port().to_string();
        let settings = [
            ("DATABASE_URL", url),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &port),
        ];
        let shop = Self {
            instances: [
                Service::start(&settings).await,
                Service::start(&settings).await,
            ],
            _redis: redis,
        };
        for variant in [1, 2] {
            shop.client(0).make(variant, 100).await;
        }
        shop
    }

    fn client(&self, instance: usize) -> Client {
        Client::new(self.instances[instance].url())
    }

    /// Records are cached for five minutes, so their expiry cannot end this wait.
    async fn until_all_read(&self, variant: u64, available: u64) {
        for instance in 0..2 {
            let path = format!("/v1/stocks/{variant}/0");
            let client = self.client(instance);
            let is_right = async || client.get(&path).await.body["available_stock"] == available;
            eventually(is_right).await;
        }
    }

    /// After a loss, 30 new changes use the lost numbers again.
    async fn assert_recovery(&self, cursor: &str) {
        sell(&self.client(0), 2, 30).await;
        for instance in 0..2 {
            let client = self.client(instance);
            eventually(async || client.get(cursor).await.status == 410).await;
        }
        assert_new_cursor_works(&self.client(1)).await;
        self.client(0)
            .get(cursor)
            .await
            .is_problem(410, "changes_pruned");
    }
}

async fn sell(client: &Client, variant: u64, units: u64) {
    for _ in 0..units {
        let body = json!({"quantity": 1, "request_id": format!("{:x}", rand::random::<u64>())});
        let is_sold = async || client.change(variant, "lock", body.clone()).await.status == 200;
        eventually(is_sold).await;
    }
}

async fn newest(client: &Client) -> String {
    after(&client.get("/v1/changes").await.ok())
}

async fn assert_new_cursor_works(client: &Client) {
    let cursor = newest(client).await;
    let added = client.change(2, "add", json!({"quantity": 1})).await.ok();
    let version = added["version"].as_u64().unwrap();
    let list = client.get(&format!("{cursor}&wait=20")).await.ok();
    assert_eq!(changes(&list), versions(2, [version]));
}

#[tokio::test(flavor = "multi_thread")]
async fn running_instances_notice_a_lossy_failover_a_restore_and_a_truncated_log() {
    let pair = Cluster::start(Kind::Pair).await;
    let [primary, replica] = [&pair.servers[0], &pair.servers[1]];
    let shop = Shop::open(&pair.url()).await;
    cluster::run(primary, "SET GLOBAL rpl_semi_sync_master_enabled = OFF").await;
    cluster::run(replica, "STOP SLAVE IO_THREAD").await;
    sell(&shop.client(0), 1, 20).await;
    shop.until_all_read(1, 80).await;
    let cursor = newest(&shop.client(1)).await;
    primary.kill().await.unwrap();
    pair.fail_over(0).await;
    shop.assert_recovery(&cursor).await;
    shop.until_all_read(1, 100).await;

    let operator = Operator::of(replica);
    operator.run(&operator.backup).await;
    sell(&shop.client(0), 1, 20).await;
    shop.until_all_read(1, 80).await;
    let cursor = newest(&shop.client(1)).await;
    operator.run(&operator.restore).await;
    shop.assert_recovery(&cursor).await;
    shop.until_all_read(1, 100).await;

    let cursor = newest(&shop.client(1)).await;
    cluster::run(replica, "TRUNCATE stock.product_stock_logs").await;
    shop.assert_recovery(&cursor).await;
    let said = shop.instances[1].log();
    assert!(said.contains("gone back in time"), "{said}");
}

/// Restores the same backup twice, while no instance runs.
async fn restored_ends_the_cursors(mut operator: Operator) {
    let redis = RedisServer::start().await.unwrap();
    operator.settings = vec![
        ("REDIS_HOST", "127.0.0.1".to_owned()),
        ("REDIS_PORT", redis.port().to_string()),
    ];
    let serve = async || {
        let program = operator.serve().await;
        eventually(async || program.figure("stock_cache_connected").await > 0.5).await;
        program
    };
    let mut program = serve().await;
    program.client.make(2, 100).await;
    operator.run(&operator.backup).await;
    for _ in 0..2 {
        sell(&program.client, 2, 5).await;
        let cursor = newest(&program.client).await;
        let copy = program.client.get("/v1/stocks/2/0").await.ok();
        program.kill();

        operator.restore_and_check().await;
        program = serve().await;
        // A consumer that kept its copy would skip this record as older.
        let restored = program.client.get("/v1/stocks/2/0").await.ok();
        assert!(restored["version"].as_u64() < copy["version"].as_u64());
        sell(&program.client, 2, 20).await;
        let gone = program.client.get(&cursor).await;
        gone.is_problem(410, "changes_pruned");
        gone.has_detail("restore");
        gone.has_detail("discard your copy");
        assert_new_cursor_works(&program.client).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_restore_invalidates_old_feed_cursors_and_cached_records_on_sqlite() {
    restored_ends_the_cursors(Operator::of_sqlite()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_restore_invalidates_old_feed_cursors_and_cached_records_on_mariadb() {
    let server = SqlServer::start().await.unwrap();
    restored_ends_the_cursors(Operator::of_new(&server).await).await;
}
