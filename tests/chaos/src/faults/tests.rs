//! Each fault alone: it has an effect while it lasts, and none after its end.

mod containers;
mod servers;
mod timed;

use std::sync::Arc;
use std::time::Duration;

use testkit::{Reply, SqlServer, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::Fault;
use super::database::{DatabaseFault, How as DatabaseHow};
use super::node::{How, Node, NodeFault};

/// How long to wait for a server that may not answer.
const SILENT: Duration = Duration::from_millis(300);

async fn answers(node: &Node) -> bool {
    matches!(node.server.command(&["PING"]).await, Ok(Reply::Text(_)))
}

async fn stays_silent(answers: impl Future<Output = bool>) -> bool {
    timeout(SILENT, answers).await != Ok(true)
}

/// Whether the node still has its earlier data.
async fn is_done_and_undone(node: &Arc<Node>, how: How) -> bool {
    node.server.command(&["SET", "told", "1"]).await.unwrap();
    let fault = NodeFault {
        node: node.clone(),
        how,
    };
    assert_eq!(fault.available(), Ok(()), "{how:?}");
    assert!(fault.name().starts_with("node 1 "), "{}", fault.name());
    fault.inject().await.unwrap();
    assert!(stays_silent(answers(node)).await, "{how:?} is not done");
    assert!(fault.bites().await);
    fault.undo().await.unwrap();
    eventually(async || answers(node).await).await;
    node.server.keys("told").await.len() == 1
}

async fn is_queried(server: &SqlServer) -> bool {
    server.query("", "SELECT 1").await.is_ok()
}

async fn is_hurt(server: &Arc<SqlServer>, how: DatabaseHow) {
    let fault = DatabaseFault {
        server: server.clone(),
        how,
    };
    assert_eq!(fault.available(), Ok(()), "{how:?}");
    fault.inject().await.unwrap();
    assert!(
        stays_silent(is_queried(server)).await,
        "{} is not done",
        fault.name()
    );
    fault.undo().await.unwrap();
    eventually(async || is_queried(server).await).await;
}

/// Sets a key over a connection. Returns whether an answer comes within that time.
async fn says(connection: &mut TcpStream, key: &str, patience: Duration) -> bool {
    let request = format!("SET {key} 1\r\n");
    let mut answer = [0; 5];
    let asked = connection.write_all(request.as_bytes()).await.is_ok();
    asked
        && timeout(patience, connection.read_exact(&mut answer))
            .await
            .is_ok_and(|read| read.is_ok())
}
