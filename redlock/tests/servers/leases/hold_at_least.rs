//! Locks with a minimum time: they stay after their release, so that a short job runs only once.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use redlock::{LockError, TtlProblem};
use testkit::{PATIENCE, RedisServer, Reply, eventually};

use crate::support::{SECOND, builder_for, command, connected, lock_keys, long_lived, millis};

const WEEK: Duration = Duration::from_hours(7 * 24);

#[tokio::test]
async fn a_release_frees_the_lock_at_once_when_hold_at_least_has_passed() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock
        .lock("report")
        .hold_at_least(millis(100))
        .await
        .unwrap();
    tokio::time::sleep(millis(110)).await;
    guard.release().await.unwrap();
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

#[tokio::test]
async fn hold_at_least_is_limited_to_a_week_and_for_readers_to_max_ttl() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    let above_max = TtlProblem::AboveMax {
        max_ttl: 10 * SECOND,
    };
    for (request, time, expected) in [
        (redlock.try_lock("a"), WEEK + SECOND, TtlProblem::AboveWeek),
        (redlock.try_lock("a"), Duration::MAX, TtlProblem::AboveWeek),
        (redlock.try_lock_shared("a"), 11 * SECOND, above_max),
        (redlock.try_lock_shared("a"), Duration::MAX, above_max),
    ] {
        let refused = request.hold_at_least(time).await.unwrap_err();
        let LockError::InvalidTtl { ttl, problem, .. } = refused else {
            panic!("{refused:?}")
        };
        assert_eq!((ttl, problem), (time, expected));
    }
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

/// Whether `server` keeps the key for almost a week.
async fn keeps_for_a_week(server: &RedisServer, key: &str) -> bool {
    let Reply::Int(left) = command(server, &["TTL", key]).await else {
        panic!("TTL returns a number")
    };
    u64::try_from(left).is_ok_and(|left| (WEEK.as_secs() - 600..=WEEK.as_secs()).contains(&left))
}

#[tokio::test]
async fn hold_at_least_extends_key_expiry_but_not_lease_validity_or_max_ttl() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    for request in [
        redlock.try_lock("a"),
        redlock.lock(["b", "c"]),
        redlock.lock_any(["d", "e"]),
    ] {
        let guard = request.renew(false).hold_at_least(WEEK).await.unwrap();
        assert!(guard.validity() < 10 * SECOND, "{guard:?}");
        let names = guard.resource().names().to_vec();
        let is_kept = async || {
            let mut nodes = 0;
            for server in &servers {
                let keys = names.iter().map(|name| keeps_for_a_week(server, name));
                nodes += usize::from(!join_all(keys).await.contains(&false));
            }
            nodes >= 2
        };
        assert!(is_kept().await, "before the work begins");
        guard.extend(9 * SECOND).await.unwrap();
        assert!(guard.validity() < 10 * SECOND, "{guard:?}");
        guard.release().await.unwrap();
        assert!(is_kept().await, "after the release");
    }
    let told = command(&servers[0], &["GET", "redlock:max_ttl"]).await;
    assert_eq!(told, Reply::from("10000"));
}

#[tokio::test]
async fn renewal_restores_a_lost_key_for_the_whole_hold_at_least_time() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("report").hold_at_least(WEEK).await.unwrap();
    eventually(|| keeps_for_a_week(&servers[2], "report")).await;
    command(&servers[2], &["DEL", "report"]).await;
    guard.extend(10 * SECOND).await.unwrap();
    eventually(|| keeps_for_a_week(&servers[2], "report")).await;
}

#[tokio::test]
async fn a_released_reader_blocks_writers_until_hold_at_least_is_over() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    let start = Instant::now();
    redlock
        .lock_shared("catalog")
        .hold_at_least(millis(300))
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    redlock
        .lock("catalog")
        .wait(8 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert!(start.elapsed() >= millis(300));
}
