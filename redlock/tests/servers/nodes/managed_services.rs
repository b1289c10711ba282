//! Services that differ from a plain Redis server: clusters of one shard, and services that leave out fields or
//! commands.

use redlock::{Cause, LockError, Redlock, RestartGuard};
use testkit::{RedisCluster, RedisServer, Restart};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tracing::Level;

use crate::support::{SECOND, command, logs, over, status, warm_up};

/// Three clusters of one shard each, as managed services offer them.
async fn clusters_of_one_shard() -> Vec<RedisServer> {
    let starting = (0..3).map(|_| RedisCluster::single_shard());
    futures_util::future::try_join_all(starting).await.unwrap()
}

#[tokio::test]
async fn a_cluster_of_one_shard_works_as_a_plain_server() {
    let servers = clusters_of_one_shard().await;
    let redlock = over(&servers).build().unwrap();
    warm_up(&redlock).await;
    for order in 0..100 {
        // The guard is dropped, so its release travels with the next acquire.
        drop(redlock.try_lock(format!("order:{order}")).await.unwrap());
    }
    let all = futures_util::future::join_all(
        (0..200).map(|order| redlock.lock(format!("order:{order}")).into_future()),
    );
    let guards: Vec<_> = all.await.into_iter().map(Result::unwrap).collect();
    futures_util::future::join_all(guards.iter().map(|guard| guard.extend(9 * SECOND)))
        .await
        .into_iter()
        .for_each(Result::unwrap);
    drop(guards);
    redlock
        .lock(["user:{7}:a", "user:{7}:b"])
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    assert!(redlock.preflight().await.has_quorum());

    let error = redlock.lock(["a", "b"]).await.unwrap_err();
    assert!(matches!(error, LockError::Unavailable { .. }), "{error:?}");
    assert!(
        error.to_string().contains("need a common hash tag"),
        "{error}"
    );
    assert!(redlock.close(5 * SECOND).await);
}

#[tokio::test]
async fn a_service_that_refuses_info_client_and_hello_can_be_locked_with_one_warning() {
    logs::keep();
    // No ACL can forbid HELLO.
    let builder = RedisServer::builder().arg("--rename-command");
    let server = builder.arg("HELLO").arg("HI").start().await.unwrap();
    for refused in ["-info", "-client"] {
        command(&server, &["ACL", "SETUSER", "default", refused]).await;
    }
    let redlock = over(std::slice::from_ref(&server))
        .restart_guard(RestartGuard::MaxTtl)
        .build()
        .unwrap();
    for order in 0..10 {
        redlock
            .lock(format!("order:{order}"))
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
        command(&server, &["SCRIPT", "FLUSH"]).await;
    }
    let lines = logs::about(&server.url());
    assert!(
        lines.len() == 1
            && lines[0].0 == Level::WARN
            && lines[0].1.contains("cannot be recognised"),
        "{lines:?}"
    );
}

/// A proxy to `server` that renames some fields of `INFO`.
async fn without_fields(server: &RedisServer, fields: &'static [&'static str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, upstream) = (listener.local_addr().unwrap(), server.addr());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let Ok(server) = TcpStream::connect(upstream).await else {
                continue;
            };
            let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
                (client.into_split(), server.into_split());
            tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_server).await });
            tokio::spawn(async move {
                let mut buffer = vec![0; 64 * 1024];
                while let Ok(count @ 1..) = from_server.read(&mut buffer).await {
                    let mut bytes = buffer[..count].to_vec();
                    for field in fields {
                        let places: Vec<_> = bytes
                            .windows(field.len())
                            .enumerate()
                            .filter(|(_, at)| *at == field.as_bytes())
                            .map(|(at, _)| at)
                            .collect();
                        places.into_iter().for_each(|at| bytes[at] = b'x');
                    }
                    if to_client.write_all(&bytes).await.is_err() {
                        return;
                    }
                }
            });
        }
    });
    format!("redis://{address}")
}

#[tokio::test]
async fn restarts_of_a_service_without_a_run_id_are_noticed() {
    let server = RedisServer::start().await.unwrap();
    let url = without_fields(
        &server,
        &[
            "run_id:",
            "server_time_usec:",
            "redis_version:",
            "maxmemory_policy:",
        ],
    )
    .await;
    let builder = Redlock::builder()
        .nodes([&url])
        .ttl(SECOND)
        .max_ttl(SECOND)
        .node_timeout(2 * SECOND);
    let redlock = builder.build().unwrap();
    assert!(
        redlock.ready(10 * SECOND).await,
        "{:?}",
        redlock.node_status()
    );
    // Uptimes are whole seconds. So the restart of a younger server might not be noticed.
    tokio::time::sleep(3 * SECOND).await;
    redlock
        .try_lock("job")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    server.restart(Restart::Empty).await.unwrap();
    testkit::eventually(5 * SECOND, async || {
        matches!(status(&redlock, &url), Some(Cause::Quarantined { .. }))
    })
    .await;
    assert!(
        redlock.ready(10 * SECOND).await,
        "{:?}",
        redlock.node_status()
    );
}
