//! Nodes that fill up with token counters.

use testkit::RedisServer;

use crate::support::cli::{assert_status, output, redlock, stderr, stdout};
use crate::support::{command, connected, logs};

/// Sets `maxmemory` so that the server uses about this share of it.
async fn fill(server: &RedisServer, percent: u64) {
    // Beside this, the buffers of a connection do not count.
    command(server, &["SETRANGE", "ballast", "20000000", "x"]).await;
    let info = command(server, &["INFO", "memory"]).await;
    let mut lines = info.text().unwrap().lines();
    let used = lines.find_map(|line| line.strip_prefix("used_memory:"));
    let limit = used.unwrap().parse::<u64>().unwrap() * 100 / percent;
    command(server, &["CONFIG", "SET", "maxmemory", &limit.to_string()]).await;
}

#[tokio::test]
async fn preflight_warns_from_80_percent_of_maxmemory() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (percent, words) in [
        (75, None),
        (83, Some("80 % or more of its maxmemory")),
        (93, Some("90 % or more of its maxmemory")),
    ] {
        fill(&servers[0], percent).await;
        let preflight = output(redlock(&servers, &["preflight"])).await;
        assert_status(&preflight, 0);
        let said = stdout(&preflight);
        match words {
            Some(words) => assert!(said.contains(words), "{said}"),
            None => assert_eq!(said, "the only node votes\n"),
        }
    }
}

#[tokio::test]
async fn the_log_warns_when_a_connected_node_fills_up() {
    logs::keep();
    let servers = RedisServer::fleet(1).await.unwrap();
    let _redlock = connected(&servers).await;
    fill(&servers[0], 85).await;
    testkit::eventually(async || {
        let lines = logs::about(&servers[0].url());
        lines.iter().any(|(_, text)| text.contains("80 % or more"))
    })
    .await;
}

#[tokio::test]
async fn remember_tokens_flag_sets_the_counter_ttl_and_rejects_too_short_a_time() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let run = |time| ["run", "job", "--remember-tokens", time, "--", "true"];
    assert_status(&output(redlock(&servers, &run("10m"))).await, 0);
    let life = command(&servers[0], &["TTL", "redlock:fence:{job}"]).await;
    assert!((1..=600).contains(&life.int().unwrap()), "{life:?}");

    let refused = output(redlock(&servers, &run("1s"))).await;
    assert_status(&refused, 64);
    let said = stderr(&refused);
    assert!(said.contains("--remember-tokens"), "{said}");
}
