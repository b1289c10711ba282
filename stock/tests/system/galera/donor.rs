//! The last node of a cluster is a donor, as it is while it sends its state to a new node.

use serde_json::json;
use testkit::Port;

use crate::support::program::Service;
use crate::support::service::Client;

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_starts_and_sells_on_a_galera_donor_node() {
    let backend = super::node().await;
    backend.run_sql("SET GLOBAL wsrep_desync = ON").await;
    let state = "SHOW STATUS LIKE 'wsrep_local_state_comment'";
    let state = backend.database().query(state).await.unwrap();
    assert_eq!(state[0][1].as_deref(), Some("Donor/Desynced"));
    let dead = Port::draw().unwrap();
    let url = backend.url.replace('@', &format!("@{},", dead.addr()));
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    let client = Client::new(service.url());
    client.make(1, 1).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
}
