//! Tests of the connection layer, on a paused clock.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod overlap;
mod seeded;
mod sentinels;
mod server;
mod slow;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::Connection;
use super::Session;
use crate::clock::Clock;
use crate::node::{Peers, Request, Responder, Response};
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::Limits;
use crate::protocol::resource::Claim;
use crate::protocol::restart::RestartGuard;

/// No key expires during a test, unless its server freezes.
const TTL: Duration = Duration::from_mins(10);

fn claim(key: &str, value: &str) -> Arc<Claim> {
    Arc::new(Claim::new([key.to_owned()].into(), value))
}

fn acquire(claim: &Arc<Claim>) -> Request {
    Request::Acquire {
        claim: Arc::clone(claim),
        ttl: TTL,
        proposal: FencingToken::ZERO,
        span: 1,
    }
}

/// Sends `request` at once. The future has its response.
fn send<S: Session + 'static>(
    connection: &Connection<S>,
    request: Request,
) -> oneshot::Receiver<Response> {
    let (deliver, response) = oneshot::channel();
    connection.send(request, Responder::new(|it| drop(deliver.send(it))));
    response
}

fn peers(max_ttl: Duration, node_timeout: Duration, guard: RestartGuard) -> Peers {
    let limits = Limits {
        ttl: max_ttl,
        max_ttl,
        node_timeout,
        longest_node_timeout: node_timeout,
        drift_factor: 0.0,
        remember: None,
    };
    Peers::new(limits, guard, Clock::tokio())
}
