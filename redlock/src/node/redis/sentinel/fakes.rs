//! Sentinels and servers for unit tests. Nothing here opens a connection.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::Arc;
use std::time::Duration;

use redis::{Cmd, Value};

use super::board::{PrimaryDetails, Report, SentinelBoard, Vote};
use crate::clock::{Clock, Moment};
use crate::error::{Cause, NodeError};
use crate::node::connection::CallError;
use crate::node::redis::dial::Dialer;
use crate::node::redis::hosts::Address;
use crate::node::redis::session::RedisSession;
use crate::node::redis::url::sentinel::SentinelUrl;

/// Returns a function from milliseconds after now to moments.
pub(super) fn timeline() -> impl Fn(u64) -> Moment {
    let start = Clock::System.now();
    move |millis| start.after(Duration::from_millis(millis))
}

pub(super) fn board(sentinels: usize) -> Arc<SentinelBoard> {
    let hosts: Vec<_> = (1..=sentinels).map(|it| format!("{it}.invalid")).collect();
    let url = SentinelUrl::parse(&format!("redis+sentinel://{}/locks", hosts.join(",")));
    Arc::new(SentinelBoard::new(url.unwrap(), Arc::new(Dialer::new())))
}

pub(super) fn address(server: char) -> Address {
    let host = server.to_string();
    Address { host, port: 1 }
}

/// Returns a report for each character of `votes`. A Sentinel is dead (`-`), has not responded yet
/// (`?`), or has just begun to name the server with that letter. Later letters have higher epochs.
pub(super) fn reports(votes: &str, asked_at: Moment) -> Vec<Report> {
    let report = |vote| match vote {
        '?' => None,
        '-' => Some(Err(NodeError::new(Cause::Refused, "dead"))),
        server => Some(Ok(Vote {
            address: address(server),
            asked_at,
            details_asked_at: asked_at,
            details: Some(PrimaryDetails {
                epoch: server.into(),
                age: Duration::ZERO,
                received_at: asked_at,
                sentinels: votes.len(),
                down_after: None,
            }),
        })),
    };
    votes.chars().map(report).collect()
}

/// Returns a connection to a server that responds to each command at once.
pub(super) fn session(
    respond: impl Fn(Cmd) -> Result<Value, CallError> + Send + Sync + 'static,
) -> RedisSession {
    RedisSession::with_cluster_routing(
        move |command| Box::pin(std::future::ready(respond(command))),
        |_| async {},
    )
}
