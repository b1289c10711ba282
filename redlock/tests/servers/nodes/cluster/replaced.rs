//! A client that stays with its cluster says so when its URL leads to another one, and only then.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redlock::Redlock;
use testkit::{Delivery, Proxy, RedisCluster, RedisServer, Restart, eventually};

use super::addresses::{assert_unused, idle_client, listed_replica, url_at};
use crate::support::cli::{Notes, assert_status, ended};
use crate::support::topologies::until_replication_shows;
use crate::support::users::with_url;
use crate::support::{SECOND, command, logs};

const ADVICE: &str = "stop all of the old servers or restart this client";

fn count_warnings(url: &str) -> usize {
    let lines = logs::about(url);
    lines
        .iter()
        .filter(|(_, line)| line.contains(ADVICE))
        .count()
}

/// Waits until the lock `name` fails with the advice, and without a wrong guess.
async fn until_the_error_has_the_advice(redlock: &Redlock, name: &str) {
    eventually(async || {
        let error = redlock.try_lock(name).await.unwrap_err().to_string();
        error.contains(ADVICE) && !error.contains("cluster-announce-ip")
    })
    .await;
}

async fn cycle(redlock: &Redlock, name: &str) {
    redlock.lock(name).await.unwrap().release().await.unwrap();
}

#[tokio::test]
async fn a_holder_and_a_standby_warn_when_their_url_leads_to_a_new_cluster_and_the_old_one_runs() {
    logs::keep();
    let (old, new) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
    let (old, new) = (old.unwrap(), new.unwrap());
    let name = Proxy::start(old.addr()).await;
    let url = url_at(&[name.addr()]);
    let redlock = idle_client(&url).await;
    let notes = Notes::new();
    let start = |log: &str| {
        let job = notes.until_end();
        let mut run = with_url(
            &url,
            &["run", "job", "--wait", "forever", "--", "sh", "-c", &job],
        );
        run.stderr(File::create(notes.path(log)).unwrap());
        run.spawn().unwrap()
    };
    let holder = start("holder");
    eventually(async || old.keys("job").await == ["job"]).await;
    let standby = start("standby");
    eventually(async || notes.read("standby").contains("held by")).await;

    name.lead_to(new.addr());
    command(&old, &["CLIENT", "KILL", "TYPE", "normal"]).await;
    cycle(&redlock, "other").await;
    eventually(async || count_warnings(&url) > 0).await;
    for log in ["holder", "standby"] {
        eventually(async || notes.read(log).contains(ADVICE)).await;
    }
    cycle(&redlock, "other").await;
    notes.end();
    for run in [holder, standby] {
        assert_status(&ended(run).await, 0);
    }
    assert_unused(&new).await;
    assert_eq!(notes.read("standby").matches(ADVICE).count(), 1);

    name.lead_to(old.addr());
    eventually(async || redlock.exclusion_warnings().is_empty()).await;
    assert_eq!(count_warnings(&url), 1);
}

#[tokio::test]
async fn a_client_that_one_old_server_holds_back_says_so_and_moves_when_that_server_stops() {
    logs::keep();
    let (old, new) = tokio::join!(RedisCluster::start(), RedisCluster::single_shard());
    let (old, new) = (old.unwrap(), new.unwrap());
    let [first, second, survivor] = old.shards() else {
        unreachable!()
    };
    let name = Proxy::start(first.addr()).await;
    let url = url_at(&[name.addr()]);
    let redlock = idle_client(&url).await;
    command(survivor, &["CONFIG", "SET", "cluster-node-timeout", "500"]).await;
    command(
        survivor,
        &["CONFIG", "SET", "cluster-require-full-coverage", "yes"],
    )
    .await;
    first.kill().await.unwrap();
    second.kill().await.unwrap();
    eventually(async || {
        let info = command(survivor, &["CLUSTER", "INFO"]).await;
        info.text().unwrap().contains("cluster_state:fail")
    })
    .await;
    name.lead_to(new.addr());

    // The first name is on a dead shard, and the second one gets `CLUSTERDOWN`.
    for name in ["b", "a"] {
        until_the_error_has_the_advice(&redlock, name).await;
    }
    eventually(async || count_warnings(&url) > 0).await;
    assert_unused(&new).await;

    survivor.kill().await.unwrap();
    let _guard = redlock.lock("job").await.unwrap();
    assert_eq!(new.keys("job").await, ["job"]);
    let warnings = redlock.exclusion_warnings().join("\n");
    assert!(!warnings.contains(ADVICE), "{warnings}");
}

#[tokio::test]
async fn a_client_that_a_hung_host_of_its_url_holds_back_says_so() {
    logs::keep();
    let old = RedisCluster::start().await.unwrap();
    let url = old.url();
    let redlock = idle_client(&url).await;
    let [first, second, hung] = old.shards() else {
        unreachable!()
    };
    hung.pause().await.unwrap();
    for reused in [first, second] {
        RedisCluster::reuse_address_of(reused).await.unwrap();
    }
    for name in ["b", "a"] {
        until_the_error_has_the_advice(&redlock, name).await;
    }
    eventually(async || count_warnings(&url) > 0).await;
    assert_unused(first).await;
    assert_unused(second).await;
}

/// Waits until `server` no longer lists `other` in `CLUSTER SLOTS`.
async fn until_unlisted(server: &RedisServer, other: &RedisServer) {
    let port = format!("Int({})", other.port());
    let slots = async || format!("{:?}", command(server, &["CLUSTER", "SLOTS"]).await);
    eventually(async || !slots().await.contains(&port)).await;
}

#[tokio::test]
async fn failovers_and_restarts_within_a_cluster_give_no_warning_of_another_cluster() {
    logs::keep();
    let mut cluster = RedisCluster::of_one_shard().await.unwrap();
    let second = listed_replica(&mut cluster).await;
    let first = &cluster.shards()[0];
    let url = url_at(&[first.addr(), second.addr()]);
    let redlock = idle_client(&url).await;

    first.pause().await.unwrap();
    command(&second, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
    until_unlisted(&second, first).await;
    cycle(&redlock, "job").await;
    first.resume().await.unwrap();
    until_replication_shows(first, "master_link_status:up").await;
    cycle(&redlock, "job").await;

    first.restart(Restart::Empty).await.unwrap();
    until_replication_shows(first, "master_link_status:up").await;
    cycle(&redlock, "job").await;

    // Give a wrong warning the time to appear.
    tokio::time::sleep(2 * SECOND).await;
    assert_eq!(redlock.exclusion_warnings(), [""; 0]);
    assert_eq!(count_warnings(&url), 0);
}

/// A former primary that has just restarted lists only itself, which the client may have forgotten.
/// The proxy stands in for that moment, by changing the server's id in one answer.
#[tokio::test]
async fn a_host_that_looks_like_another_cluster_for_a_moment_gives_no_warning() {
    logs::keep();
    let server = RedisCluster::single_shard().await.unwrap();
    let id = command(&server, &["CLUSTER", "MYID"]).await;
    let id = id.text().unwrap().to_owned();
    let is_outdated = Arc::new(AtomicBool::new(false));
    let in_hook = Arc::clone(&is_outdated);
    let host = Proxy::with_hook(server.addr(), move |_, bytes| {
        let text = String::from_utf8_lossy(bytes).into_owned();
        if text.contains(&id) && in_hook.swap(false, Ordering::SeqCst) {
            *bytes = text.replace(&id, &"0".repeat(id.len())).into_bytes();
        }
        Delivery::Whole
    });
    let host = host.await;
    let url = url_at(&[host.addr()]);
    let redlock = idle_client(&url).await;

    is_outdated.store(true, Ordering::SeqCst);
    eventually(async || !is_outdated.load(Ordering::SeqCst)).await;
    // Give a wrong warning the time to appear.
    tokio::time::sleep(2 * SECOND).await;
    cycle(&redlock, "job").await;
    assert_eq!(count_warnings(&url), 0);
}
