//! The command reports a lock that was taken away, although one of three nodes is faulty.

use testkit::{Mode, Proxy, RedisServer};

use crate::support::cli::{Notes, assert_status, ended, script};
use crate::support::{command, millis};

/// `fault` is what happens to the traffic of the third node. `None` kills it.
async fn exits_with_76(fault: Option<Mode>) {
    let servers = RedisServer::fleet(3).await.unwrap();
    let slower = Proxy::start(servers[1].addr()).await;
    let faulty = Proxy::start(servers[2].addr()).await;
    let notes = Notes::new();
    let job = format!("echo >{}; {}", notes.quoted("started"), notes.until_end());
    // No renewal is due during the test, so only the release can tell.
    let options = ["--ttl", "1h", "--max-ttl", "1h", "--node-timeout", "2s"];
    let mut run = script(&servers, &options, &job);
    let addresses = [servers[0].addr(), slower.addr(), faulty.addr()];
    let urls = addresses.map(|address| format!("redis://{address}"));
    let run = run.env("REDLOCK_NODES", urls.join(",")).spawn().unwrap();
    notes.lines("started", 1).await;
    let is_on_all = async || crate::support::lock_keys(&servers).await.len() == 3;
    testkit::eventually(is_on_all).await;
    slower.set(Mode::Delay(millis(200)));
    match fault {
        Some(mode) => faulty.set(mode),
        None => servers[2].kill().await.unwrap(),
    }
    for server in &servers[..2] {
        command(server, &["DEL", "job"]).await;
    }
    notes.end();
    assert_status(&ended(run).await, 76);
}

#[tokio::test]
async fn a_job_whose_lock_was_taken_exits_with_76_beside_a_dead_hung_or_slow_node() {
    tokio::join!(
        exits_with_76(None),
        exits_with_76(Some(Mode::BlackHole)),
        exits_with_76(Some(Mode::Delay(millis(1_500)))),
    );
}
