//! `preflight` names what could lose locks, and changes no lock.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use redlock::Redlock;
use testkit::{Delivery, PATIENCE, Proxy, RedisCluster, RedisServer, eventually};

use crate::support::full_node::fill;
use crate::support::{
    NODE_TIMEOUT, SECOND, builder_for, command, commands_run, connected, logs, millis, scripts_run,
    unguarded, warm_up,
};

#[tokio::test]
async fn preflight_warns_of_eviction_denied_info_and_an_even_node_count() {
    let servers = RedisServer::fleet(2).await.unwrap();
    command(
        &servers[0],
        &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"],
    )
    .await;
    command(
        &servers[1],
        &[
            "ACL", "SETUSER", "blind", "on", ">pw", "~*", "&*", "+@all", "-info",
        ],
    )
    .await;
    let blind = format!("redis://blind:pw@{}", servers[1].addr());
    let redlock = Redlock::builder()
        .nodes([servers[0].url(), blind])
        .node_timeout(NODE_TIMEOUT)
        .build()
        .unwrap();
    let asked = Instant::now();
    let preflight = redlock.preflight().await;
    let warnings = preflight.warnings.join("\n");
    assert!(warnings.contains("allkeys-lru"), "{warnings}");
    assert!(warnings.contains("INFO is not permitted"), "{warnings}");
    assert!(warnings.contains("use an odd number"), "{warnings}");
    let info = preflight.nodes[0].info.as_ref().unwrap().as_ref().unwrap();
    assert_eq!(info.run_id.as_ref().unwrap().len(), 40, "{info:?}");
    // The time of the response is the error of the measurement.
    let difference = millis(info.clock_ahead_ms.unwrap().unsigned_abs());
    assert!(difference < SECOND.max(asked.elapsed()), "{info:?}");
    assert!(
        warnings.contains("may have lost keys"),
        "without INFO, a missing marker may be a lost one: {warnings}"
    );
}

#[tokio::test]
async fn preflight_warns_of_a_dead_node_and_still_finds_a_quorum() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    warm_up(&redlock).await;
    servers[1].kill().await.unwrap();
    let preflight = redlock.preflight().await;
    assert!(preflight.nodes[1].info.is_err(), "{preflight}");
    assert!(preflight.has_quorum());
    assert!(
        preflight
            .warnings
            .iter()
            .any(|warning| warning.contains(&servers[1].url())),
        "{preflight}"
    );
}

#[tokio::test]
async fn preflight_leaves_no_key_except_the_max_ttl_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers).build().unwrap();
    assert!(redlock.preflight().await.has_quorum());
    assert!(redlock.close(PATIENCE).await);
    for server in &servers {
        assert_eq!(server.keys("*").await, ["redlock:max_ttl"]);
    }
}

#[tokio::test]
async fn preflight_and_the_log_do_not_blame_permissions_for_missing_cluster_info() {
    logs::keep();
    let cluster = RedisCluster::of_one_shard().await.unwrap();
    let redlock = unguarded().nodes([cluster.url()]).build().unwrap();
    let preflight = redlock.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    eventually(async || !logs::about(&cluster.url()).is_empty()).await;
    for said in [
        preflight.to_string(),
        logs::about(&cluster.url()).remove(0).1,
    ] {
        assert!(
            said.contains("the restart guard is off, so the shards are not checked"),
            "{said}"
        );
        assert!(!said.contains("permi"), "{said}");
    }
}

#[tokio::test]
async fn preflight_does_not_mistake_keys_that_vanish_during_its_trial_for_sharding() {
    let server = RedisServer::start().await.unwrap();
    let (address, has_flushed) = (server.addr(), Arc::new(AtomicBool::new(false)));
    let in_hook = Arc::clone(&has_flushed);
    let proxy = Proxy::with_hook(address, move |_, bytes| {
        let is_read = String::from_utf8_lossy(bytes).contains("inspect 1 ");
        if is_read && !in_hook.swap(true, Ordering::SeqCst) {
            let mut admin = TcpStream::connect(address).unwrap();
            admin.write_all(b"FLUSHALL\r\n").unwrap();
            admin.read_exact(&mut [0; 5]).unwrap();
        }
        Delivery::Whole
    });
    let proxy = proxy.await;
    let url = format!("redis://{}", proxy.addr());
    let preflight = unguarded().nodes([url]).build().unwrap().preflight().await;
    assert_eq!(preflight.warnings, [""; 0]);
    assert!(has_flushed.load(Ordering::SeqCst));
}

#[tokio::test]
async fn preflight_does_not_pass_a_node_that_leaves_the_check_for_sharding_unanswered() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Proxy::with_hook(server.addr(), |_, bytes| {
        if !String::from_utf8_lossy(bytes).contains("heal 64 ") {
            return Delivery::Whole;
        }
        bytes.clear();
        Delivery::ThenClose
    });
    let proxy = proxy.await;
    let url = format!("redis://{}", proxy.addr());
    let preflight = unguarded().nodes([url]).build().unwrap().preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
}

/// The proxy's shards are three databases of one server, so it accepts RESP3.
#[tokio::test]
async fn preflight_always_finds_a_sharding_proxy_to_which_the_client_sends_shared_calls() {
    let server = RedisServer::start().await.unwrap();
    let fails_next_read = Arc::new(AtomicBool::new(false));
    let in_hook = Arc::clone(&fails_next_read);
    let route_by_first_key = move |_, bytes: &mut Vec<u8>| {
        let text = String::from_utf8_lossy(bytes);
        let mut lines: Vec<_> = text.split("\r\n").map(str::to_owned).collect();
        for start in 0..lines.len().saturating_sub(8) {
            if lines[start + 2] == "EVALSHA" {
                let shard = lines[start + 8].bytes().map(usize::from).sum::<usize>() % 3;
                lines[start].insert_str(0, &format!("CLIENT REPLY SKIP\r\nSELECT {shard}\r\n"));
                if text.contains("inspect 1 ") && in_hook.swap(false, Ordering::SeqCst) {
                    // The server rejects a call with this as its number of keys.
                    lines[start + 6] = "?".to_owned();
                }
            }
        }
        *bytes = lines.join("\r\n").into_bytes();
        Delivery::Whole
    };
    let proxy = Proxy::with_hook(server.addr(), route_by_first_key).await;
    for has_failed_read in [false, true].repeat(10) {
        fails_next_read.store(has_failed_read, Ordering::SeqCst);
        let builder = unguarded().nodes([format!("redis://{}", proxy.addr())]);
        let preflight = builder.build().unwrap().preflight().await;
        assert!(preflight.has_sharding_proxy(), "{preflight}");
        assert!(!fails_next_read.load(Ordering::SeqCst));
    }
}

#[tokio::test]
async fn preflight_does_not_keep_probing_a_full_server_for_sharding() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = connected(&servers).await;
    fill(&servers[0]).await;
    let before = scripts_run(&servers[0]).await;
    let preflight = redlock.preflight().await;
    assert!(!preflight.has_quorum(), "{preflight}");
    let calls = scripts_run(&servers[0]).await - before;
    assert!(calls < 12, "{calls} calls");
}

/// The hash tag puts all keys into one slot, so the cluster would accept the probe's 64 keys.
#[tokio::test]
async fn preflight_does_not_probe_a_whole_cluster_for_sharding() {
    let cluster = RedisCluster::of_one_shard().await.unwrap();
    let builder = unguarded().nodes([cluster.url()]).key_prefix("{app}:");
    let preflight = builder.build().unwrap().preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    let keys_set = commands_run(&cluster.shards()[0], "set").await;
    assert!((1..64).contains(&keys_set), "{keys_set} keys");
}
