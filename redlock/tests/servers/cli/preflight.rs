//! `redlock preflight`: which nodes vote.

use serde_json::Value;
use testkit::RedisServer;

use crate::support::cli::{json, output, redlock, stdout};

#[tokio::test]
async fn preflight_shows_which_nodes_vote() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let preflight = json(&servers, &["preflight"], 0).await;
    assert_eq!(preflight["quorum"], true);
    for node in preflight["nodes"].as_array().unwrap() {
        assert_eq!(
            (&node["votes"], &node["info"]["role"]),
            (&true.into(), &"master".into())
        );
    }
    assert_eq!(
        stdout(&output(redlock(&servers, &["preflight"])).await),
        "all 3 nodes vote\n"
    );
    let text = stdout(&output(redlock(&servers, &["preflight", "--verbose"])).await);
    assert!(text.starts_with("all 3 nodes vote\n"), "{text}");
    assert!(
        servers.iter().all(|server| text.contains(&server.url())),
        "{text}"
    );

    // With the guard, fresh servers do not vote.
    let guarded = json(&servers, &["preflight", "--restart-guard", "max-ttl"], 69).await;
    assert_eq!(guarded["quorum"], false);
    assert_eq!(guarded["nodes"][0]["ineligible"]["cause"], "quarantined");
    let text = stdout(
        &output(redlock(
            &servers,
            &["preflight", "--restart-guard", "max-ttl"],
        ))
        .await,
    );
    assert!(
        text.starts_with("0 of 3 nodes vote: no lock can be taken\n"),
        "{text}"
    );
    for warning in text.lines().skip(1) {
        assert_eq!(warning.matches("does not vote").count(), 1, "{warning}");
    }
    let remaining = |value: &Value| {
        value["nodes"][0]["ineligible"]["remaining_ms"]
            .as_u64()
            .unwrap()
    };
    let longer = json(
        &servers,
        &["preflight", "--restart-guard", "max-ttl", "--max-ttl", "1h"],
        69,
    )
    .await;
    assert!(
        remaining(&longer) > remaining(&guarded) + 3_000_000,
        "{longer}"
    );
}

#[tokio::test]
async fn preflight_strict_fails_on_a_warning_although_a_quorum_votes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    json(&servers, &["preflight", "--strict"], 0).await;
    servers[0].kill().await.unwrap();
    json(&servers, &["preflight"], 0).await;
    let strict = json(&servers, &["preflight", "--strict"], 69).await;
    assert_eq!(strict["quorum"], true);
    let warning = strict["warnings"][0].as_str().unwrap();
    assert!(warning.contains(&servers[0].url()), "{strict}");
}
