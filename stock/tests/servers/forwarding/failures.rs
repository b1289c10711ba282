//! Writers that fall silent, shut down, or lose their lease to another program.

use std::time::Duration;

use futures_util::future::{join_all, select_all};
use redlock::{Redlock, RestartGuard};
use serde_json::json;
use testkit::{Mode, Port, Proxy, RedisServer, eventually};

use super::shop::{Instance, SENT, SOON, Shop, figure, keep_hot};

/// Two instances that reach each other through proxies, and variant 1 with 100 units.
struct Pair {
    shop: Shop,
    instances: Vec<Instance>,
    links: Vec<Proxy>,
}

impl Pair {
    async fn open() -> Self {
        let shop = Shop::open().await;
        let mut instances = Vec::new();
        let mut links = Vec::new();
        for _ in 0..2 {
            let closed = Port::draw().unwrap();
            let link = Proxy::start(closed.addr()).await;
            let advertise = link.addr().to_string();
            let settings = [("STOCK_ADVERTISE", &*advertise), ("STOCK_DRAIN", "60")];
            let instance = shop.instance(&settings).await;
            let bound = instance.service.url().trim_start_matches("http://");
            link.lead_to(bound.parse().unwrap());
            instances.push(instance);
            links.push(link);
        }
        shop.registered(2).await;
        instances[0].client.make(1, 100).await;
        Self {
            shop,
            instances,
            links,
        }
    }

    fn keep_hot(&self) -> impl Sized + use<> {
        [0, 1].map(|index| keep_hot(&self.instances[index].client, 1))
    }

    /// Waits until one of the instances forwards, and returns it.
    async fn sender(&self) -> &Instance {
        let forwarding = self.instances.iter().map(|instance| {
            Box::pin(async move {
                let sent = async || figure(&instance.client, SENT).await;
                let before = sent().await;
                eventually(SOON, async || sent().await > before + 10.0).await;
                instance
            })
        });
        select_all(forwarding).await.0
    }

    fn set(&self, mode: Mode) {
        for link in &self.links {
            link.set(mode);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_whose_reply_is_lost_is_applied_once_and_is_no_retry() {
    let pair = Pair::open().await;
    // A copy that meets the end of a turn is not applied by the writer. Then the test tries again.
    eventually(SOON, async || {
        pair.set(Mode::Forward);
        let buyers = pair.keep_hot();
        let sender = pair.sender().await;
        drop(buyers);
        // Afterwards a connection to the writer is open, and free.
        let too_many = sender
            .client
            .change(1, "lock", json!({"quantity": 1_000_000}));
        too_many.await.is_problem(409, "insufficient_stock");
        pair.set(Mode::BlackHoleReplies);
        let added = sender.client.change(1, "add", json!({"quantity": 1}));
        let record = added.await.ok();
        assert_ne!(record["replayed"], true, "{record}");
        let newest = "SELECT version, fence FROM product_stock_logs ORDER BY id DESC LIMIT 1";
        let entry = pair.shop.database.query(newest).await.unwrap().remove(0);
        assert_eq!(entry[0], Some(record["version"].to_string()));
        let is_by_writer = entry[1].is_some();
        is_by_writer && sender.service.said().contains("passed over")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_request_waits_for_a_program_that_takes_the_lock_from_its_writer() {
    let pair = Pair::open().await;
    let urls = pair.shop.nodes.iter().map(RedisServer::url);
    let builder = Redlock::builder().nodes(urls);
    let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
    let _buyers = pair.keep_hot();
    pair.sender().await;
    let lock = redlock.lock("lock:product_stock:1:0").wait(SOON);
    let guard = lock.await.unwrap();

    let add = |instance: &Instance| {
        let client = instance.client.clone();
        tokio::spawn(async move { client.change(1, "add", json!({"quantity": 1})).await })
    };
    let mut deliveries: Vec<_> = pair.instances.iter().map(add).collect();
    let early = tokio::time::timeout(Duration::from_secs(2), select_all(&mut deliveries));
    assert!(early.await.is_err(), "a change has not waited for the lock");
    drop(guard);
    for delivery in join_all(deliveries).await {
        delivery.unwrap().ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_shuts_down_forwards_to_its_successor_and_is_not_passed_over() {
    let pair = Pair::open().await;
    let _buyers = pair.keep_hot();
    let successor = pair.sender().await;
    let mut instances = pair.instances.iter();
    let writer = instances.find(|it| !std::ptr::eq(*it, successor)).unwrap();
    let before = figure(&writer.client, SENT).await;
    writer.service.terminate();
    eventually(SOON, async || {
        figure(&writer.client, SENT).await > before + 10.0
    })
    .await;
    let said = successor.service.said();
    assert!(!said.contains("passed over"), "{said}");
}
