//! A node of a Galera cluster.

use testkit::{Port, SqlServer};

use crate::servers::store::server_settings::both;
use crate::support::backends::Backend;
use crate::support::records::{self, lock};

/// Refuses the entries of a session that does not wait for other nodes before it reads, updates and inserts.
const TRIGGER: &str = "CREATE TRIGGER waits BEFORE INSERT ON product_stock_logs FOR EACH ROW
    IF @@wsrep_sync_wait & 7 <> 7 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'does not wait'; END IF";

#[tokio::test(flavor = "multi_thread")]
async fn a_change_waits_for_what_other_nodes_have_answered() {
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
    let backend = Backend::on(builder.start().await.unwrap()).await;
    backend.by_hand(TRIGGER).await;
    for repository in both(&backend.url).await {
        let key = records::make(repository.as_ref(), 1).await;
        repository.change(lock(key, 1)).await.unwrap();
    }
    assert!(backend.store.expiry_lock().await.unwrap().is_some());
}
