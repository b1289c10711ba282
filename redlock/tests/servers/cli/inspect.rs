//! `redlock inspect`: the state of a lock on each node.

use serde_json::Value;
use testkit::{RedisServer, cli};

use crate::support::cli::{json, manager, output, redlock, stdout};
use crate::support::{LEFTOVER_LOCK, command};

#[tokio::test]
async fn inspect_shows_free_held_foreign_and_failed_nodes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    assert_eq!(
        json(&servers, &["inspect", "job"], 0).await["state"],
        "free"
    );

    let _held = manager(&servers).lock("job").await.unwrap();
    let inspection = json(&servers, &["inspect", "job"], 0).await;
    assert_eq!(inspection["state"], "held");
    let own = format!(":{}:", std::process::id());
    assert!(
        inspection["holder"].as_str().unwrap().contains(&own),
        "{inspection}"
    );
    assert!(inspection["nodes"][0]["remaining_ms"].as_u64().unwrap() <= 10_000);
    let text = stdout(&output(redlock(&servers, &["inspect", "job"])).await);
    assert!(
        text.lines().next().unwrap().ends_with("on 3 of 3 nodes"),
        "{text}"
    );
    assert_eq!(text.lines().count(), 4, "{text}");

    cli(servers[0].addr(), &["SET", "other", "a\"b\n"]).await;
    cli(servers[1].addr(), &["HSET", "other", "field", "1"]).await;
    servers[2].kill().await.unwrap();
    let inspection = json(&servers, &["inspect", "other", "--include-data"], 69).await;
    assert_eq!(inspection["state"], "unknown");
    assert_eq!(inspection["nodes"][0]["value"], "a\\\"b\\n");
    assert_eq!(inspection["nodes"][0]["remaining_ms"], Value::Null);
    assert_eq!(inspection["nodes"][1]["cause"], "wrong_type");
    assert_eq!(inspection["nodes"][2]["cause"], "refused");
}

#[tokio::test]
async fn a_lock_that_depends_on_a_dead_node_is_unknown_and_can_be_released() {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers[..2] {
        command(server, &["SET", "job", LEFTOVER_LOCK, "EX", "600"]).await;
    }
    servers[0].kill().await.unwrap();
    let inspection = json(&servers, &["inspect", "job"], 0).await;
    assert_eq!(inspection["state"], "unknown");

    json(&servers, &["release", "--force", "job"], 0).await;
    let inspection = json(&servers, &["inspect", "job"], 0).await;
    assert_eq!(inspection["state"], "free");
}

#[tokio::test]
async fn inspect_lists_the_held_semaphore_slots_and_the_readers_of_a_lock() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _slots = manager(&servers)
        .lock(["render:0", "render:63"])
        .await
        .unwrap();
    let inspection = json(&servers, &["inspect", "render"], 0).await;
    assert_eq!(inspection["held_slots"], serde_json::json!([0, 63]));
    for args in [
        &["inspect", "render"][..],
        &["release", "--force", "render"],
    ] {
        let text = stdout(&output(redlock(&servers, args)).await);
        assert!(text.contains("these slots are held: 0, 63"), "{text}");
    }

    let read = |owner| manager(&servers).lock_shared("catalog").owner(owner);
    let _readers = [read("ada").await.unwrap(), read("bob").await.unwrap()];
    let inspection = json(&servers, &["inspect", "catalog"], 0).await;
    assert_eq!(inspection["readers"], serde_json::json!(["ada", "bob"]));
    let text = stdout(&output(redlock(&servers, &["inspect", "catalog"])).await);
    assert!(text.contains("held by readers (ada, bob)"), "{text}");
    assert!(text.contains("held by 2 readers; lease ends in "), "{text}");
}
