//! An operator's mistakes on pairs of MariaDB and of MySQL: a replica that is writable beside its
//! primary, and an instance that stays with a demoted primary.

mod pair;

use serde_json::json;
use testkit::eventually_within;

use self::pair::{Pair, Product, Replication};
use crate::support::cluster::{self, ELECTION, run};
use crate::support::program::Service;

const REPLICATES: &str = "this host is still replicating";
const MAY_REPLICATE: &str = "needs SELECT on performance_schema.replication_applier_status";
const LACKS_CHANGES: &str = "were not found on this host";

/// A running instance, and how far the test has read its log.
struct Instance {
    service: Service,
    read: usize,
    /// Whether its user can see the replication.
    has_grant: bool,
}

impl Instance {
    async fn start(pair: &Pair, has_grant: bool) -> Self {
        Self::start_on(&pair.url(has_grant), has_grant).await
    }

    async fn start_on(url: &str, has_grant: bool) -> Self {
        let settings = [("DATABASE_URL", url), ("STOCK_REPOSITORY", "row-lock")];
        Self {
            service: Service::start(&settings).await,
            read: 0,
            has_grant,
        }
    }

    /// Waits until the log has these words, behind the place that the previous call has found.
    async fn until_logged(&mut self, words: &str) {
        println!("waiting for `{words}`");
        let find = || self.service.log()[self.read..].find(words);
        eventually_within(ELECTION, async || find().is_some()).await;
        self.read += find().unwrap() + words.len();
    }

    /// Waits for the reason why it does not follow a replica whose primary is gone.
    async fn until_it_doubts(&mut self, reason: &str) {
        let reason = if self.has_grant {
            reason
        } else {
            MAY_REPLICATE
        };
        self.until_logged(reason).await;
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

/// Starts instances on a healthy pair: one for each kind of user.
async fn open_shop(pair: &Pair) -> Vec<Instance> {
    let mut instances = vec![Instance::start(pair, true).await];
    instances[0].service.client.make(1, 100).await;
    if pair.product == Product::MySql {
        instances.push(Instance::start(pair, false).await);
    }
    instances
}

async fn make_replica_writable(pair: &Pair, instances: &mut [Instance]) {
    for instance in &mut *instances {
        instance.until_primaries(1).await;
        instance.read = instance.service.log().len();
    }
    pair.replica().set_read_only(false).await;
    for instance in instances {
        instance.until_logged("the primary may still take").await;
        instance.until_primaries(2).await;
    }
}

/// The primary comes back read-only, as its settings say. No instance sells until it is made
/// writable.
async fn bring_primary_back(pair: &Pair, instances: &mut [Instance], order: &str) {
    pair.restart_primary().await;
    for instance in &mut *instances {
        instance.until_logged("only reading").await;
        assert_eq!(instance.try_to_sell(order).await, 503);
    }
    pair.open_primary().await;
    for instance in instances {
        instance.sell(order).await;
    }
    assert!(pair.primary().has_order(order).await);
}

/// The replica is left writable. One more instance starts beside both hosts. Then the primary
/// restarts.
async fn a_forgotten_replica_is_not_used(pair: &Pair, instances: &mut [Instance]) {
    make_replica_writable(pair, instances).await;
    let mut undecided = Instance::start(pair, true).await;
    undecided.until_logged("both take writes").await;
    undecided
        .until_logged("Stop it instead if it is a semi-synchronous")
        .await;
    instances[0].sell("before").await;
    pair.replica().until_order("before").await;

    pair.primary().server.kill().await.unwrap();
    for instance in instances.iter_mut().chain([&mut undecided]) {
        instance.until_it_doubts(REPLICATES).await;
    }
    assert_eq!(undecided.try_to_sell("undecided").await, 503);
    bring_primary_back(pair, instances, "after").await;
    assert_eq!(undecided.try_to_sell("undecided").await, 503);

    pair.replica().set_read_only(true).await;
    undecided.sell("undecided").await;
    assert!(pair.primary().has_order("undecided").await);
    pair.replica().until_order("undecided").await;
}

/// The replica is detached for a trial. The primary fails right after an order, which only one
/// instance has seen.
async fn a_detached_replica_is_not_used(pair: &Pair, instances: &mut [Instance]) {
    pair.stop_replication().await;
    make_replica_writable(pair, instances).await;
    instances[0].sell("confirmed").await;
    pair.primary().server.kill().await.unwrap();
    for instance in &mut *instances {
        instance.until_it_doubts(LACKS_CHANGES).await;
    }
    bring_primary_back(pair, instances, "later").await;
    for instance in instances {
        instance
            .service
            .client
            .get("/v1/orders/confirmed")
            .await
            .ok();
    }
    assert!(!pair.replica().has_order("later").await);
}

/// The running primary is made read-only. Instances move when the writable replica has caught up,
/// although most of their changes are pruned by then.
async fn the_primary_hands_over(pair: &Pair, instances: &mut [Instance]) {
    let prune = "USE stock; UPDATE product_stocks SET pruned_version = version - 1;
        DELETE FROM product_stock_logs WHERE version <= (SELECT pruned_version FROM product_stocks)";
    run(pair.primary().server, prune).await;
    pair.primary().set_read_only(true).await;
    for instance in &mut *instances {
        instance.until_logged("only reading").await;
        assert_eq!(instance.try_to_sell("moved").await, 503);
    }
    pair.start_replication().await;
    for instance in instances {
        instance.sell("moved").await;
        assert!(!instance.service.log().contains("gone back in time"));
    }
    assert!(pair.replica().has_order("moved").await && pair.replica().has_order("later").await);
}

/// The replica is promoted, and then the primary is stopped. Without the grant, the operator has to
/// move the instance.
async fn an_early_promotion_is_followed(pair: &Pair, instances: &mut [Instance]) {
    pair.stop_replication().await;
    make_replica_writable(pair, instances).await;
    pair.primary().server.kill().await.unwrap();
    for instance in instances {
        if !instance.has_grant {
            instance.until_logged(MAY_REPLICATE).await;
            pair.replica().set_read_only(true).await;
            instance.until_primaries(0).await;
            pair.replica().set_read_only(false).await;
        }
        instance.sell("promoted").await;
    }
}

async fn only_a_promoted_replica_is_used(product: Product, replication: Replication) {
    let pair = Pair::start(product, replication).await;
    let mut instances = open_shop(&pair).await;
    a_forgotten_replica_is_not_used(&pair, &mut instances).await;
    // A semi-synchronous primary confirms no order while its replica is detached.
    if replication == Replication::SemiSynchronous {
        return an_early_promotion_is_followed(&pair, &mut instances).await;
    }
    a_detached_replica_is_not_used(&pair, &mut instances).await;
    the_primary_hands_over(&pair, &mut instances).await;
}

/// The instance has one address, and an administrator's account. A write of its own would conflict
/// with the new primary's, and stop the replication.
async fn a_demoted_primary_keeps_replicating(product: Product) {
    let pair = Pair::start(product, Replication::Asynchronous).await;
    let (old, new) = (pair.primary(), pair.replica());
    let left_behind = Instance::start_on(&old.server.url("stock"), true).await;
    left_behind.service.client.make(1, 100).await;
    left_behind.sell("before").await;
    pair.switch_over().await;

    let moved = Instance::start_on(&new.server.url("stock"), true).await;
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
        let mut instance = Instance::start_on(&copy_first, true).await;
        instance.service.client.make(1, 100).await;
        instance.sell("copied").await;
        copy.until_order("copied").await;

        pair.restart_replica_as_copy().await;
        instance.until_primaries(2).await;
        instance.sell("later").await;
        assert!(primary.has_order("later").await && !copy.has_order("later").await);
        let mut undecided = Instance::start_on(&copy_first, true).await;
        undecided.until_logged("both take writes").await;

        primary.server.kill().await.unwrap();
        instance.until_logged("this host came up writable").await;
        assert_eq!(instance.try_to_sell("stale").await, 503);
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
