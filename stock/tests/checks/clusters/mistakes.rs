//! An operator's mistakes on pairs of MariaDB and of MySQL: a replica that is writable beside its
//! primary, and an instance that stays with a demoted primary.

mod pair;

use serde_json::json;
use testkit::{SqlServer, eventually_within};

use self::pair::{Pair, Product, Replication};
use crate::support::cluster::{self, ELECTION};
use crate::support::program::Service;

/// A running instance, and how far the test has read its log.
struct Instance {
    service: Service,
    read: usize,
}

impl Instance {
    async fn start(url: &str) -> Self {
        let settings = [("DATABASE_URL", url), ("STOCK_REPOSITORY", "row-lock")];
        Self {
            service: Service::start(&settings).await,
            read: 0,
        }
    }

    /// Waits until the log has these words, behind the place that the previous call has found.
    async fn until_logged(&mut self, words: &str) {
        println!("waiting for `{words}`");
        let find = || self.service.log()[self.read..].find(words);
        eventually_within(ELECTION, async || find().is_some()).await;
        self.read += find().unwrap() + words.len();
    }

    /// Waits until it refuses the only writable host, and names the step that would change that.
    async fn until_it_refuses(&mut self, server: &SqlServer) {
        let reason = format!("{} takes writes but may be outdated", server.addr());
        self.until_logged(&reason).await;
        self.until_logged("make it read-only for two seconds").await;
        assert_eq!(self.try_to_sell("refused").await, 503);
    }

    async fn until_primaries(&self, count: u8) {
        let gauge = async || self.service.figure("stock_database_primaries").await;
        eventually_within(ELECTION, async || gauge().await == f64::from(count)).await;
    }

    async fn try_to_sell(&self, order: &str) -> u16 {
        let body = json!({"request_id": order, "order_id": order, "quantity": 1});
        self.service.client.change(1, "lock", body).await.status
    }

    async fn sell(&self, order: &str) {
        eventually_within(ELECTION, async || self.try_to_sell(order).await == 200).await;
    }
}

async fn make_replica_writable(pair: &Pair, instance: &mut Instance) {
    instance.until_primaries(1).await;
    instance.read = instance.service.log().len();
    pair.replica().set_read_only(false).await;
    instance.until_logged("a second host takes writes").await;
    instance.until_primaries(2).await;
}

/// The replica is left writable. One more instance starts beside both hosts. Then the primary
/// restarts, and is made writable again.
async fn the_primary_returns_next_to_a_writable_replica(pair: &Pair, instance: &mut Instance) {
    let (primary, replica) = (pair.primary(), pair.replica());
    make_replica_writable(pair, instance).await;
    let mut undecided = Instance::start(&pair.url()).await;
    undecided.until_logged("both take writes").await;
    undecided
        .until_logged("Stop it instead if it is a semi-synchronous")
        .await;
    instance.sell("before").await;
    replica.until_order("before").await;

    let mut instances = [instance, &mut undecided];
    primary.server.kill().await.unwrap();
    for instance in &mut instances {
        instance.until_it_refuses(replica.server).await;
    }
    pair.restart_primary().await;
    pair.open_primary().await;
    for instance in &mut instances {
        instance.until_logged("both take writes").await;
        instance.until_logged("read-only for two seconds").await;
        assert_eq!(instance.try_to_sell("refused").await, 503);
    }

    cluster::demote(replica.server).await;
    cluster::confirm(primary.server).await;
    for (instance, order) in instances.iter().zip(["after", "undecided"]) {
        instance.sell(order).await;
        assert!(primary.has_order(order).await);
        replica.until_order(order).await;
    }
}

/// The replica is detached for a trial, and the primary fails right after an order. The operator
/// demotes the replica before the primary is back, so no further step is needed.
async fn a_detached_replica_is_not_used(pair: &Pair, instance: &mut Instance) {
    pair.stop_replication().await;
    make_replica_writable(pair, instance).await;
    instance.sell("confirmed").await;
    pair.primary().server.kill().await.unwrap();
    instance.until_it_refuses(pair.replica().server).await;

    cluster::demote(pair.replica().server).await;
    pair.restart_primary().await;
    let is_up = format!(
        r#"stock_database_up{{host="{}"}}"#,
        pair.primary().server.addr()
    );
    eventually_within(ELECTION, async || {
        instance.service.figure(&is_up).await > 0.0
    })
    .await;
    pair.open_primary().await;
    instance.sell("later").await;
    let client = &instance.service.client;
    client.get("/v1/orders/confirmed").await.ok();
    assert!(!pair.replica().has_order("later").await);
}

async fn a_clean_switchover_is_followed(pair: &Pair, instance: &Instance) {
    pair.start_replication().await;
    pair.switch_over().await;
    instance.sell("moved").await;
    assert!(!instance.service.log().contains("gone back in time"));
    assert!(pair.replica().has_order("moved").await && pair.replica().has_order("later").await);
}

/// The replica is promoted, and only then is the primary stopped.
async fn an_early_promotion_waits_for_the_operator(pair: &Pair, instance: &mut Instance) {
    pair.stop_replication().await;
    make_replica_writable(pair, instance).await;
    pair.primary().server.kill().await.unwrap();
    instance.until_it_refuses(pair.replica().server).await;

    cluster::confirm(pair.replica().server).await;
    instance.sell("promoted").await;
    for order in ["before", "after", "undecided", "promoted"] {
        assert!(pair.replica().has_order(order).await, "{order}");
    }
}

async fn only_a_promoted_replica_is_used(product: Product, replication: Replication) {
    let pair = Pair::start(product, replication).await;
    let mut instance = Instance::start(&pair.url()).await;
    instance.service.client.make(1, 100).await;
    the_primary_returns_next_to_a_writable_replica(&pair, &mut instance).await;
    // A semi-synchronous primary confirms no order while its replica is detached.
    if replication == Replication::SemiSynchronous {
        return an_early_promotion_waits_for_the_operator(&pair, &mut instance).await;
    }
    a_detached_replica_is_not_used(&pair, &mut instance).await;
    a_clean_switchover_is_followed(&pair, &instance).await;
}

/// The instance has one address, and an administrator's account. A write of its own would conflict
/// with the new primary's, and stop the replication.
async fn a_demoted_primary_keeps_replicating(product: Product) {
    let pair = Pair::start(product, Replication::Asynchronous).await;
    let (old, new) = (pair.primary(), pair.replica());
    let left_behind = Instance::start(&old.server.url("stock")).await;
    left_behind.service.client.make(1, 100).await;
    left_behind.sell("before").await;
    pair.switch_over().await;

    let moved = Instance::start(&new.server.url("stock")).await;
    for order in ["first", "second", "third"] {
        moved.sell(order).await;
        old.until_order(order).await;
        let has_order = async || {
            let changes = left_behind.service.client.get("/v1/changes?after=0").await;
            changes.ok().to_string().contains(order)
        };
        eventually_within(ELECTION, has_order).await;
    }
    assert_eq!(left_behind.try_to_sell("stale").await, 503);
    eventually_within(ELECTION, async || pair.has_equal_histories().await).await;
}

mod system {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_demoted_mariadb_primary_keeps_replicating_under_an_instance() {
        a_demoted_primary_keeps_replicating(Product::MariaDb).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_writable_async_mariadb_replica_gets_writes_only_once_promoted() {
        only_a_promoted_replica_is_used(Product::MariaDb, Replication::Asynchronous).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_writable_semi_sync_mariadb_replica_gets_writes_only_once_promoted() {
        only_a_promoted_replica_is_used(Product::MariaDb, Replication::SemiSynchronous).await;
    }
}

mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_demoted_mysql_primary_keeps_replicating_under_an_instance() {
        a_demoted_primary_keeps_replicating(Product::MySql).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_copy_of_the_primary_with_the_same_uuid_is_a_second_primary() {
        let pair = Pair::start(Product::MySql, Replication::Asynchronous).await;
        let (primary, copy) = (pair.primary(), pair.replica());
        let copy_first = cluster::url([copy.server, primary.server]);
        let mut instance = Instance::start(&copy_first).await;
        instance.service.client.make(1, 100).await;
        instance.sell("copied").await;
        copy.until_order("copied").await;

        pair.restart_replica_as_copy().await;
        instance.until_primaries(2).await;
        instance.sell("later").await;
        assert!(primary.has_order("later").await && !copy.has_order("later").await);
        let mut undecided = Instance::start(&copy_first).await;
        undecided.until_logged("both take writes").await;

        primary.server.kill().await.unwrap();
        instance.until_it_refuses(copy.server).await;
    }

    /// The service lacks the grant to list the members, and the servers start writable.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_server_that_only_has_the_name_of_the_group_is_not_used() {
        let start = async || {
            let group = "--loose-group-replication-group-name=aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";
            let builder = SqlServer::builder()
                .arg("--plugin-load-add=group_replication.so")
                .arg("--loose-group-replication-start-on-boot=OFF");
            let server = builder.arg(group).start_container().await.unwrap();
            let shop = "CREATE DATABASE stock; CREATE USER stock@'%' IDENTIFIED BY 'secret';
                GRANT ALL ON stock.* TO stock@'%'";
            cluster::run(&server, shop).await;
            server
        };
        let (primary, outsider) = tokio::join!(start(), start());
        outsider.kill().await.unwrap();
        let mut instance = Instance::start(&cluster::url([&primary, &outsider])).await;
        outsider.restart().await.unwrap();
        instance.until_primaries(2).await;
        primary.kill().await.unwrap();
        instance.until_it_refuses(&outsider).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_writable_async_mysql_replica_gets_writes_only_once_promoted() {
        only_a_promoted_replica_is_used(Product::MySql, Replication::Asynchronous).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_writable_semi_sync_mysql_replica_gets_writes_only_once_promoted() {
        only_a_promoted_replica_is_used(Product::MySql, Replication::SemiSynchronous).await;
    }
}
