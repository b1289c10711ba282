//! A job ends before its lock does.

use testkit::{Mode, Proxy, RedisServer};

use crate::support::cli::{assert_status, ended, output, stderr};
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
async fn a_job_gets_its_whole_grace_period_after_a_sudden_lock_loss() {
    let (server, _network, jobs) = behind_a_network().await;
    // The job needs longer than any lease.
    let mut first = jobs.detached("./locked --ttl 6s --grace 1m -- ./work 65");
    let first = first.spawn().unwrap();
    jobs.until("started").await;
    server.command(&["DEL", &jobs.key()]).await.unwrap();
    assert_status(&ended(first).await, 76);
    assert_eq!(jobs.log(), IN_GOOD_ORDER[..3]);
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
