//! An open connection stops carrying bytes, as behind a NAT that has forgotten it.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use testkit::{Delivery, Direction, PATIENCE, Proxy, RedisServer, eventually};
use tokio::io::{AsyncReadExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{SECOND, lock_keys, millis, unguarded};

/// Carries the next connection of `listener` to `server`, until `end` is ready. Returns it open.
async fn carry(listener: &TcpListener, server: SocketAddr, end: impl Future) -> TcpStream {
    let (mut client, _) = listener.accept().await.unwrap();
    let mut server = TcpStream::connect(server).await.unwrap();
    tokio::select! {
        _ = copy_bidirectional(&mut client, &mut server) => {}
        _ = end => {}
    }
    client
}

#[tokio::test]
async fn a_silent_connection_is_replaced_without_losing_a_lease_or_leaving_a_key() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("redis://{}", listener.local_addr().unwrap());
    let builder = unguarded().nodes([url]).node_timeout(30 * SECOND);
    let redlock = builder.build().unwrap();
    let (forget, forgotten) = tokio::sync::oneshot::channel();
    let (mut old, guard) = tokio::join!(carry(&listener, servers[0].addr(), forgotten), async {
        let guard = redlock.lock("job").await.unwrap();
        forget.send(()).unwrap();
        guard
    });
    let address = servers[0].addr();
    // On a busy machine, the client may give up a new connection and open another one.
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let mut server = TcpStream::connect(address).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });

    // Its acquire and its release go into the silent connection.
    let given_up = tokio::time::timeout(millis(20), redlock.try_lock("given up")).await;
    assert!(given_up.is_err());
    tokio::select! {
        reason = guard.lost() => panic!("{reason}"),
        granted = redlock.try_lock("granted late") => granted.unwrap().release().await.unwrap(),
    }
    guard.release().await.unwrap();
    assert_eq!(lock_keys(&servers).await, [""; 0]);
    // After an ordinary close, the system would go on sending the old requests.
    let end = old.read_to_end(&mut Vec::new()).await;
    assert_eq!(end.unwrap_err().kind(), ErrorKind::ConnectionReset);
}

#[tokio::test]
async fn a_node_that_hangs_for_a_moment_keeps_its_connection() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let logins = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&logins);
    let proxy = Proxy::with_hook(servers[0].addr(), move |direction, bytes| {
        if direction == Direction::Requests && String::from_utf8_lossy(bytes).contains("HELLO") {
            counter.fetch_add(1, Ordering::Relaxed);
        }
        Delivery::Whole
    });
    let proxy = proxy.await;
    // The client gives up a silent connection only after the node timeout.
    let builder = unguarded().nodes([format!("redis://{}", proxy.addr())]);
    let redlock = builder.node_timeout(PATIENCE).build().unwrap();
    let guard = redlock.lock("job").await.unwrap();
    let oldest_client = async || {
        let clients = servers[0].command(&["CLIENT", "LIST"]).await.unwrap();
        let id = |line: &str| line.strip_prefix("id=")?.split(' ').next()?.parse().ok();
        let ids = clients.text().unwrap().lines().filter_map(id);
        ids.fold(u64::MAX, u64::min)
    };
    let before = oldest_client().await;
    let earlier_logins = logins.load(Ordering::Relaxed);
    servers[0].pause().await.unwrap();
    guard.renew_fast();
    let is_overdue = async || guard.validity() < 8 * SECOND;
    let has_tried_a_spare = || logins.load(Ordering::Relaxed) > earlier_logins;
    eventually(async || is_overdue().await && has_tried_a_spare()).await;
    servers[0].resume().await.unwrap();
    eventually(async || !is_overdue().await).await;
    assert_eq!(oldest_client().await, before);
}
