//! A server, or a cluster, that gives each call a fate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::{Instant, sleep, sleep_until};

use super::TTL;
use crate::clock::Clock;
use crate::error::{Cause, FailureKind, NodeError};
use crate::mutex::Mutex;
use crate::node::connection::transport::CallLimits;
use crate::node::connection::{
    Call, CallError, CallOptions, Connection, HandshakeOptions, Notice, PendingRequest, Session,
    Transport,
};
use crate::node::primary::Primary;
use crate::node::{NodeInfo, Reply, Request, Response};
use crate::protocol::fencing::{FencingToken, hash_tag};
use crate::rng::Rng;

/// The user may not use this key. A call that has it is rejected with `NOPERM`.
pub(super) const FORBIDDEN: &str = "{a}forbidden";

/// What happens to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Runs,
    NoScript,
    Busy,
    ReadOnly,
    ClosedBefore,
    ClosedAfter,
    /// No response comes. A server has not run the call.
    Lost,
    /// No response comes, but the call runs. On a cluster it runs only after the client has given
    /// up.
    Silent,
    /// The server hangs until all its keys have expired. It then runs this call, although the
    /// client has closed the connection, and drops the later ones.
    Frozen,
}

/// How a server treats the slots of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    /// It rejects a call with two hash tags with `CROSSSLOT`.
    Sharded,
    /// A whole cluster, which runs open calls in any order.
    Cluster,
}

pub(super) struct Server {
    pub(super) kind: Kind,
    pub(super) limits: CallLimits,
    /// Returns the fate of the next call.
    pub(super) fate: Box<dyn FnMut() -> Fate + Send>,
    /// Returns how long the next response, or the next introduction, takes.
    pub(super) delay: Box<dyn FnMut() -> Duration + Send>,
    /// The value of each key.
    pub(super) keys: BTreeMap<String, String>,
    /// The values of the calls that a cluster runs after the client has given up. No client can
    /// keep their order.
    pub(super) late: BTreeSet<String>,
    /// Until a cluster has run its late calls, no spare connection can read a key.
    pub(super) hangs_until: Instant,
    /// Until then, no call or handshake gets a response.
    pub(super) frozen_until: Instant,
    pub(super) connections: usize,
    /// The connections up to this number are closed.
    pub(super) closed: usize,
    /// What Sentinels say of the server to each new connection.
    pub(super) primary: Option<Primary>,
    /// The calls with their fates, for the message of a failed test.
    pub(super) log: Vec<String>,
    /// The length of the log each time that the client has looked for a notice.
    pub(super) listened_at: Vec<usize>,
}

impl Server {
    /// Returns a plain server that runs every call at once.
    pub(super) fn new() -> Self {
        Self {
            kind: Kind::Plain,
            limits: CallLimits { calls: 2, keys: 1 },
            fate: Box::new(|| Fate::Runs),
            delay: Box::new(|| Duration::from_millis(1)),
            keys: BTreeMap::new(),
            late: BTreeSet::new(),
            hangs_until: Instant::now(),
            frozen_until: Instant::now(),
            connections: 0,
            closed: 0,
            primary: None,
            log: Vec::new(),
            listened_at: Vec::new(),
        }
    }

    /// Returns the server, and a client's connection to it.
    pub(super) fn connect(self) -> (Arc<Mutex<Self>>, Connection<Link>) {
        let is_cluster = self.kind == Kind::Cluster;
        let server = Arc::new(Mutex::new(self));
        let shared = Arc::clone(&server);
        let connect = move |_| {
            shared.lock().connections += 1;
            let (server, number) = (Arc::clone(&shared), shared.lock().connections);
            std::future::ready(Ok(Link {
                server,
                number,
                end: None,
            }))
            .boxed()
        };
        let transport = Transport {
            connect: Box::new(connect),
            clock: Clock::tokio(),
            rng: Arc::new(Rng::seeded(0)),
            is_cluster,
        };
        (server, Connection::new("node".into(), transport))
    }

    /// Returns why the server rejects a call because of its keys, if it does.
    fn rejection(&self, requests: &[Request]) -> Option<NodeError> {
        let keys: Vec<_> = requests.iter().flat_map(Request::lock_keys).collect();
        if keys.iter().any(|key| *key == FORBIDDEN) {
            return Some(
                NodeError::new(Cause::Auth, "NOPERM").with_kind(FailureKind::ForbiddenKey),
            );
        }
        let has_two_slots = keys.iter().any(|key| hash_tag(key) != hash_tag(keys[0]));
        let error = NodeError::new(Cause::Protocol, "CROSSSLOT").with_kind(FailureKind::WrongSlots);
        (has_two_slots && self.kind != Kind::Plain).then(|| error.into_lasting())
    }

    fn run(&mut self, requests: &[Request]) -> Result<Vec<Response>, CallError> {
        match self.rejection(requests) {
            Some(error) => Err(CallError::Rejected(error)),
            None => Ok(requests.iter().map(|it| Ok(self.apply(it))).collect()),
        }
    }

    fn apply(&mut self, request: &Request) -> Reply {
        let Some(claim) = request.claim() else {
            return Reply::Info(Box::new(NodeInfo::withheld()));
        };
        let (key, value) = (&claim.keys()[0], claim.value());
        let holder = self.keys.get(key).cloned();
        match (request, holder) {
            (Request::Acquire { .. }, Some(holder)) => Reply::Held {
                value: holder.into_bytes(),
                remaining: None,
            },
            (Request::Acquire { .. }, None) => {
                self.keys.insert(key.clone(), value.to_owned());
                let token = FencingToken::ZERO;
                Reply::Granted { token }
            }
            (Request::Heal { .. }, None) => {
                self.keys.insert(key.clone(), value.to_owned());
                Reply::Done
            }
            (Request::Release { .. }, Some(holder)) if holder == value => {
                self.keys.remove(key);
                Reply::RELEASED
            }
            (_, Some(holder)) if holder == value => Reply::Done,
            _ => Reply::NotHeld,
        }
    }

    /// Returns the response to a call, or `None` if it gets none.
    fn meet(&mut self, fate: Fate, requests: &[Request]) -> Option<Outcome> {
        let rejected = |cause, text| Err(CallError::Rejected(NodeError::new(cause, text)));
        let closed = || Err(CallError::Broken(NodeError::new(Cause::Refused, "closed")));
        let names: Vec<_> = requests.iter().map(describe).collect();
        self.log.push(format!("{fate:?}: {}", names.join(", ")));
        match fate {
            Fate::Runs => Some(self.run(requests)),
            // A cluster's session loads the script by itself.
            Fate::NoScript if self.kind == Kind::Cluster => Some(self.run(requests)),
            Fate::NoScript => Some(Err(CallError::UnknownScript)),
            Fate::Busy => Some(rejected(Cause::NotReady, "BUSY")),
            Fate::ReadOnly => Some(rejected(Cause::Replica, "READONLY")),
            Fate::ClosedBefore => Some(closed()),
            Fate::ClosedAfter => {
                drop(self.run(requests));
                Some(closed())
            }
            Fate::Lost | Fate::Frozen => None,
            Fate::Silent => {
                drop(self.run(requests));
                None
            }
        }
    }
}

type Outcome = Result<Vec<Response>, CallError>;

fn describe(request: &Request) -> String {
    let text = format!("{request:?}");
    let value = request.claim().map_or("", |claim| claim.value());
    format!("{} {value}", text.split(' ').next().unwrap())
}

/// One connection to the server.
pub(super) struct Link {
    server: Arc<Mutex<Server>>,
    number: usize,
    /// The fate of all further calls, once the connection is closed or silent.
    end: Option<Fate>,
}

impl Link {
    /// A server runs the calls of a connection in their order.
    fn call_server(&mut self, fate: Fate, requests: &[Request]) -> Call<Vec<Response>> {
        let fate = self.end.unwrap_or(fate);
        self.end = match fate {
            Fate::ClosedBefore | Fate::ClosedAfter => Some(Fate::ClosedBefore),
            Fate::Lost | Fate::Silent | Fate::Frozen => Some(Fate::Lost),
            _ => None,
        };
        if fate == Fate::Frozen {
            self.freeze_before(requests.to_vec());
        }
        let mut server = self.server.lock();
        let (outcome, delay) = (server.meet(fate, requests), (server.delay)());
        Box::pin(async move {
            sleep(delay).await;
            or_never(outcome).await
        })
    }

    fn freeze_before(&self, requests: Vec<Request>) {
        let server = Arc::clone(&self.server);
        let wakes_at = Instant::now() + 2 * TTL;
        server.lock().frozen_until = wakes_at;
        tokio::spawn(async move {
            sleep_until(wakes_at - Duration::from_millis(1)).await;
            server.lock().keys.clear();
            server.lock().meet(Fate::Runs, &requests);
        });
    }

    fn call_cluster(&self, fate: Fate, requests: Vec<Request>) -> Call<Vec<Response>> {
        let server = Arc::clone(&self.server);
        if server.lock().frozen_until > Instant::now() {
            return Box::pin(std::future::pending());
        }
        if fate == Fate::Frozen {
            self.freeze_before(requests.clone());
        }
        if fate == Fate::Silent {
            let values = requests.iter().filter_map(Request::claim);
            let values = values.map(|claim| claim.value().to_owned());
            server.lock().late.extend(values);
            let runs_at = Instant::now() + Duration::from_millis(3_020);
            server.lock().hangs_until = runs_at;
            tokio::spawn(async move {
                sleep_until(runs_at).await;
                server.lock().meet(fate, &requests);
            });
            return Box::pin(std::future::pending());
        }
        let is_of_spare = matches!(requests[0], Request::Inspect { .. });
        if is_of_spare && Instant::now() < server.lock().hangs_until {
            return Box::pin(std::future::pending());
        }
        let delay = (server.lock().delay)();
        Box::pin(async move {
            sleep(delay).await;
            let outcome = server.lock().meet(fate, &requests);
            or_never(outcome).await
        })
    }
}

async fn or_never(outcome: Option<Outcome>) -> Outcome {
    match outcome {
        Some(outcome) => outcome,
        None => std::future::pending().await,
    }
}

impl Session for Link {
    type RawResponse = Vec<Response>;

    async fn handshake(&mut self, _: HandshakeOptions) -> Result<NodeInfo, NodeError> {
        let delay = (self.server.lock().delay)();
        sleep(delay).await;
        let frozen_until = self.server.lock().frozen_until;
        if frozen_until > Instant::now() {
            sleep_until(frozen_until).await;
        }
        let is_open = self.number > self.server.lock().closed;
        match self.end {
            None if is_open => Ok(NodeInfo::withheld()),
            Some(Fate::Lost) => std::future::pending().await,
            _ => Err(NodeError::new(Cause::Refused, "closed")),
        }
    }

    fn primary(&self) -> Option<Primary> {
        self.server.lock().primary.clone()
    }

    fn call(&mut self, requests: &[PendingRequest], _: CallOptions) -> Call<Self::RawResponse> {
        let requests: Vec<_> = requests.iter().map(|it| it.request.clone()).collect();
        let mut server = self.server.lock();
        let (fate, kind) = ((server.fate)(), server.kind);
        drop(server);
        match kind {
            Kind::Plain | Kind::Sharded => self.call_server(fate, &requests),
            Kind::Cluster => self.call_cluster(fate, requests),
        }
    }

    fn decode_replies(_: &[PendingRequest], response: Self::RawResponse) -> Vec<Response> {
        response
    }

    fn subscribe(&mut self, _: &[String], _: bool) -> Call<Self::RawResponse> {
        Box::pin(async { Ok(Vec::new()) })
    }

    async fn next_notice(&mut self) -> Result<Notice, NodeError> {
        let calls = self.server.lock().log.len();
        self.server.lock().listened_at.push(calls);
        std::future::pending().await
    }

    fn limits(&self) -> CallLimits {
        self.server.lock().limits
    }
}
