//! Tests that need a container engine.

use std::sync::Arc;

use testkit::{RedisServer, SqlServer};

use super::{is_done_and_undone, is_hurt};
use crate::faults::database::How as DatabaseHow;
use crate::faults::node::{How, Node};

#[tokio::test]
async fn faults_pause_kill_and_disconnect_a_redis_container_and_are_undone() {
    let server = RedisServer::builder()
        .persistent(true)
        .start_container()
        .await
        .unwrap();
    let node = Arc::new(Node {
        name: "node 1".to_owned(),
        server,
    });
    for how in [How::Stop, How::KillAndReturn, How::Disconnect] {
        assert!(is_done_and_undone(&node, how).await, "{how:?}");
    }
}

#[tokio::test]
async fn the_disconnect_fault_takes_a_database_container_off_the_network() {
    is_hurt(
        &Arc::new(SqlServer::container_mysql9().await.unwrap()),
        DatabaseHow::Disconnect,
    )
    .await;
}
