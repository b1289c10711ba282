//! A node of a Galera cluster.

use testkit::{Port, SqlServer};

use crate::servers::store::server_settings::both;
use crate::support::backends::Backend;
use crate::support::followed::Followed;
use crate::support::records::{self, lock};

/// Refuses the entries of a session that does not wait for other nodes before it reads, updates and inserts.
const TRIGGER: &str = "CREATE TRIGGER waits BEFORE INSERT ON product_stock_logs FOR EACH ROW
    IF @@wsrep_sync_wait & 7 <> 7 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'does not wait'; END IF";

/// Starts a cluster of one node. It talks to other nodes on the port.
async fn node() -> (Backend, Port) {
    let port = Port::draw().unwrap();
    let address = port.addr();
    let builder = SqlServer::builder()
        .arg("--wsrep-on=ON")
        .arg("--wsrep-provider=/usr/lib/libgalera_smm.so")
        .arg("--wsrep-cluster-address=gcomm://")
        .arg(format!("--wsrep-node-address={address}"))
        .arg(format!(
            "--wsrep-provider-options=gcache.size=8M;gmcast.listen_addr=tcp://{address}"
        ))
        .arg("--binlog-format=ROW")
        .arg("--innodb-autoinc-lock-mode=2");
    (Backend::on(builder.start().await.unwrap()).await, port)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_waits_for_what_other_nodes_have_answered() {
    let (backend, _port) = node().await;
    backend.by_hand(TRIGGER).await;
    for repository in both(&backend.url).await {
        let key = records::make(repository.as_ref(), 1).await;
        repository.change(lock(key, 1)).await.unwrap();
    }
    assert!(backend.store.expiry_lock().await.unwrap().is_some());
}

/// A node does not see the open transactions of other nodes.
#[tokio::test(flavor = "multi_thread")]
async fn the_feed_keeps_a_gap_open_for_a_minute() {
    let (backend, _port) = node().await;
    let mut shop = Followed::open(backend).await;
    shop.under_way(1).await.rollback().await;
    shop.add(2).await;
    assert_eq!(shop.next().await, [(2, 1)]);
    assert_eq!(shop.path, "/v1/changes?after=4,3-3");
    let later = "UPDATE product_stock_logs SET created_at = created_at - INTERVAL 2 MINUTE";
    shop.backend.by_hand(later).await;
    assert_eq!(shop.next().await, []);
    assert_eq!(shop.path, "/v1/changes?after=4");
}
