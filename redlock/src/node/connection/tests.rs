//! A connection to a server whose failures are planned.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::time::Duration;

use super::transport::CallLimits;
use super::*;
use crate::clock::Clock;
use crate::node::{Reply, Response};
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::Limits;
use crate::protocol::resource::Claim;
use crate::protocol::restart::RestartGuard;
use crate::rng::Rng;

/// A server with one key.
struct Server {
    is_locked: bool,
    /// Most calls without a response.
    calls: usize,
    /// The errors of the next calls, the last one first.
    errors: Vec<CallError>,
}

impl Server {
    fn reply(&mut self, pending: &Pending) -> Response {
        if self.is_locked && matches!(pending.request, Request::Acquire { .. }) {
            return Ok(Reply::Held {
                value: Vec::new(),
                remaining: None,
            });
        }
        if pending.request.claim().is_some() {
            self.is_locked = !matches!(pending.request, Request::Release { .. });
        }
        Ok(match pending.request {
            Request::Acquire { .. } => Reply::Granted {
                token: FencingToken::ZERO,
            },
            Request::Release { .. } => Reply::Released { listeners: 0 },
            _ => Reply::Done,
        })
    }
}

impl Session for Arc<Mutex<Server>> {
    type RawResponse = Vec<Response>;

    async fn introduce(&mut self, _: Option<Duration>) -> Result<Option<NodeInfo>, NodeError> {
        Ok(None)
    }

    fn call(&mut self, requests: &[Pending]) -> Call<Self::RawResponse> {
        let mut server = self.lock();
        let response = match server.errors.pop() {
            Some(error) => Err(error),
            None => Ok(requests
                .iter()
                .map(|pending| server.reply(pending))
                .collect()),
        };
        Box::pin(async {
            tokio::time::sleep(Duration::from_millis(1)).await;
            response
        })
    }

    fn replies(_: &[Pending], response: Self::RawResponse) -> Vec<Response> {
        response
    }

    fn subscribe(&mut self, _: &[String], _: bool) -> Call<Self::RawResponse> {
        Box::pin(async { Ok(Vec::new()) })
    }

    async fn notice(&mut self) -> Result<Notice, NodeError> {
        std::future::pending().await
    }

    fn limits(&self) -> CallLimits {
        CallLimits {
            calls: self.lock().calls,
            keys: 1,
        }
    }
}

/// The connection is closed, so the acquire is sent again, after a release. The release finds no script. The acquire
/// has not been sent yet, or it finds a script that another client has loaded.
#[tokio::test(start_paused = true)]
async fn a_release_that_is_sent_again_does_not_delete_the_retried_acquire() {
    for calls in [1, 2] {
        assert!(keeps_its_grant(calls).await, "with {calls} calls at a time");
    }
}

async fn keeps_its_grant(calls: usize) -> bool {
    let errors = vec![
        CallError::UnknownScript,
        CallError::Broken(NodeError::new(Cause::Refused, "closed")),
    ];
    let (server, connection) = connect(calls, errors);
    let (claim, ttl) = (
        Arc::new(Claim::new(["order:42".to_owned()].into(), "value")),
        Duration::from_secs(10),
    );
    let (deliver, response) = tokio::sync::oneshot::channel();
    let responder = Responder::new(|response| drop(deliver.send(response)));
    connection.send(
        Request::Acquire {
            claim,
            ttl,
            proposal: FencingToken::ZERO,
            span: 1,
        },
        responder,
    );

    assert!(matches!(response.await.unwrap(), Ok(Reply::Granted { .. })));
    // Let the worker finish. Tokio's clock is paused, so the sleep ends only when the worker is
    // idle.
    tokio::time::sleep(Duration::from_secs(1)).await;
    server.lock().is_locked
}

/// A server whose calls and introductions each take `delay`.
#[derive(Clone)]
struct Slow {
    delay: Duration,
    server: Arc<Mutex<Server>>,
}

impl Session for Slow {
    type RawResponse = Vec<Response>;

    async fn introduce(&mut self, _: Option<Duration>) -> Result<Option<NodeInfo>, NodeError> {
        tokio::time::sleep(self.delay).await;
        Ok(None)
    }

    fn call(&mut self, requests: &[Pending]) -> Call<Self::RawResponse> {
        let (delay, response) = (self.delay, self.server.call(requests));
        Box::pin(async move {
            tokio::time::sleep(delay).await;
            response.await
        })
    }

    fn replies(_: &[Pending], response: Self::RawResponse) -> Vec<Response> {
        response
    }

    fn subscribe(&mut self, keys: &[String], is_wanted: bool) -> Call<Self::RawResponse> {
        self.server.subscribe(keys, is_wanted)
    }

    async fn notice(&mut self) -> Result<Notice, NodeError> {
        self.server.notice().await
    }

    fn limits(&self) -> CallLimits {
        self.server.limits()
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_response_within_the_node_timeout_keeps_the_connection() {
    assert_eq!(connections_for_an_acquire(7, Vec::new()).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_slow_load_of_the_script_within_the_node_timeout_keeps_the_connection() {
    let errors = vec![CallError::UnknownScript];
    assert_eq!(connections_for_an_acquire(3, errors).await, 1);
}

/// Counts the connections until a slow server has responded, with a node timeout of 20 s.
async fn connections_for_an_acquire(delay_seconds: u64, errors: Vec<CallError>) -> usize {
    let server = Server {
        is_locked: false,
        calls: 2,
        errors,
    };
    let session = Slow {
        delay: Duration::from_secs(delay_seconds),
        server: Arc::new(Mutex::new(server)),
    };
    let connections = Arc::new(Mutex::new(0));
    let counter = Arc::clone(&connections);
    let transport = Transport {
        connect: Box::new(move |_| {
            *counter.lock() += 1;
            Box::pin(std::future::ready(Ok(session.clone())))
        }),
        clock: Clock::Tokio {
            epoch: Duration::ZERO,
        },
        rng: Arc::new(Rng::System),
        is_cluster: false,
    };
    let ttl = Duration::from_secs(600);
    let limits = Limits {
        ttl,
        max_ttl: ttl,
        node_timeout: Duration::from_secs(20),
        longest_node_timeout: Duration::from_secs(20),
        drift_factor: 0.0,
        remember: ttl,
    };
    let connection = Connection::new("node".into(), transport);
    connection.join(&Peers::new(limits, RestartGuard::Off));
    let (deliver, response) = tokio::sync::oneshot::channel();
    let request = Request::Acquire {
        claim: Arc::new(Claim::new(["order:42".to_owned()].into(), "value")),
        ttl,
        proposal: FencingToken::ZERO,
        span: 1,
    };
    connection.send(
        request,
        Responder::new(|response| drop(deliver.send(response))),
    );
    let response = tokio::time::timeout(ttl, response).await.unwrap().unwrap();
    assert!(
        matches!(response, Ok(Reply::Granted { .. })),
        "{response:?}"
    );
    *connections.lock()
}

#[tokio::test(start_paused = true)]
async fn a_rejected_release_does_not_delete_a_mark_that_was_set_after_it() {
    // The mark is the key that a waiting writer sets. Set it at two moments: before the server's
    // rejection of the earlier release arrives, and just before that release is retried.
    for pause in [0, 100].map(Duration::from_millis) {
        let busy = CallError::Rejected(NodeError::new(Cause::NotReady, "BUSY"));
        let (server, connection) = connect(2, vec![busy]);
        let claim = Arc::new(Claim::new(["mark".to_owned()].into(), "value"));
        let ttl = Duration::from_secs(2);
        let release = Request::Release {
            claim: Arc::clone(&claim),
            notify: false,
            keep: Duration::ZERO,
            ttl,
        };
        connection.send(release, Responder::new(drop));
        tokio::time::sleep(pause).await;
        connection.send(Request::mark(&claim, ttl), Responder::new(drop));
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(server.lock().is_locked, "after {pause:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_acquire_does_not_fail_at_the_key_of_an_earlier_release_that_is_sent_again() {
    let (server, connection) = connect(2, vec![CallError::UnknownScript]);
    server.lock().is_locked = true;
    let claim = |value| Arc::new(Claim::new(["order:42".to_owned()].into(), value));
    let ttl = Duration::from_secs(10);
    let release = Request::Release {
        claim: claim("old"),
        notify: true,
        keep: Duration::ZERO,
        ttl,
    };
    let acquire = Request::Acquire {
        claim: claim("new"),
        ttl,
        proposal: FencingToken::ZERO,
        span: 1,
    };
    let (deliver, response) = tokio::sync::oneshot::channel();
    connection.send(release, Responder::new(drop));
    connection.send(
        acquire,
        Responder::new(|response| drop(deliver.send(response))),
    );
    let response = response.await.unwrap();
    assert!(
        matches!(response, Ok(Reply::Granted { .. })),
        "{response:?}"
    );
}

fn connect(
    calls: usize,
    errors: Vec<CallError>,
) -> (Arc<Mutex<Server>>, Connection<Arc<Mutex<Server>>>) {
    let server = Arc::new(Mutex::new(Server {
        is_locked: false,
        calls,
        errors,
    }));
    let session = Arc::clone(&server);
    let transport = Transport {
        connect: Box::new(move |_| Box::pin(std::future::ready(Ok(Arc::clone(&session))))),
        clock: Clock::Tokio {
            epoch: Duration::ZERO,
        },
        rng: Arc::new(Rng::System),
        is_cluster: false,
    };
    (server, Connection::new("node".into(), transport))
}
