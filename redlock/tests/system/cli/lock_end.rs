//! A job ends before its lock does.

use testkit::{Mode, Proxy, RedisServer, Restart, SentinelGroup, eventually};

use crate::support::cli::{assert_status, ended, output, stderr};
use crate::support::command;
use crate::support::jobs::Jobs;

const IN_GOOD_ORDER: [&str; 4] = ["started", "got TERM", "finished", "second job"];

/// A node, and jobs that reach it through a network that can fail.
async fn behind_a_network() -> (RedisServer, Proxy, Jobs) {
    let server = RedisServer::builder().start().await.unwrap();
    let network = Proxy::start(server.addr()).await;
    let jobs = Jobs::new(&format!("redis://{}", network.addr()));
    (server, network, jobs)
}

#[tokio::test]
async fn a_job_cut_off_from_redis_finishes_before_the_next_one_starts() {
    let (server, network, jobs) = behind_a_network().await;
    let first = jobs.detached("./locked -- ./work 8").spawn().unwrap();
    jobs.until("started").await;
    network.set(Mode::BlackHole);
    assert_eq!(jobs.log_with_second(&server.url()).await, IN_GOOD_ORDER);
    assert_status(&ended(first).await, 76);
}

#[tokio::test]
async fn a_slow_job_cut_off_from_redis_is_killed_before_the_next_one_starts() {
    let (server, network, jobs) = behind_a_network().await;
    let mut first = jobs.detached("./locked --grace 1m -- ./work 600");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    network.set(Mode::BlackHole);
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log, ["started", "got TERM", "second job"]);
    assert_status(&ended(first).await, 76);
}

#[tokio::test]
async fn nodes_that_come_back_keep_the_lock_for_a_job_that_is_finishing() {
    let (server, network, jobs) = behind_a_network().await;
    let mut first = jobs.detached("./locked --grace 1m -- ./work 600");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    network.set(Mode::BlackHole);
    jobs.until("got TERM").await;
    network.set(Mode::Forward);
    // Longer than a lease.
    assert_status(&output(jobs.second(&server.url(), "11s")).await, 75);
    jobs.notes.end();
    assert_status(&ended(first).await, 76);
    assert_eq!(jobs.log_with_second(&server.url()).await, IN_GOOD_ORDER);
}

#[tokio::test]
async fn after_max_hold_the_lock_is_kept_until_the_job_has_finished() {
    let (server, _network, jobs) = behind_a_network().await;
    let mut first = jobs.detached("./locked --ttl 5s --max-hold 2s --grace 1m -- ./work 600");
    let first = first.spawn().unwrap();
    jobs.until("got TERM").await;
    assert_status(&output(jobs.second(&server.url(), "6s")).await, 75);
    jobs.notes.end();
    assert_status(&ended(first).await, 76);
    assert_eq!(jobs.log_with_second(&server.url()).await, IN_GOOD_ORDER);
}

#[tokio::test]
async fn after_a_sudden_lock_loss_a_job_may_use_the_rest_of_its_lease_to_finish() {
    let (server, _network, jobs) = behind_a_network().await;
    let mut first = jobs.detached("./locked --grace 1m -- ./work 10");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    server.command(&["DEL", &jobs.key()]).await.unwrap();
    assert_status(&ended(first).await, 76);
    assert_eq!(jobs.log(), IN_GOOD_ORDER[..3]);
}

/// Starts a job that outlasts SIGTERM, makes the node at `url` forget the key that it is given, and
/// checks that the job is gone when the restart guard admits the next one.
async fn assert_killed_before_its_successor(url: &str, lose_key: impl AsyncFnOnce(&str)) {
    let jobs = Jobs::guarded(url);
    let mut first = jobs.detached("./locked --wait 30s --grace 10m -- ./work 6000");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    lose_key(&jobs.key()).await;
    let log = jobs.log_with_second(url).await;
    assert_eq!(log, ["started", "got TERM", "second job"]);
    let first = ended(first).await;
    assert_status(&first, 76);
    assert!(stderr(&first).contains("no longer holds it"), "{first:?}");
}

#[tokio::test]
async fn a_long_grace_period_ends_with_the_lease_after_an_empty_restart() {
    let server = RedisServer::start().await.unwrap();
    let restart = async |_: &str| server.restart(Restart::Empty).await.unwrap();
    assert_killed_before_its_successor(&server.url(), restart).await;
}

#[tokio::test]
async fn a_long_grace_period_ends_with_the_lease_after_a_sentinel_failover() {
    let group = SentinelGroup::start(1).await.unwrap();
    assert_killed_before_its_successor(&group.url(), async |key| {
        // Stands in for a key that has not been replicated yet.
        let replica = &group.servers[1];
        command(replica, &["CONFIG", "SET", "replica-read-only", "no"]).await;
        eventually(async || command(replica, &["DEL", key]).await.int() == Some(1)).await;
        group.fail_over().await;
    })
    .await;
}

#[tokio::test]
async fn redlock_run_warns_if_an_explicit_grace_period_does_not_fit_the_ttl() {
    let (_server, _network, jobs) = behind_a_network().await;
    let warned = output(jobs.detached("./locked --grace 6s -- true")).await;
    assert_status(&warned, 0);
    assert!(stderr(&warned).contains("--grace: 6.0 s"), "{warned:?}");
    for line in ["./locked --grace 5s -- true", "./locked --ttl 5s -- true"] {
        assert_eq!(stderr(&output(jobs.detached(line)).await), "", "{line}");
    }
}
