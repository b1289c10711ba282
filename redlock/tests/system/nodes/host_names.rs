//! A host name whose addresses change while a client is connected. Each test runs in a second
//! process, which takes its names from a file.
#![cfg(target_os = "linux")]

use std::time::{Duration, SystemTime};

use testkit::{PATIENCE, Proxy, RedisServer, eventually, host_file};
use tokio::time::{Instant, sleep, timeout};

use crate::support::accidents::client;
use crate::support::topologies::until_replication_shows;
use crate::support::{SECOND, command, millis, own_process};

const NAME: &str = "locks";

/// Runs `test` in a second process, and returns true. In that process, returns false.
async fn has_run_with_host_file(test: &str) -> bool {
    if host_file::path().is_some() {
        return false;
    }
    let folder = tempfile::tempdir().unwrap();
    let test = own_process(module_path!(), test);
    let mut command = host_file::command(&folder.path().join("hosts"), test.get_program()).unwrap();
    let output = command.args(test.get_args()).output().await.unwrap();
    let said = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&said)
    );
    true
}

fn point_name_at(address: &str) {
    let path = host_file::path().unwrap();
    let draft = path.with_extension("new");
    std::fs::write(&draft, format!("{address} {NAME}\n")).unwrap();
    // The file is read again only if its time differs in the seconds.
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(rand::random::<u32>().into());
    std::fs::File::open(&draft)
        .unwrap()
        .set_modified(time)
        .unwrap();
    std::fs::rename(draft, path).unwrap();
}

async fn connections_received(server: &RedisServer) -> u64 {
    let stats = command(server, &["INFO", "stats"]).await;
    let mut lines = stats.text().unwrap().lines();
    let count = lines.find_map(|line| line.strip_prefix("total_connections_received:"));
    count.unwrap().parse().unwrap()
}

#[tokio::test]
async fn a_holder_follows_its_host_name_to_a_promoted_replica_while_the_old_primary_runs() {
    let test = "a_holder_follows_its_host_name_to_a_promoted_replica_while_the_old_primary_runs";
    if has_run_with_host_file(test).await {
        return;
    }
    let old = RedisServer::builder()
        .arg("--repl-diskless-sync-delay")
        .arg("0");
    let old = old.start().await.unwrap();
    let new = RedisServer::start().await.unwrap();
    let port = old.port().to_string();
    let _same_port = Proxy::at(([127, 0, 0, 2], old.port()).into(), new.addr()).await;
    command(&new, &["REPLICAOF", "127.0.0.1", &port]).await;
    until_replication_shows(&new, "master_link_status:up").await;
    point_name_at("127.0.0.1");
    let url = format!("redis://{NAME}:{port}");
    let holder = client(&url);
    let lost = holder.lock("lost").await.unwrap();
    let kept = holder.lock("kept").await.unwrap();

    eventually(async || new.keys("kept").await == ["kept"]).await;
    command(&new, &["REPLICAOF", "NO", "ONE"]).await;
    command(&new, &["DEL", "lost"]).await;
    point_name_at("127.0.0.2");
    let rival = client(&url);
    let _second = timeout(PATIENCE, rival.lock("lost"))
        .await
        .unwrap()
        .unwrap();
    assert!(!lost.is_valid(), "the holder has stayed on the old primary");
    assert!(kept.is_valid());
    assert!(rival.try_lock("kept").await.unwrap_err().is_contended());
}

#[tokio::test]
async fn a_stable_or_rotating_host_name_causes_no_connection_in_a_minute_of_locking() {
    let test = "a_stable_or_rotating_host_name_causes_no_connection_in_a_minute_of_locking";
    if has_run_with_host_file(test).await {
        return;
    }
    let server = RedisServer::builder()
        .arg("--bind")
        .arg("127.0.0.1")
        .arg("127.0.0.2");
    let server = server.start().await.unwrap();
    point_name_at("127.0.0.1");
    let redlock = client(&format!("redis://{NAME}:{}", server.port()));
    let held = redlock.lock("held").await.unwrap();
    let connections_while_locking = async |seconds: u32| {
        let before = connections_received(&server).await;
        let end = Instant::now() + seconds * SECOND;
        while Instant::now() < end {
            redlock
                .try_lock("job")
                .await
                .unwrap()
                .release()
                .await
                .unwrap();
            sleep(millis(100)).await;
        }
        // The second query has a connection too.
        connections_received(&server).await - before - 1
    };
    assert_eq!(connections_while_locking(60).await, 0);
    // One connection shows that the second address leads to the same server.
    for (address, expected) in [("127.0.0.2", 1), ("127.0.0.1", 0), ("127.0.0.2", 0)] {
        point_name_at(address);
        assert_eq!(connections_while_locking(8).await, expected, "{address}");
    }
    assert!(held.is_valid());
}
