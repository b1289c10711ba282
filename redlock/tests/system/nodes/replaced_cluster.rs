//! A client notices a replaced cluster although none of its connections breaks. That takes a
//! minute.

use redlock::Redlock;
use testkit::{Proxy, RedisCluster, eventually, eventually_within};

use crate::support::{SECOND, command, unguarded, warm_up};

async fn client(url: String) -> Redlock {
    let redlock = unguarded().nodes([url]).build().unwrap();
    warm_up(&redlock).await;
    redlock
}

/// If the old cluster `announces_name`, only the open connections still lead to it afterwards.
async fn assert_warns_and_stays(announces_name: bool) {
    let (old, new) = tokio::join!(RedisCluster::single_shard(), RedisCluster::single_shard());
    let (old, new) = (old.unwrap(), new.unwrap());
    let name = Proxy::start(old.addr()).await;
    if announces_name {
        let port = name.addr().port().to_string();
        command(&old, &["CONFIG", "SET", "cluster-announce-port", &port]).await;
        let slots = async || format!("{:?}", command(&old, &["CLUSTER", "SLOTS"]).await);
        eventually(async || slots().await.contains(&format!("Int({port})"))).await;
    }
    let redlock = client(format!("redis+cluster://{}", name.addr())).await;

    name.lead_to(new.addr());
    let warns = async || {
        redlock
            .exclusion_warnings()
            .concat()
            .contains("stays with its old one")
    };
    eventually_within(120 * SECOND, warns).await;
    let _guard = redlock.lock("job").await.unwrap();
    assert_eq!(old.keys("job").await, ["job"]);
    assert_eq!(new.keys("*").await, [""; 0]);
}

#[tokio::test]
async fn a_client_whose_connections_never_break_warns_of_a_new_cluster_within_two_minutes() {
    let kept = RedisCluster::start().await.unwrap();
    // This client connects first, so it is also the first to check a host.
    let unaffected = client(kept.url()).await;
    tokio::join!(assert_warns_and_stays(false), assert_warns_and_stays(true));
    assert_eq!(unaffected.exclusion_warnings(), [""; 0]);
}
