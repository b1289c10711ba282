//! A node by a `redis+sentinel://` URL.

mod majority;
mod real_failovers;
mod without_majority;

use std::assert_matches;

use redlock::LockError;
use testkit::{Mode, Port, Proxy, RedisServer, Sentinel};

use crate::support::sentinels::{three_sentinels_of, url_of};
use crate::support::topologies::{fail_over, primary_and_replica};
use crate::support::{SECOND, unguarded};

#[tokio::test]
async fn locks_go_to_the_new_primary_after_a_sentinel_failover() {
    let [primary, replica] = primary_and_replica().await;
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let builder = unguarded().nodes([sentinel.service_url()]);
    let redlock = builder.wait(60 * SECOND).build().unwrap();
    let first = redlock.lock("before").await.unwrap();
    assert_eq!(primary.keys("before").await, ["before"]);
    first.release().await.unwrap();

    fail_over(&sentinel, &replica).await;
    primary.kill().await.unwrap();
    let _second = redlock.lock("after").await.unwrap();
    assert_eq!(replica.keys("after").await, ["after"]);
}

/// The only good Sentinel is the last and the slowest to respond.
#[tokio::test]
async fn one_good_sentinel_finds_the_primary_among_dead_hung_and_stale_ones() {
    let [primary, replica] = primary_and_replica().await;
    let dead = Port::draw().unwrap();
    let ignorant = Sentinel::start("").await.unwrap();
    let stale = Sentinel::of(&replica).await.unwrap();
    let good = Sentinel::of(&primary).await.unwrap();
    let (hung, slow) = tokio::join!(Proxy::start(good.addr()), Proxy::start(good.addr()));
    hung.set(Mode::BlackHole);
    slow.set(Mode::Delay(SECOND / 20));
    let hosts = [
        dead.addr(),
        hung.addr(),
        ignorant.addr(),
        stale.addr(),
        slow.addr(),
    ];
    let url = format!(
        "redis+sentinel://{}/locks/3",
        hosts.map(|it| it.to_string()).join(",")
    );
    let redlock = unguarded().nodes([url]).build().unwrap();
    let _guard = redlock.lock("job").await.unwrap();
    let keyspace = primary.command(&["INFO", "keyspace"]).await.unwrap();
    assert!(keyspace.text().unwrap().contains("db3:"), "{keyspace:?}");
}

/// The dead Sentinel may know the service, and a dead primary may be replaced.
#[tokio::test]
async fn a_sentinel_error_is_permanent_only_if_no_recovering_server_could_fix_it() {
    let primary = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let dead = Port::draw().unwrap();
    primary.kill().await.unwrap();
    let both = format!("{},{}", sentinel.addr(), dead.addr());
    for (place, words, expected) in [
        (
            format!("{}/other", sentinel.addr()),
            "`other` is unknown",
            true,
        ),
        (format!("{both}/other"), "`other` is unknown", false),
        (
            format!("{both}/locks"),
            &*format!("primary {}", primary.url()),
            false,
        ),
    ] {
        let builder = unguarded().nodes([format!("redis+sentinel://{place}")]);
        let error = builder.build().unwrap().try_lock("job").await.unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
        assert_matches!(error, LockError::Unavailable { is_lasting, .. } if is_lasting == expected);
    }
}

#[tokio::test]
async fn a_hung_sentinel_does_not_hide_a_wrong_password_or_service() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    for sentinel in &sentinels {
        let adding = sentinel.command("ACL SETUSER default >right");
        adding.await.unwrap();
    }
    sentinels[0].pause().await.unwrap();
    let url = url_of(&sentinels);
    for (url, words) in [
        (format!("{url}?sentinel_password=wrong"), "not authorized"),
        (
            format!("{url}-2?sentinel_password=right"),
            "`locks-2` is unknown",
        ),
    ] {
        let builder = unguarded().nodes([url]).wait(60 * SECOND);
        let error = builder.build().unwrap().lock("job").await.unwrap_err();
        assert!(error.to_string().contains(words), "{error}");
        assert_matches!(
            error,
            LockError::Unavailable {
                is_lasting: true,
                ..
            }
        );
    }
}

#[tokio::test]
async fn a_timeout_says_whether_the_primary_or_the_sentinels_hang() {
    let primary = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let error = async || {
        let redlock = unguarded()
            .node_timeout(2 * SECOND)
            .nodes([sentinel.service_url()])
            .build()
            .unwrap();
        redlock.try_lock("job").await.unwrap_err().to_string()
    };
    primary.pause().await.unwrap();
    let text = error().await;
    assert!(
        text.contains(&format!("the primary {} is slow", primary.addr())),
        "{text}"
    );
    sentinel.pause().await.unwrap();
    let text = error().await;
    assert!(text.contains("the Sentinels are slow"), "{text}");
}
