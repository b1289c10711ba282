//! The token counters of a server, its floor, and the passing of time.

use std::time::{Duration, SystemTime};

use redlock::Redlock;
use testkit::RedisServer;

use crate::support::{SECOND, command};

pub(crate) const FLOOR: &str = "redlock:fence:floor";
pub(crate) const TIMER: &str = "redlock:fence:timer";

pub(crate) const MINUTE: Duration = Duration::from_mins(1);
pub(crate) const HOUR: Duration = Duration::from_hours(1);

/// Takes `time` off the life of every key on `server`, as if that time had passed.
pub(crate) async fn let_time_pass(server: &RedisServer, time: Duration) {
    const SCRIPT: &str = "for _, key in ipairs(redis.call('KEYS', '*')) do
        local left = redis.call('PTTL', key)
        if left >= 0 then redis.call('PEXPIRE', key, left - ARGV[1]) end
    end";
    let millis = time.as_millis().to_string();
    command(server, &["EVAL", SCRIPT, "0", &millis]).await;
}

/// Returns the microseconds since 1970.
pub(crate) fn time_of_day() -> u64 {
    let time = SystemTime::UNIX_EPOCH.elapsed().unwrap();
    time.as_micros().try_into().unwrap()
}

/// Checks that `token` is not ahead of the time of day by more than the floor's margin of a second.
#[track_caller]
pub(crate) fn assert_not_ahead(token: u64) {
    let time = time_of_day();
    assert!(token <= time + 1_000_000, "{token} at {time}");
}

/// Takes and releases a lock. Returns its token.
pub(crate) async fn token_of(redlock: &Redlock, name: &str) -> u64 {
    let guard = redlock.lock(name).await.unwrap();
    let token = guard.fence().get();
    guard.release().await.unwrap();
    token
}

/// Returns the number of counters on `server`.
pub(crate) async fn counters(server: &RedisServer) -> usize {
    server.keys("redlock:fence:*{*").await.len()
}

/// Returns the remaining time of the counter of the lock `key`.
pub(crate) async fn counter_life(server: &RedisServer, key: &str) -> Duration {
    let counter = format!("redlock:fence:{{{key}}}");
    let left = command(server, &["PTTL", &counter]).await.int().unwrap();
    Duration::from_millis(left.try_into().expect("there is a counter that expires"))
}

/// Checks that the counter of `key` has just got the life of a lock with `ttl`, and a minute.
pub(crate) async fn assert_short_counter_ttl(server: &RedisServer, key: &str, ttl: Duration) {
    let life = counter_life(server, key).await;
    let expected = ttl + 20 * SECOND..=ttl + MINUTE;
    assert!(expected.contains(&life), "{key}: {life:?}");
}

/// Checks that the counter of `key` has just got a life of 24 hours.
pub(crate) async fn assert_long_counter_ttl(server: &RedisServer, key: &str) {
    let life = counter_life(server, key).await;
    let expected = 23 * HOUR..=24 * HOUR;
    assert!(expected.contains(&life), "{key}: {life:?}");
}
