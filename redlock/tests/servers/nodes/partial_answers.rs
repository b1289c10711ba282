//! Answers that arrive in pieces, or are cut off.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redlock::{Redlock, RestartGuard};
use testkit::{RedisServer, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{SECOND, command, millis};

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

/// A proxy to `server` that closes one connection in the middle of the first answer with `words`.
async fn cutting(server: &RedisServer, words: &'static [u8]) -> (String, Arc<AtomicBool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, upstream) = (listener.local_addr().unwrap(), server.addr());
    let has_cut = Arc::new(AtomicBool::new(false));
    let result = (format!("redis://{address}"), Arc::clone(&has_cut));
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut from_us, mut to_us) = client.into_split();
            let (mut from_it, mut to_it) = TcpStream::connect(upstream).await.unwrap().into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_us, &mut to_it).await });
            let has_cut = Arc::clone(&has_cut);
            tokio::spawn(async move {
                let mut buffer = vec![0; 1 << 16];
                while let Ok(count @ 1..) = from_it.read(&mut buffer).await {
                    let answer = &buffer[..count];
                    let found = answer.windows(words.len()).position(|it| it == words);
                    let cut = found.filter(|_| !has_cut.swap(true, Ordering::SeqCst));
                    let sent = to_us.write_all(&answer[..cut.unwrap_or(count)]).await;
                    if sent.is_err() || cut.is_some() {
                        return;
                    }
                }
            });
        }
    });
    result
}

#[tokio::test]
async fn a_lock_waits_on_after_an_answer_was_cut_off_behind_the_login() {
    // The answer to `INFO`, and the answer to an acquire.
    for words in [&b"run_id"[..], b"theirs"] {
        let server = RedisServer::start().await.unwrap();
        let (url, has_cut) = cutting(&server, words).await;
        command(&server, &["SET", "order:42", "theirs", "EX", "600"]).await;
        let builder = Redlock::builder().nodes([url]).node_timeout(2 * SECOND);
        let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
        let freeing = async {
            eventually(30 * SECOND, || async { has_cut.load(Ordering::SeqCst) }).await;
            command(&server, &["DEL", "order:42"]).await;
        };
        let (guard, ()) = tokio::join!(redlock.lock("order:42").wait(30 * SECOND), freeing);
        drop(guard.unwrap());
    }
}
