//! Sentinels and a cluster as the only lock node, with the default restart guard.

use stock::internals::settings::DEFAULT_LEASE_TTL;
use stock::internals::store::LockNodes;
use testkit::{Port, RedisCluster, RedisServer, SentinelGroup, SqlDatabase, eventually};

use crate::support::backends::Backend;
use crate::support::buyers::{Buyer, Buyers, Wish};
use crate::support::program::Service;
use crate::support::shop::SENT;

/// Two instances, and buyers who keep variant 1 busy at both.
struct Sale {
    instances: [Service; 2],
    buyers: Buyers,
    _database: SqlDatabase,
}

impl Sale {
    async fn start(nodes: &str) -> Self {
        let database = SqlDatabase::shared().await.unwrap();
        let settings = [("DATABASE_URL", &*database.url()), ("REDLOCK_NODES", nodes)];
        let instances = [
            Service::start(&settings).await,
            Service::start(&settings).await,
        ];
        instances[0].client.make(1, 1_000_000).await;
        let mut buyers = Buyers::default();
        for instance in &instances {
            buyers.add(Buyer::Steady, &instance.client, |_| Wish::Single(1));
        }
        Self {
            instances,
            buyers,
            _database: database,
        }
    }

    /// Waits until one instance is the writer, and the other one forwards to it. Returns the
    /// writer.
    async fn until_elected(&self) -> usize {
        let is_writer = async |at: usize| self.instances[at].figure("stock_is_writer").await > 0.5;
        eventually(async || is_writer(0).await != is_writer(1).await).await;
        let writer = usize::from(is_writer(1).await);
        let sent = async || self.instances[1 - writer].figure(SENT).await;
        let before = sent().await;
        eventually(async || sent().await > before).await;
        writer
    }

    async fn assert_each_order_was_sold(self) {
        let tally = self.buyers.end().await;
        assert!(tally.failures.is_empty(), "{:?}", tally.failures);
        let list = self.instances[0].client.get("/v1/stocks").await.ok();
        assert_eq!(list["items"][0]["locked_stock"], tally.successes.len());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sale_survives_a_sentinel_failover_and_a_writer_is_elected_again() {
    let group = SentinelGroup::start(1).await.unwrap();
    let sale = Sale::start(&group.url()).await;
    sale.until_elected().await;
    let new = group.fail_over().await;
    group.servers[1 - new].kill().await.unwrap();
    // The replica lacks the writer's lease if it was cut off. So an instance must win it on the new
    // primary.
    let leases = async || group.servers[new].keys("lock:product_stock:writer:*").await;
    group.servers[new].command(&["FLUSHALL"]).await.unwrap();
    eventually(async || !leases().await.is_empty()).await;
    sale.until_elected().await;
    sale.assert_each_order_was_sold().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_cluster_works_as_sole_lock_node_and_next_to_other_kinds() {
    let (alone, mixed) = tokio::join!(RedisCluster::start(), RedisCluster::start());
    let (alone, mixed) = (alone.unwrap(), mixed.unwrap());
    let plain = RedisServer::fleet(2).await.unwrap();
    let urls = [mixed.url(), plain[0].url(), plain[1].url()];
    for nodes in [alone.url(), urls.join(",")] {
        let sale = Sale::start(&nodes).await;
        sale.until_elected().await;
        sale.assert_each_order_was_sold().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_shard_used_as_lock_node_logs_advice_to_use_the_cluster_url() {
    let cluster = RedisCluster::start().await.unwrap();
    for shard in cluster.shards() {
        let service = Service::start(&[("REDLOCK_NODES", &shard.url())]).await;
        let advice = format!("write redis+cluster://{}", shard.addr());
        eventually(async || service.log().contains(&advice)).await;
    }
}

/// 0.1.3 has stored the hash of such a URL with its password, and 0.1.10 needed `%20` for a space.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_accepts_the_sentinel_lock_nodes_stored_by_an_earlier_release() {
    let [first, second] = [(); 2].map(|()| Port::draw().unwrap());
    let hosts = format!("{}, {}", first.addr(), second.addr());
    for (stored_login, stored_service, service) in [
        (":hush@", "locks", "locks"),
        ("", "my locks", "my locks"),
        ("", "my locks", "my%20locks"),
        ("", "my%20locks", "my locks"),
    ] {
        let backend = Backend::sqlite().await;
        let stored = format!("redis+sentinel://{stored_login}{hosts}/{stored_service}");
        let stored = LockNodes::new([stored], DEFAULT_LEASE_TTL);
        backend.store.agree_on_lock_nodes(&stored).await.unwrap();
        let url = format!("redis+sentinel://:hush@{hosts}/{service}");
        let settings = [("DATABASE_URL", &*backend.url), ("REDLOCK_NODES", &*url)];
        let service = Service::start(&settings).await;
        service.client.get("/healthz").await.ok();
    }
}
