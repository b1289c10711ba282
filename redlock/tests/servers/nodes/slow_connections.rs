//! Each step of connecting may be slow. The error names it, and the connection comes up in the end.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use redlock::{Builder, Cause, RedisNode, Redlock};
use testkit::{Mode, PATIENCE, Proxy, RedisServer};

use crate::support::tls::TlsServer;
use crate::support::{SECOND, millis, unguarded};

/// A builder with the node timeout that [`is_slow`] waits for.
fn within_two_seconds() -> Builder {
    unguarded().node_timeout(2 * SECOND)
}

/// Checks that a lock fails for the step with these `words`.
async fn is_slow(redlock: &Redlock, words: &str) {
    let error = redlock.try_lock("job").await.unwrap_err().to_string();
    assert!(error.contains("no connection within 2s"), "{error}");
    assert!(error.contains(words), "{error}");
}

async fn comes_up(redlock: &Redlock) {
    let is_ready = redlock.ready(30 * SECOND).await;
    assert!(is_ready, "{:?}", redlock.node_status());
}

/// A node whose function takes three seconds to find `server`.
fn found_slowly(server: &RedisServer) -> RedisNode {
    let url = server.url();
    RedisNode::from_client_factory("slow", move || {
        std::thread::sleep(3 * SECOND);
        std::future::ready(redis::Client::open(url.as_str()))
    })
}

#[tokio::test]
async fn a_slow_client_factory_is_reported_and_the_node_connects_later() {
    let server = RedisServer::start().await.unwrap();
    let redlock = within_two_seconds()
        .node(found_slowly(&server))
        .build()
        .unwrap();
    is_slow(&redlock, "the function that finds the server").await;
    comes_up(&redlock).await;
}

#[tokio::test]
async fn a_long_node_timeout_lets_try_lock_wait_for_a_slow_first_connection() {
    let server = RedisServer::start().await.unwrap();
    let builder = unguarded().node(found_slowly(&server));
    let redlock = builder.node_timeout(PATIENCE).build().unwrap();
    drop(redlock.try_lock("job").await.unwrap());
}

#[tokio::test]
async fn a_slow_login_is_reported_and_the_node_connects_later() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Proxy::start(server.addr()).await;
    proxy.set(Mode::Delay(millis(1_100)));
    let url = format!("redis://{}", proxy.addr());
    let redlock = within_two_seconds().nodes([url]).build().unwrap();
    is_slow(&redlock, "the login").await;
    comes_up(&redlock).await;
}

#[tokio::test]
async fn a_slow_tls_handshake_is_reported_and_the_node_connects_later() {
    let tls = TlsServer::start().await;
    let address = tls.url.trim_start_matches("rediss://").parse().unwrap();
    let proxy = Proxy::start(address).await;
    proxy.set(Mode::Delay(millis(1_100)));
    let url = format!("rediss://{}#insecure", proxy.addr());
    let redlock = within_two_seconds().nodes([url]).build().unwrap();
    is_slow(&redlock, "the TLS handshake").await;
    comes_up(&redlock).await;
}

#[tokio::test]
async fn slow_first_commands_are_reported_and_the_node_connects_later() {
    let server = RedisServer::start().await.unwrap();
    // Scripts wait, and the login does not.
    crate::support::command(&server, &["CLIENT", "PAUSE", "600000", "WRITE"]).await;
    let redlock = within_two_seconds().nodes([server.url()]).build().unwrap();
    is_slow(&redlock, "the first commands").await;
    crate::support::command(&server, &["CLIENT", "UNPAUSE"]).await;
    comes_up(&redlock).await;
}

/// Each call that runs has a thread, and holds a clone of `running`.
#[tokio::test]
async fn a_client_factory_that_hangs_is_retried_without_piling_up_threads() {
    let server = RedisServer::start().await.unwrap();
    let (url, running) = (server.url(), Arc::new(()));
    let (calls, seen) = (AtomicUsize::new(0), Arc::downgrade(&running));
    let most = Arc::new(AtomicUsize::new(0));
    let noted = Arc::clone(&most);
    let node = RedisNode::from_client_factory("hung", move || {
        let (url, running) = (url.clone(), Arc::clone(&running));
        noted.fetch_max(seen.strong_count() - 1, Ordering::Relaxed);
        let hangs = calls.fetch_add(1, Ordering::Relaxed) < 4;
        async move {
            let _running = running;
            if hangs {
                std::future::pending::<()>().await;
            }
            redis::Client::open(url)
        }
    });
    let redlock = within_two_seconds().node(node).build().unwrap();
    drop(redlock.try_lock("job").await.unwrap_err());
    assert_eq!(redlock.node_status()[0].1, Some(Cause::Timeout));
    comes_up(&redlock).await;
    let most = most.load(Ordering::Relaxed);
    assert!(most <= 3, "{most} calls ran at the same time");
}
