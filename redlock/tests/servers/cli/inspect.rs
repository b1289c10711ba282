//! `redlock inspect`: the state of a lock on each node.

use serde_json::Value;
use testkit::{RedisServer, cli};

use crate::support::cli::{json, manager, output, redlock, stdout};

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
