//! Answers that arrive in pieces, or are cut off.

use redlock::{Redlock, RestartGuard};
use testkit::RedisServer;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{SECOND, millis};

/// Forwards the answers of `from` in pieces of a few bytes.
async fn dribble(
    mut from: tokio::net::tcp::OwnedReadHalf,
    mut to: tokio::net::tcp::OwnedWriteHalf,
) {
    let mut buffer = [0; 3];
    while let Ok(count) = from.read(&mut buffer).await
        && count > 0
        && to.write_all(&buffer[..count]).await.is_ok()
    {
        tokio::task::yield_now().await;
    }
}

/// A proxy to `server` that splits every answer, and closes connections after about `lives` bytes.
async fn dribbling(server: &RedisServer) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, upstream) = (listener.local_addr().unwrap(), server.addr());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(other) = TcpStream::connect(upstream).await else {
                return;
            };
            for stream in [&stream, &other] {
                stream.set_nodelay(true).unwrap();
            }
            let ((from_us, to_us), (from_it, to_it)) = (stream.into_split(), other.into_split());
            tokio::spawn(dribble(from_us, to_it));
            tokio::spawn(dribble(from_it, to_us));
        }
    });
    format!("redis://{address}")
}

#[tokio::test]
async fn answers_may_come_in_pieces() {
    let server = RedisServer::start().await.unwrap();
    let url = dribbling(&server).await;
    let redlock = Redlock::builder()
        .nodes([url])
        .node_timeout(5 * SECOND)
        .restart_guard(RestartGuard::Off);
    let redlock = redlock.build().unwrap();
    let guards = (0..20).map(|key| redlock.lock(key.to_string()).into_future());
    let guards = futures_util::future::join_all(guards).await;
    for guard in guards {
        let guard = guard.unwrap();
        guard.extend(9 * SECOND).await.unwrap();
        guard.release().await.unwrap();
    }
    assert!(redlock.inspect("0").await.to_string().contains("free"));
}

/// The server sends half an answer and closes the connection. This counts as a lost connection, and the next one works.
#[tokio::test]
async fn an_answer_that_is_cut_off_is_no_answer() {
    let server = RedisServer::start().await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, upstream) = (listener.local_addr().unwrap(), server.addr());
    tokio::spawn(async move {
        // The first caller gets only the beginning of a script's hash.
        let (mut first, _) = listener.accept().await.unwrap();
        let _ = first.read(&mut [0; 64]).await;
        first.write_all(b"$40\r\n0123").await.unwrap();
        drop(first);
        while let Ok((mut stream, _)) = listener.accept().await {
            let Ok(mut other) = TcpStream::connect(upstream).await else {
                return;
            };
            tokio::spawn(
                async move { tokio::io::copy_bidirectional(&mut stream, &mut other).await },
            );
        }
    });
    let redlock = Redlock::builder()
        .nodes([format!("redis://{address}")])
        .restart_guard(RestartGuard::Off);
    let redlock = redlock.node_timeout(millis(500)).build().unwrap();
    drop(redlock.lock("order:42").wait(5 * SECOND).await.unwrap());
}
