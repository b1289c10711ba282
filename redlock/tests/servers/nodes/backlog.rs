//! A node that does not answer: requests for it are bounded, but releases are never lost.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use redlock::internals::ask;
use redlock::internals::{Claim, Request};
use redlock::{Cause, FencingToken, RedisNode};
use testkit::{PATIENCE, RedisServer};

use crate::support::LONG_TTL;

/// A few more requests than may wait for one node.
const BACKLOG: usize = 16 * 1024;
const RENEWALS: usize = 8 * 1024;

fn claim(number: usize) -> Arc<Claim> {
    Arc::new(Claim::new(
        [number.to_string()].into(),
        format!("owner {number}"),
    ))
}

fn acquire(number: usize) -> Request {
    Request::Acquire {
        claim: claim(number),
        ttl: LONG_TTL,
        proposal: FencingToken::new(1).unwrap(),
        span: 1,
    }
}

fn extend(number: usize) -> Request {
    Request::Extend {
        claim: claim(number),
        ttl: LONG_TTL,
        token: FencingToken::new(1).unwrap(),
    }
}

fn release(number: usize) -> Request {
    Request::Release {
        claim: claim(number),
        notify: false,
        keep: Duration::ZERO,
        ttl: LONG_TTL,
    }
}

/// The immediate answer of `node`. `None` if the request waits.
fn at_once(node: &RedisNode, request: Request) -> Option<Cause> {
    ask(node, request)
        .now_or_never()
        .map(|answer| answer.unwrap_err().cause().clone())
}

#[tokio::test]
async fn a_full_node_backlog_rejects_acquires_limits_renewals_and_keeps_all_releases() {
    let server = RedisServer::start().await.unwrap();
    let node = RedisNode::open(&server.url()).unwrap();
    ask(&node, Request::Info { max_ttl: None }).await.unwrap();
    server.pause().await.unwrap();
    let waiting: Vec<_> = (0..BACKLOG)
        .map(|number| at_once(&node, acquire(number)))
        .collect();
    assert!(
        waiting.iter().all(Option::is_none),
        "there is room for all of these"
    );
    assert_eq!(at_once(&node, acquire(BACKLOG)), Some(Cause::Backlog));
    assert_eq!(
        at_once(&node, Request::Info { max_ttl: None }),
        Some(Cause::Backlog)
    );
    // Renewals have their own limit.
    assert!((0..RENEWALS).all(|number| at_once(&node, extend(number)).is_none()));
    assert_eq!(at_once(&node, extend(RENEWALS)), Some(Cause::Backlog));
    let released: Vec<_> = (0..BACKLOG)
        .map(|number| ask(&node, release(number)))
        .collect();
    server.resume().await.unwrap();
    let released = tokio::time::timeout(PATIENCE, join_all(released))
        .await
        .unwrap();
    assert!(
        released.iter().all(Result::is_ok),
        "{:?}",
        released.iter().find(|answer| answer.is_err())
    );
    assert_eq!(
        server
            .keys("*")
            .await
            .iter()
            .filter(|key| !key.starts_with("redlock:"))
            .count(),
        0
    );
    assert!(
        ask(&node, acquire(BACKLOG)).await.is_ok(),
        "and there is room again"
    );
}
