//! Galera clusters.

mod donor;
mod limits;
mod sale;
mod slow_prepare;
mod two_nodes;

use testkit::{RedisServer, SqlServer};

use self::sale::Sale;
use crate::servers::store::server_settings::both;
use crate::support::backends::Backend;
use crate::support::followed::Followed;
use crate::support::records::{self, lock};

/// How often new instances sell on the cluster.
const ROUNDS: u64 = 3;

/// Refuses the entries of a session that does not wait for other nodes before it reads, updates and
/// inserts.
const TRIGGER: &str = "CREATE TRIGGER waits BEFORE INSERT ON product_stock_logs FOR EACH ROW
    IF @@wsrep_sync_wait & 7 <> 7 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'does not wait'; END IF";

/// Starts a cluster of one node.
async fn node() -> Backend {
    Backend::on(SqlServer::galera(1).await.unwrap().remove(0)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_on_galera_run_with_wsrep_sync_wait() {
    let backend = node().await;
    backend.run_sql(TRIGGER).await;
    for repository in both(&backend.url).await {
        let key = records::make(repository.as_ref(), 1).await;
        repository.change(lock(key, 1)).await.unwrap();
    }
    assert!(backend.store.expiry_lock().await.unwrap().is_some());
}

/// A node does not see the open transactions of other nodes.
#[tokio::test(flavor = "multi_thread")]
async fn on_galera_the_feed_cursor_keeps_a_gap_in_log_ids_until_the_gap_is_old() {
    let backend = node().await;
    let mut shop = Followed::open(backend).await;
    shop.uncommitted_changes(1).await.rollback().await;
    shop.add(2).await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1), (2, 2)]);
    assert_eq!(shop.numbers(), "5,3-3");
    // The newest entry stays. If it changed, the service would conclude that the database has gone
    // back in time.
    let later =
        "UPDATE product_stock_logs SET created_at = created_at - INTERVAL 2 MINUTE WHERE id < 5";
    shop.backend.run_sql(later).await;
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.numbers(), "5");
}

/// A node aborts a transaction when another node commits a change of its rows. MariaDB can lose
/// this abort while it prepares a statement. What follows the abort must not be committed.
#[tokio::test(flavor = "multi_thread")]
async fn baskets_on_three_galera_nodes_are_committed_atomically() {
    let mut nodes = SqlServer::galera(3).await.unwrap();
    let lock_node = RedisServer::start().await.unwrap();
    let backend = Backend::on(nodes.remove(0)).await;
    let database = backend.database().name();
    let mut urls = Vec::new();
    for node in nodes.iter().chain([backend.server()]) {
        let proxy = slow_prepare::start(node.addr()).await;
        // Without a cache, the driver prepares a statement each time that it runs.
        let options = "ssl-mode=disabled&statement-cache-capacity=0";
        urls.push(format!("mysql://root@{proxy}/{database}?{options}"));
    }

    for round in 1..=ROUNDS {
        println!("round {round} of {ROUNDS}");
        let sale = Sale::run(&backend, &urls, &lock_node).await;
        sale.assert_agreement(&backend).await;
    }
    let aborts = "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS
        WHERE VARIABLE_NAME = 'WSREP_LOCAL_BF_ABORTS'";
    let aborts = backend.run_sql(aborts).await;
    assert!(aborts[0] > Some(0), "the nodes had no conflict");
}
