//! Answers that arrive in pieces, or are cut off.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redlock::{Redlock, RestartGuard};
use testkit::{Delivery, Direction, PATIENCE, Proxy, RedisServer, eventually};

use crate::support::{NODE_TIMEOUT, SECOND, command, millis};

fn url(proxy: &Proxy) -> String {
    format!("redis://{}", proxy.addr())
}

/// Starts a proxy that cuts off one answer, and closes its connection. `cut` returns what is left
/// of an answer, or `None` to let it pass. The flag is set after the cut.
async fn cutting(
    server: &RedisServer,
    cut: impl Fn(&[u8]) -> Option<Vec<u8>> + Clone + Send + 'static,
) -> (Proxy, Arc<AtomicBool>) {
    let has_cut = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&has_cut);
    let hook = move |direction, bytes: &mut Vec<u8>| {
        if direction == Direction::Replies
            && let Some(left) = cut(bytes)
            && !flag.swap(true, Ordering::SeqCst)
        {
            *bytes = left;
            return Delivery::ThenClose;
        }
        Delivery::Whole
    };
    (Proxy::with_hook(server.addr(), hook).await, has_cut)
}

#[tokio::test]
async fn locks_work_when_responses_arrive_in_small_fragments() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Proxy::with_hook(server.addr(), |_, _| Delivery::InPieces(3)).await;
    let redlock = Redlock::builder()
        .nodes([url(&proxy)])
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

/// The server sends half an answer and closes the connection. This counts as a lost connection, and
/// the next one works.
#[tokio::test]
async fn a_lock_request_succeeds_after_the_first_response_is_truncated() {
    let server = RedisServer::start().await.unwrap();
    // The first caller gets only the beginning of a script's hash.
    let (proxy, has_cut) = cutting(&server, |_| Some(b"$40\r\n0123".to_vec())).await;
    let redlock = Redlock::builder()
        .nodes([url(&proxy)])
        .restart_guard(RestartGuard::Off);
    let redlock = redlock.node_timeout(millis(500)).build().unwrap();
    drop(redlock.lock("order:42").wait(PATIENCE).await.unwrap());
    assert!(has_cut.load(Ordering::SeqCst));
}

#[tokio::test]
async fn a_lock_request_keeps_waiting_after_a_truncated_info_or_acquire_response() {
    // The answer to `INFO`, and the answer to an acquire.
    for words in [&b"run_id"[..], b"theirs"] {
        let server = RedisServer::start().await.unwrap();
        let up_to_words = move |answer: &[u8]| {
            let at = answer.windows(words.len()).position(|it| it == words)?;
            Some(answer[..at].to_vec())
        };
        let (proxy, has_cut) = cutting(&server, up_to_words).await;
        command(&server, &["SET", "order:42", "theirs", "EX", "600"]).await;
        let builder = Redlock::builder()
            .nodes([url(&proxy)])
            .node_timeout(NODE_TIMEOUT);
        let redlock = builder.restart_guard(RestartGuard::Off).build().unwrap();
        let freeing = async {
            eventually(|| async { has_cut.load(Ordering::SeqCst) }).await;
            command(&server, &["DEL", "order:42"]).await;
        };
        let (guard, ()) = tokio::join!(redlock.lock("order:42").wait(30 * SECOND), freeing);
        drop(guard.unwrap());
    }
}
