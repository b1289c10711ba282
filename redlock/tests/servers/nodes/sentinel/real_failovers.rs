//! Failovers by real Sentinels. The old primary keeps taking writes for several seconds.

use std::assert_matches;

use redlock::{Guard, Redlock};
use testkit::{RedisServer, Reply, SentinelGroup, eventually, eventually_within};

use crate::support::sentinels::{guarded, is_quarantined, point, url_of};
use crate::support::{SECOND, command, renewed, unguarded};

/// Waits until a lock of `redlock` lands on `server`.
async fn until_it_locks_on(redlock: &Redlock, server: &RedisServer) {
    eventually_within(90 * SECOND, async || {
        let guard = redlock.try_lock("probe").await;
        guard.is_ok() && server.keys("probe").await == ["probe"]
    })
    .await;
}

/// Checks that new processes do not get `job` from the holder, until the node votes and shows that
/// holder.
async fn no_second_holder(url: &str, holder: &Guard) {
    eventually_within(90 * SECOND, async || {
        let error = guarded(url, 10 * SECOND).try_lock("job").await.unwrap_err();
        assert!(holder.is_valid());
        error.is_contended()
    })
    .await;
}

#[tokio::test]
async fn a_sentinel_user_limited_to_address_lookups_locks_and_follows_a_failover() {
    let group = SentinelGroup::start(1).await.unwrap();
    // Redis 6.2 takes the same rule for a subcommand.
    let user = "ACL SETUSER asker on >secret +sentinel|get-master-addr-by-name";
    for sentinel in &group.sentinels {
        assert_eq!(sentinel.command(user).await.unwrap(), Reply::from("OK"));
    }
    let login = "sentinel_username=asker&sentinel_password=secret";
    let redlock = guarded(&format!("{}?{login}", group.url()), 2 * SECOND);
    drop(redlock.lock("job").await.unwrap());
    let warnings = redlock.preflight().await.warnings;
    assert_matches!(&warnings[..], [only] if only.contains("+sentinel|master"), "{warnings:?}");

    let new = group.fail_over().await;
    let has_moved = async || {
        redlock
            .try_lock("job")
            .await
            .is_err_and(|it| is_quarantined(&it))
    };
    eventually(has_moved).await;
    drop(redlock.lock("after").await.unwrap());
    assert_eq!(group.servers[new].keys("*{after}").await.len(), 1);
}

#[tokio::test]
async fn a_url_with_two_sentinels_follows_a_failover_while_one_is_dead() {
    let group = SentinelGroup::start(1).await.unwrap();
    let redlock = guarded(&url_of(&group.sentinels[..2]), 2 * SECOND);
    drop(redlock.lock("job").await.unwrap());
    group.sentinels[1].kill().await.unwrap();
    let new = group.fail_over().await;
    group.servers[0].kill().await.unwrap();
    until_it_locks_on(&redlock, &group.servers[new]).await;
}

#[tokio::test]
async fn without_a_sentinel_majority_the_primary_with_the_highest_epoch_is_used() {
    let group = SentinelGroup::start(1).await.unwrap();
    group.inform(1, false).await.unwrap();
    // No Sentinel can demote the old primary.
    let new = group.fail_over().await;
    for sentinel in 0..3 {
        group.link(sentinel, 0, false).await.unwrap();
    }
    let stale_first = url_of([&group.sentinels[1], &group.sentinels[0]]);
    let redlock = unguarded().nodes([stale_first]).build().unwrap();
    let _guard = redlock.lock("job").await.unwrap();
    assert_eq!(group.servers[new].keys("job").await, ["job"]);
    assert!(group.is_primary(0).await);
}

/// Until that replica has synced, the leader of the failover tells the address and the age of the
/// old primary.
#[tokio::test]
async fn a_failover_with_a_replica_that_syncs_slowly_gives_no_second_holder() {
    let group = SentinelGroup::start(2).await.unwrap();
    let slow = &group.servers[2];
    command(slow, &["CONFIG", "SET", "replica-priority", "0"]).await;
    command(slow, &["CONFIG", "SET", "masterauth", "rejected"]).await;
    let knows_priority = async || {
        let Ok(Reply::List(replicas)) = group.sentinels[0].command("SENTINEL REPLICAS locks").await
        else {
            return false;
        };
        let priority = ["slave-priority", "0"].map(Reply::from);
        let has_it = |replica: &Reply| matches!(replica, Reply::List(fields) if fields.chunks(2).any(|it| it == priority));
        replicas.iter().any(has_it)
    };
    eventually(knows_priority).await;
    let holder = guarded(&group.url(), 10 * SECOND);
    let guard = holder.lock("job").await.unwrap();
    eventually(async || group.servers[1].keys("job").await == ["job"]).await;

    assert_eq!(group.fail_over().await, 1);
    let of_the_leader = guarded(&group.sentinels[0].service_url(), 10 * SECOND);
    let error = of_the_leader.try_lock("other").await.unwrap_err();
    assert!(is_quarantined(&error), "{error}");
    eventually(async || group.named_by(1).await == Some(1)).await;
    no_second_holder(&group.url(), &guard).await;
    for redlock in [&holder, &of_the_leader] {
        until_it_locks_on(redlock, &group.servers[1]).await;
    }
    let leader = group.sentinels[0].command("SENTINEL MASTER locks").await;
    let old_port = Reply::from(&*group.servers[0].port().to_string());
    assert_matches!(leader, Ok(Reply::List(fields)) if fields.contains(&old_port));
    guard.release().await.unwrap();
}

/// The epochs go back to 0, and each Sentinel does not know the service for a while.
#[tokio::test]
async fn removing_and_re_adding_the_primary_on_each_sentinel_gives_no_second_holder() {
    let group = SentinelGroup::start(1).await.unwrap();
    let new = &group.servers[group.fail_over().await];
    let holder = guarded(&group.url(), 10 * SECOND);
    let guard = holder.lock("job").await.unwrap();
    for sentinel in &group.sentinels {
        sentinel.command("SENTINEL REMOVE locks").await.unwrap();
        let rival = guarded(&group.url(), 10 * SECOND);
        rival.try_lock("job").await.unwrap_err();
        drop(holder.try_lock("other").await.unwrap());
        point(sentinel, new.addr()).await;
    }
    renewed(&guard).await;
    drop(holder.try_lock("other").await.unwrap());
    no_second_holder(&group.url(), &guard).await;
    guard.release().await.unwrap();
}
