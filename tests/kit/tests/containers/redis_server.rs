//! Redis in a container, which keeps or loses its data.

use testkit::{RedisServer, Restart};
use tokio::runtime::Runtime;

use super::listed;

#[tokio::test]
async fn a_redis_container_restarts_with_or_without_its_data_as_requested() {
    let builder = RedisServer::builder().persistent(true);
    let server = builder.start_container().await.unwrap();
    server.command(&["SET", "key", "1"]).await.unwrap();
    server.restart(Restart::WithData).await.unwrap();
    assert_eq!(server.keys("*").await, ["key"]);
    server.restart(Restart::Empty).await.unwrap();
    assert_eq!(server.keys("*").await, [""; 0]);
}

#[test]
fn a_redis_container_dropped_after_its_runtime_is_removed() {
    let runtime = Runtime::new().unwrap();
    let server = runtime
        .block_on(RedisServer::builder().start_container())
        .unwrap();
    let ours = format!("name=testkit-{}-{}", std::process::id(), server.port());
    drop(runtime);
    assert_ne!(listed(&ours, "{{.ID}}"), "");
    drop(server);
    assert_eq!(listed(&ours, "{{.ID}}"), "");
}
