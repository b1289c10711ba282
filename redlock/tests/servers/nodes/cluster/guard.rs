//! What the restart guard of a shard holds up, and what it must leave working.

use std::assert_matches;

use futures_util::future::join_all;
use redlock::{Builder, Cause, LockError, Redlock};
use testkit::{PATIENCE, Proxy, RedisCluster, RedisServer, Reply, Restart, eventually};
use tokio::time::{Instant, sleep};

use super::NAMES;
use super::addresses::url_at;
use crate::support::accidents::set_policy;
use crate::support::full_node::fill;
use crate::support::topologies::{fail_over_shard, move_slots_of, slot_of, until_replicated};
use crate::support::users::{rules_of_the_guide, user};
use crate::support::{NODE_TIMEOUT, SECOND, command, commands_run, millis, renewed};

/// Returns a builder whose restart guard lasts about six seconds, the least for a shard.
fn builder(url: &str) -> Builder {
    let builder = Redlock::builder()
        .nodes([url])
        .ttl(5 * SECOND)
        .max_ttl(5 * SECOND);
    builder.node_timeout(NODE_TIMEOUT).wait(PATIENCE)
}

fn client(url: &str) -> Redlock {
    builder(url).build().unwrap()
}

/// Returns a client, once every shard votes.
async fn ready_client(url: &str) -> Redlock {
    let redlock = client(url);
    assert!(redlock.ready(PATIENCE).await);
    redlock
}

/// Waits until the uptime of `server` is longer than the restart guard of [`builder`].
async fn until_aged(server: &RedisServer) {
    eventually(async || {
        let info = command(server, &["INFO", "server"]).await;
        let mut lines = info.text().unwrap().lines();
        let uptime = lines.find_map(|line| line.strip_prefix("uptime_in_seconds:"));
        uptime.unwrap().parse::<u32>().unwrap() >= 8
    })
    .await;
}

async fn locks_at_once(redlock: &Redlock, names: &[&str]) {
    for name in names {
        redlock
            .try_lock(*name)
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
    }
}

async fn assert_guarded(redlock: &Redlock, name: &str, words: &str) {
    let error = redlock.try_lock(name).await.unwrap_err();
    assert_matches!(&error, LockError::Unavailable { nodes, .. } if matches!(nodes[0].cause, Cause::Quarantined { .. }), "{error}");
    assert!(
        error.retry_after().is_some() && error.to_string().contains(words),
        "{error}"
    );
}

/// Gives all shards a user with the rules of the guide and these `changes`, and returns its URL.
async fn url_with_rules(cluster: &RedisCluster, changes: &str) -> String {
    let mut rules = rules_of_the_guide();
    rules.extend(changes.split(' ').map(str::to_owned));
    for shard in cluster.shards() {
        user(shard, &rules).await;
    }
    cluster.url().replace("//", "//locks:secret@")
}

#[tokio::test]
async fn an_old_and_unused_cluster_grants_its_first_locks_at_once_even_after_preflight() {
    let cases =
        [(3, false), (3, true), (1, false), (1, true)].map(async |(shards, looks_first)| {
            let cluster = match shards {
                1 => RedisCluster::of_one_shard().await.unwrap(),
                _ => RedisCluster::start().await.unwrap(),
            };
            let url = if shards == 1 {
                cluster.urls().remove(0)
            } else {
                cluster.url()
            };
            join_all(cluster.shards().iter().map(until_aged)).await;
            if looks_first {
                let observer = builder(&url).observer().build().unwrap();
                assert_eq!(observer.inspect("b").await.holder(), None);
                let preflight = observer.preflight().await;
                assert!(
                    preflight.has_quorum() && preflight.warnings.is_empty(),
                    "{preflight}"
                );
            }
            locks_at_once(&client(&url), &NAMES).await;
            for shard in cluster.shards() {
                assert_eq!(shard.keys("redlock:marker:{*}").await.len(), 8);
            }
        });
    join_all(cases).await;
}

#[tokio::test]
async fn a_user_without_some_permissions_locks_and_preflight_names_the_risk() {
    let cases = [
        ("+cluster|slots +cluster|nodes", None),
        ("+cluster|slots", Some("allow +cluster|nodes")),
        (
            "+cluster|slots +cluster|nodes -info",
            Some("INFO is not permitted"),
        ),
    ];
    let cases = cases.map(async |(changes, warning)| {
        let cluster = RedisCluster::start().await.unwrap();
        let redlock = ready_client(&url_with_rules(&cluster, changes).await).await;
        locks_at_once(&redlock, &NAMES).await;
        let warnings = redlock.preflight().await.warnings;
        assert_eq!(warnings.len(), warning.iter().len(), "{warnings:?}");
        assert!(
            warnings.concat().contains(warning.unwrap_or_default()),
            "{warnings:?}"
        );

        // A user who may read the facts settles on the same marker.
        let other = ready_client(&cluster.url()).await;
        for redlock in [&redlock, &other, &redlock, &other] {
            assert!(redlock.preflight().await.has_quorum());
            locks_at_once(redlock, &NAMES).await;
        }
        command(&cluster.shards()[0], &["FLUSHALL"]).await;
        assert_guarded(&redlock, "b", "may have lost keys").await;
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_shard_that_keeps_losing_keys_or_is_dead_holds_up_only_its_own_new_locks() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = ready_client(&cluster.url()).await;
    let [lossy, dead, _] = cluster.shards() else {
        unreachable!()
    };
    let held = redlock.lock("{b}:held").await.unwrap();
    let read = redlock.lock_shared("{b}:read").await.unwrap();
    set_policy(lossy, "volatile-ttl").await;
    for marker in lossy.keys("redlock:marker:{*}").await {
        command(lossy, &["DEL", &marker]).await;
    }
    let rival = client(&cluster.url());
    assert_guarded(&rival, "b", "may have lost keys").await;
    assert!(rival.try_lock("{b}:held").await.unwrap_err().is_contended());
    assert!(
        !rival
            .try_lock_shared("{b}:read")
            .await
            .unwrap_err()
            .is_contended()
    );
    let preflight = rival.preflight().await.to_string();
    for words in [
        &format!("shard {}", lossy.addr()),
        "volatile-ttl can drop locks",
    ] {
        assert!(preflight.contains(words), "{preflight}");
    }
    assert_matches!(rival.node_status()[0].1, Some(Cause::Quarantined { .. }));
    for guard in [held, read] {
        renewed(&guard).await;
        guard.release().await.unwrap();
    }

    dead.kill().await.unwrap();
    let end = Instant::now() + 7 * SECOND;
    while Instant::now() < end {
        command(lossy, &["FLUSHALL"]).await;
        for redlock in [&redlock, &client(&cluster.url())] {
            assert_guarded(redlock, "b", "may have lost keys").await;
            locks_at_once(redlock, &["a"]).await;
        }
        sleep(millis(200)).await;
    }
    assert!(redlock.ready(PATIENCE).await);
    drop(redlock.lock("b").await.unwrap());
}

#[tokio::test]
async fn after_a_flush_a_holders_longer_guard_prolongs_a_rivals() {
    let cluster = RedisCluster::start().await.unwrap();
    let holder = builder(&cluster.url())
        .ttl(12 * SECOND)
        .max_ttl(12 * SECOND)
        .build()
        .unwrap();
    let held = holder.lock("b").renew(false).await.unwrap();
    command(&cluster.shards()[0], &["FLUSHALL"]).await;
    let rival = builder(&cluster.url()).ttl(SECOND).max_ttl(SECOND);
    let _second = rival.build().unwrap().lock("b").await.unwrap();
    assert!(!held.is_valid());
}

#[tokio::test]
async fn after_a_failover_a_rival_waits_for_the_longer_lease_of_a_holder_that_is_gone() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let primary = &cluster.shards()[0];
    let holder = builder(&cluster.url())
        .ttl(12 * SECOND)
        .max_ttl(12 * SECOND)
        .build()
        .unwrap();
    assert!(holder.ready(PATIENCE).await);
    until_replicated(primary, &replica).await;
    drop(holder);
    fail_over_shard(&cluster, &replica).await;
    let error = client(&url_at(&[replica.addr()]))
        .try_lock("b")
        .await
        .unwrap_err();
    assert!(error.retry_after() > Some(8 * SECOND), "{error}");
    assert!(error.to_string().contains("a longer max_ttl"), "{error}");
}

#[tokio::test]
async fn an_observers_longer_guard_prolongs_no_other_clients() {
    let cluster = RedisCluster::start().await.unwrap();
    let redlock = ready_client(&cluster.url()).await;
    command(&cluster.shards()[0], &["FLUSHALL"]).await;
    let observer = builder(&cluster.url()).max_ttl(3600 * SECOND).observer();
    assert!(!observer.build().unwrap().preflight().await.has_quorum());
    drop(redlock.lock("b").await.unwrap());
}

#[tokio::test]
async fn leases_continue_next_to_a_silent_replica_and_through_a_planned_failover() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let primary = &cluster.shards()[0];
    let redlock = ready_client(&cluster.url()).await;
    let held = redlock.lock("{b}:held").await.unwrap();

    replica.pause().await.unwrap();
    // A ping is outstanding within half of `cluster-node-timeout`, and counts 2 s later.
    let end = Instant::now() + 11 * SECOND;
    while Instant::now() < end {
        locks_at_once(&redlock, &["b"]).await;
        sleep(millis(100)).await;
    }
    replica.resume().await.unwrap();
    until_replicated(primary, &replica).await;

    fail_over_shard(&cluster, &replica).await;
    renewed(&held).await;
    eventually(async || redlock.node_status()[0].1.is_some()).await;
    assert_guarded(&redlock, "b", "may have lost keys").await;
    drop(redlock.lock("b").await.unwrap());
    held.release().await.unwrap();
}

/// Moves the slots of `keys` in one step each. Returns false if the servers cannot do that.
async fn move_atomically(source: &RedisServer, target: &RedisServer, keys: &[String]) -> bool {
    let id = command(target, &["CLUSTER", "MYID"]).await;
    for key in keys {
        let slot = slot_of(source, key).await.to_string();
        let valkey = [
            "CLUSTER",
            "MIGRATESLOTS",
            "SLOTSRANGE",
            &slot,
            &slot,
            "NODE",
            id.text().unwrap(),
        ];
        let redis = ["CLUSTER", "MIGRATION", "IMPORT", &slot, &slot];
        let is_error = |reply| matches!(reply, Reply::Error(_));
        if is_error(source.command(&valkey).await.unwrap())
            && is_error(target.command(&redis).await.unwrap())
        {
            return false;
        }
        let is_owner =
            async |server: &RedisServer| !is_error(server.command(&["EXISTS", key]).await.unwrap());
        eventually(async || is_owner(target).await && !is_owner(source).await).await;
    }
    true
}

#[tokio::test]
async fn moving_slots_pauses_no_shard_even_with_the_markers_slots_or_to_a_new_shard() {
    let cases = [false, true].map(async |prefers_atomic| {
        let mut cluster = RedisCluster::start().await.unwrap();
        let new = cluster.add_shard().await.unwrap();
        let redlock = ready_client(&cluster.url()).await;
        let held = redlock.lock("{b}:held").await.unwrap();
        until_aged(&cluster.shards()[new]).await;
        let markers = cluster.shards()[0].keys("redlock:marker:{*}").await;
        let (to_old, to_new) = (
            markers[..3].to_vec(),
            [&markers[3..6], &["b".to_owned()]].concat(),
        );
        for (keys, target) in [(to_old, 1), (to_new, new)] {
            let [source, shard] = [0, target].map(|number| &cluster.shards()[number]);
            if !(prefers_atomic && move_atomically(source, shard, &keys).await) {
                move_slots_of(&cluster, &keys, 0, target).await;
            }
            // `{3}` to `{f}` are on the first shard, in slots that have and have not moved.
            let names = ["{3}", "{f}", "a", "b", "c"];
            for redlock in [&client(&cluster.url()), &redlock] {
                locks_at_once(redlock, &names).await;
            }
        }
        renewed(&held).await;
        let preflight = redlock.preflight().await;
        assert!(preflight.has_quorum(), "{preflight}");
    });
    join_all(cases).await;
}

#[tokio::test]
async fn a_full_shard_serves_held_leases_and_grants_locks_as_soon_as_it_has_room() {
    let cluster = RedisCluster::start().await.unwrap();
    let [full, unused, _] = cluster.shards() else {
        unreachable!()
    };
    fill(unused).await;
    let redlock = ready_client(&cluster.url()).await;
    let held = redlock.lock("{b}:held").await.unwrap();
    fill(full).await;
    for _ in 0..3 {
        renewed(&held).await;
    }
    held.release().await.unwrap();
    for (shard, name) in [(full, "b"), (unused, "c")] {
        let error = redlock.try_lock(name).await.unwrap_err();
        assert!(error.to_string().contains("OOM"), "{error}");
        command(shard, &["CONFIG", "SET", "maxmemory", "0"]).await;
        locks_at_once(&redlock, &[name]).await;
    }
}

/// Keys for a user whose scripts cannot use the marker, as on a service that confines them to the
/// slot of their declared keys.
const WITHOUT_MARKER: &str =
    "+cluster|slots resetkeys ~? ~redlock-* ~redlock:max_ttl ~redlock:fence:*";

#[tokio::test]
async fn a_cluster_that_rejects_the_markers_keys_fails_with_the_way_out_which_guards_restarts() {
    let cluster = RedisCluster::start().await.unwrap();
    let url = url_with_rules(&cluster, WITHOUT_MARKER).await;
    let redlock = client(&url);
    let error = redlock.lock("b").wait(None).await.unwrap_err();
    let preflight = redlock.preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
    for said in [error.to_string(), preflight.to_string()] {
        assert!(
            said.contains("ignore_lost_keys") && said.contains("~redlock:*"),
            "{said}"
        );
    }

    let ignoring = |url: &str| builder(url).ignore_lost_keys(true).build().unwrap();
    let redlock = ignoring(&url);
    assert!(redlock.ready(PATIENCE).await);
    let shard = &cluster.shards()[0];
    command(shard, &["FLUSHALL"]).await;
    locks_at_once(&redlock, &NAMES).await;
    // The restart forgets the user.
    let redlock = ignoring(&cluster.url());
    shard.restart(Restart::Empty).await.unwrap();
    eventually(async || shard.command(&["GET", "b"]).await.unwrap() == Reply::Nil).await;
    assert_guarded(&redlock, "b", "started recently").await;
    drop(redlock.lock("b").await.unwrap());
    for shard in cluster.shards() {
        assert_eq!(shard.keys("*marker*").await, [""; 0]);
    }
}

#[tokio::test]
async fn a_single_shard_that_rejects_the_markers_keys_locks_with_a_warning() {
    let server = RedisCluster::single_shard().await.unwrap();
    let mut rules = rules_of_the_guide();
    rules.extend(WITHOUT_MARKER.split(' ').map(str::to_owned));
    let redlock = ready_client(&user(&server, &rules).await).await;
    locks_at_once(&redlock, &NAMES).await;
    let preflight = redlock.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    assert!(
        preflight
            .warnings
            .concat()
            .contains("cannot reach its marker"),
        "{preflight}"
    );
}

#[tokio::test]
async fn a_single_shard_is_guarded_for_a_user_without_info() {
    let server = RedisCluster::single_shard().await.unwrap();
    let url = user(&server, &["~*", "&*", "+@all", "-info"]).await;
    locks_at_once(&ready_client(&url).await, &NAMES).await;
    command(&server, &["FLUSHALL"]).await;
    assert_guarded(&client(&url), "b", "may have lost keys").await;
}

#[tokio::test]
async fn a_young_copy_of_the_marker_gets_the_age_of_the_oldest() {
    let server = RedisCluster::single_shard().await.unwrap();
    let url = url_at(&[server.addr()]);
    let redlock = ready_client(&url).await;
    let young = "redlock:marker:{0}";
    command(&server, &["PEXPIRE", young, "94608000000"]).await;
    locks_at_once(&redlock, &["b"]).await;
    for other in server
        .keys("redlock:marker:{*}")
        .await
        .iter()
        .filter(|key| *key != young)
    {
        command(&server, &["DEL", other]).await;
    }
    locks_at_once(&client(&url), &["b"]).await;
}

#[tokio::test]
async fn a_cluster_whose_shards_all_fail_their_check_is_not_ready() {
    let cluster = RedisCluster::start().await.unwrap();
    let url = url_with_rules(&cluster, "+cluster|slots -evalsha").await;
    let redlock = client(&url);
    eventually(async || !redlock.ready(SECOND).await && !redlock.node_failures().is_empty()).await;
    let failure = &redlock.node_failures()[0];
    assert!(failure.detail.contains("evalsha"), "{failure}");
}

#[tokio::test]
async fn a_client_that_moves_to_another_cluster_waits_although_that_ones_marker_is_old() {
    let (old, new) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
    let (old, new) = (old.unwrap(), new.unwrap());
    let name = Proxy::start(old.addr()).await;
    let (url, new_url) = (url_at(&[name.addr()]), url_at(&[new.addr()]));
    let (redlock, _) = tokio::join!(ready_client(&url), ready_client(&new_url));
    name.lead_to(new.addr());
    let moved_at = Instant::now();
    old.kill().await.unwrap();
    drop(redlock.lock("b").await.unwrap());
    assert!(moved_at.elapsed() >= 6 * SECOND);
}

#[tokio::test]
async fn an_idle_client_leaves_a_frozen_primary_whose_replica_has_taken_over() {
    let mut cluster = RedisCluster::start().await.unwrap();
    let replica = cluster.add_replica(0).await.unwrap();
    let _idle = ready_client(&cluster.url()).await;
    let frozen = &cluster.shards()[0];
    frozen.pause().await.unwrap();
    command(&replica, &["CLUSTER", "FAILOVER", "TAKEOVER"]).await;
    eventually(async || commands_run(&replica, "eval").await > 0).await;
}
