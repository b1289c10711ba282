//! Helpers for several tests: managers for servers, and counts of keys and commands.

use std::process::Command;
use std::time::Duration;

use redlock::{Builder, Cause, Redlock, RestartGuard};
use testkit::{RedisBuilder, RedisServer, Reply};

pub(crate) const SECOND: Duration = Duration::from_secs(1);

pub(crate) const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A builder with `servers`. They have just started, so the restart guard is off. The node timeout is long, because
/// tests share the processor. Tests that measure time use the default.
pub(crate) fn over(servers: &[RedisServer]) -> Builder {
    Redlock::builder()
        .nodes(servers.iter().map(RedisServer::url))
        .node_timeout(2 * SECOND)
        .restart_guard(RestartGuard::Off)
}

/// A manager whose connections are open.
pub(crate) async fn connected(servers: &[RedisServer]) -> Redlock {
    warmed_up(over(servers)).await
}

/// The same with the default node timeout, for tests that measure time or need the timeout.
pub(crate) async fn impatient(servers: &[RedisServer]) -> Redlock {
    warmed_up(over(servers).node_timeout(millis(50))).await
}

async fn warmed_up(builder: Builder) -> Redlock {
    let redlock = builder.build().unwrap();
    warm_up(&redlock).await;
    redlock
}

/// Waits until every node answers.
pub(crate) async fn warm_up(redlock: &Redlock) {
    testkit::eventually(5 * SECOND, || async {
        let inspection = redlock.inspect("warm-up").await;
        inspection
            .nodes
            .iter()
            .all(|node| node.state == redlock::NodeState::Free)
    })
    .await;
}

/// All lock keys on `servers`, without the crate's internal keys.
pub(crate) async fn lock_keys(servers: &[RedisServer]) -> Vec<String> {
    let mut keys = Vec::new();
    for server in servers {
        keys.extend(server.keys("*").await);
    }
    keys.retain(|key| !key.starts_with("redlock:fence:") && key != "redlock:max_ttl");
    keys
}

/// Runs a command on `server`, which must succeed.
pub(crate) async fn command(server: &RedisServer, command: &[&str]) -> Reply {
    match server.command(command).await.unwrap() {
        Reply::Error(error) => panic!("{command:?}: {error}"),
        reply => reply,
    }
}

/// How many scripts `server` has run. Each request of the crate travels in a script, alone or with others.
pub(crate) async fn scripts_run(server: &RedisServer) -> u64 {
    commands_run(server, "evalsha").await
}

/// How often `server` has run this command, including calls by scripts.
pub(crate) async fn commands_run(server: &RedisServer, name: &str) -> u64 {
    let (stats, prefix) = (
        command(server, &["INFO", "commandstats"]).await,
        format!("cmdstat_{name}:calls="),
    );
    let calls = |line: &str| line.strip_prefix(&prefix)?.split(',').next()?.parse().ok();
    stats.text().unwrap().lines().find_map(calls).unwrap_or(0)
}

/// The reason why the node called `name` does not vote, if there is one.
pub(crate) fn status(redlock: &Redlock, name: &str) -> Option<Cause> {
    let nodes = redlock.node_status();
    nodes
        .into_iter()
        .find(|(node, _)| node == name)
        .expect("a node of this manager")
        .1
}

/// Starts this program again in a new process that runs only `test`, such as `closing::a_test`.
pub(crate) fn own_process(test: &str) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([test, "--exact", "--nocapture"]);
    command
}

/// The `p`th percentile.
pub(crate) fn percentile(mut times: Vec<Duration>, p: usize) -> Duration {
    times.sort_unstable();
    times[(times.len() * p / 100).min(times.len() - 1)]
}

pub(crate) fn median(mut values: Vec<Duration>) -> Duration {
    values.sort_unstable();
    values[values.len() / 2]
}

/// A server whose clock is this many seconds `ahead`.
pub(crate) fn with_clock(ahead: i64) -> RedisBuilder {
    let builder = RedisServer::builder().env("LD_PRELOAD", testkit::libfaketime().unwrap());
    builder
        .env("FAKETIME_NO_CACHE", "1")
        .env("FAKETIME", format!("{ahead:+}s"))
}
