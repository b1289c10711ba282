//! Sends the same requests to a real server and to simulated nodes, and compares the answers.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestRunner};
use redlock::internals::{Claim, KeyState, NodeError, Peers, Reply, Request, Responder, ask};
use redlock::{Cause, FencingToken, Node, RedisNode, SimNetwork, SimNode};
use testkit::RedisServer;

use crate::support::counters::{FLOOR, counters, let_time_pass};
use crate::support::{command, millis, unguarded};

const KEYS: [&str; 3] = ["a", "b", "c"];

/// The longest time between the answers of the two nodes.
const TOLERANCE: Duration = Duration::from_secs(5);

/// Long enough that keys expire only by [`Verb::Wait`], and further apart than the tolerance.
const TTLS: [u64; 3] = [60, 120, 180];

/// The floor at the start of a case. It is ahead of the time of day, so only the tokens of the case
/// raise it.
pub(crate) const BASE: u64 = 1 << 52;

/// The kind of an operation, its keys (a bit each), and its owner.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) verb: Verb,
    pub(crate) keys: u8,
    pub(crate) owner: u8,
    /// Whether the owner is a reader.
    pub(crate) reads: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Verb {
    Acquire {
        ttl: Duration,
        proposal: u64,
        span: u32,
    },
    Raise {
        token: u64,
    },
    Extend {
        ttl: Duration,
        token: u64,
    },
    Heal {
        ttl: Duration,
        token: u64,
    },
    Release {
        keep: Duration,
    },
    Inspect,
    /// No request: this time passes on the nodes.
    Wait(Duration),
}

fn operations() -> impl Strategy<Value = Vec<Operation>> {
    let ttl = || prop::sample::select(&TTLS[..]).prop_map(Duration::from_secs);
    // Tokens below the floor, just above it, about a second above it, and the last ones.
    let small = || {
        prop_oneof![
            5 => 0_u64..40,
            20 => BASE..BASE + 40,
            5 => BASE + 999_990..BASE + 1_000_030,
            1 => (1_u64 << 53) - 3..1 << 53,
        ]
    };
    // No sum of these times ends within the tolerance before a key does.
    let wait = prop::sample::select(&[20, 40, 60, 120, 240, 86_400][..]);
    let verb = prop_oneof![
        4 => (ttl(), small(), 1..5_u32).prop_map(|(ttl, proposal, span)| Verb::Acquire { ttl, proposal, span }),
        2 => small().prop_map(|token| Verb::Raise { token }),
        2 => (ttl(), small()).prop_map(|(ttl, token)| Verb::Extend { ttl, token }),
        2 => (ttl(), small()).prop_map(|(ttl, token)| Verb::Heal { ttl, token }),
        3 => Just(Verb::Release { keep: Duration::ZERO }),
        1 => ttl().prop_map(|keep| Verb::Release { keep }),
        1 => Just(Verb::Inspect),
        3 => wait.prop_map(|seconds| Verb::Wait(Duration::from_secs(seconds))),
    ];
    let operation = (verb, 1_u8..1 << KEYS.len(), 0_u8..3, prop::bool::ANY);
    let operation = operation.prop_map(|(verb, keys, owner, reads)| Operation {
        verb,
        keys,
        owner,
        reads,
    });
    prop::collection::vec(operation, 1..40)
}

impl Operation {
    fn request(&self, case: u64) -> Request {
        let chosen = KEYS
            .iter()
            .enumerate()
            .filter(|(bit, _)| self.keys & (1 << bit) != 0);
        let keys: Arc<[String]> = chosen.map(|(_, key)| format!("{case}:{key}")).collect();
        let claim = Claim::new(Arc::clone(&keys), format!("owner {}", self.owner));
        let claim = Arc::new(if self.reads { claim.shared() } else { claim });
        let number = |number| FencingToken::new(number).unwrap();
        match self.verb {
            Verb::Acquire {
                ttl,
                proposal,
                span,
            } => Request::Acquire {
                claim,
                ttl,
                proposal: number(proposal),
                span,
            },
            Verb::Raise { token } => Request::Raise {
                claim,
                token: number(token),
            },
            Verb::Extend { ttl, token } => Request::Extend {
                claim,
                ttl,
                token: number(token),
            },
            Verb::Heal { ttl, token } => Request::Heal {
                claim,
                ttl,
                token: number(token),
            },
            Verb::Release { keep } => Request::Release {
                claim,
                notify: self.owner > 0,
                keep,
                ttl: Duration::from_mins(3),
            },
            Verb::Inspect | Verb::Wait(_) => Request::Inspect { keys },
        }
    }
}

type Answer = Result<Reply, NodeError>;

pub(crate) fn agree(one: &Answer, other: &Answer) -> bool {
    match (one, other) {
        (
            Ok(Reply::Held {
                value: a,
                remaining: one,
            }),
            Ok(Reply::Held {
                value: b,
                remaining: other,
            }),
        ) => same_holders(a, b) && close(*one, *other),
        (Ok(Reply::Keys(one)), Ok(Reply::Keys(other))) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other)
                    .all(|(one, other)| same_state(one, other))
        }
        (Ok(one), Ok(other)) => one == other,
        (Err(one), Err(other)) => one.cause() == other.cause() && *one.cause() == Cause::Protocol,
        _ => false,
    }
}

fn same_state(one: &KeyState, other: &KeyState) -> bool {
    match (one, other) {
        (
            KeyState::Held {
                value: a,
                remaining: left,
            },
            KeyState::Held {
                value: b,
                remaining: right,
            },
        ) => same_holders(a, b) && close(*left, *right),
        _ => one == other,
    }
}

/// The remaining time of each reader differs, and is not compared.
fn same_holders(one: &[u8], other: &[u8]) -> bool {
    let lines = |value: &[u8]| -> Vec<Vec<u8>> {
        let lines = value.split(|byte| *byte == b'\n');
        lines
            .filter(|line| !line.iter().all(u8::is_ascii_digit))
            .map(<[u8]>::to_vec)
            .collect()
    };
    lines(one) == lines(other)
}

fn close(one: Option<Duration>, other: Option<Duration>) -> bool {
    one.zip(other)
        .map_or(one == other, |(one, other)| one.abs_diff(other) < TOLERANCE)
}

/// A node that only notes its manager, so that other nodes can join that one.
#[derive(Debug)]
struct Membership(Arc<OnceLock<Peers>>);

impl Node for Membership {
    fn name(&self) -> &'static str {
        "member"
    }

    fn join(&self, peers: &Peers) {
        self.0.get_or_init(|| peers.clone());
    }

    fn send(&self, _: Request, _: Responder) {}
}

/// A real node, and two simulated ones: one that answers at once, and one over a network.
pub(crate) struct Nodes<'a> {
    server: &'a RedisServer,
    real: RedisNode,
    near: SimNode,
    far: SimNode,
}

impl<'a> Nodes<'a> {
    /// Returns nodes that belong to a manager with default settings, so they make short counters.
    pub(crate) async fn new(server: &'a RedisServer) -> Self {
        let peers = Arc::default();
        let member = Membership(Arc::clone(&peers));
        unguarded().node(member).observer().build().unwrap();
        let slow = SimNetwork::new().latency(millis(0)..=millis(1));
        let nodes = Self {
            server,
            real: RedisNode::open(&server.url()).unwrap(),
            near: SimNode::new("near"),
            far: SimNode::new("far").over(slow, 3),
        };
        for node in [&nodes.real as &dyn Node, &nodes.near, &nodes.far] {
            node.join(peers.get().unwrap());
            ask(node, Request::Info { max_ttl: None }).await.unwrap();
        }
        nodes
    }

    /// Gives all nodes the same floor, and no counters.
    async fn reset(&self) {
        command(self.server, &["FLUSHALL"]).await;
        command(self.server, &["SET", FLOOR, &format!("{BASE} {BASE}")]).await;
        for node in [&self.near, &self.far] {
            node.set_floor(FencingToken::new(BASE).unwrap());
        }
    }

    /// Lets `time` pass. Returns an error if the nodes then have different numbers of counters.
    async fn wait(&self, time: Duration) -> Result<(), String> {
        let_time_pass(self.server, time).await;
        let real = counters(self.server).await;
        for node in [&self.near, &self.far] {
            node.jump(time);
            if node.counters() != real {
                return Err(format!("{real} counters but {}", node.counters()));
            }
        }
        Ok(())
    }

    /// Sends the same operations to all nodes, with new keys. Returns the first difference.
    pub(crate) async fn compare_answers(
        &self,
        operations: &[Operation],
        case: u64,
    ) -> Result<(), String> {
        self.reset().await;
        for operation in operations {
            if let Verb::Wait(time) = operation.verb {
                self.wait(time).await?;
            }
            let request = operation.request(case);
            let answer = ask(&self.real, request.clone()).await;
            for sim in [
                ask(&self.near, request.clone()).await,
                ask(&self.far, request).await,
            ] {
                if !agree(&answer, &sim) {
                    return Err(format!("{operation:?}: {answer:?} but {sim:?}"));
                }
            }
        }
        Ok(())
    }

    /// Sends all requests before the first is answered, so that they travel together. Extensions
    /// are left out, because they have their own queue.
    async fn carry_out_together(&self, operations: &[Operation], case: u64) -> Result<(), String> {
        self.reset().await;
        let in_order = |operation: &&Operation| !matches!(operation.verb, Verb::Extend { .. });
        let operations: Vec<_> = operations.iter().filter(in_order).collect();
        let answers = join_all(
            operations
                .iter()
                .map(|operation| ask(&self.real, operation.request(case))),
        )
        .await;
        for (operation, answer) in operations.into_iter().zip(answers) {
            let sim = ask(&self.near, operation.request(case)).await;
            if !agree(&answer, &sim) {
                return Err(format!("together, {operation:?}: {answer:?} but {sim:?}"));
            }
        }
        Ok(())
    }
}

/// Compares many random sequences. A failing one is shortened and printed.
pub(crate) async fn compare(server: RedisServer) {
    let runtime = tokio::runtime::Handle::current();
    let cases = move || {
        let nodes = runtime.block_on(Nodes::new(&server));
        let fresh = AtomicU64::new(0);
        let mut runner = TestRunner::new(ProptestConfig {
            cases: 100,
            rng_seed: RngSeed::Fixed(super::seed()),
            failure_persistence: None,
            ..Default::default()
        });
        runner.run(&operations(), |operations| {
            // Each case has its own keys, because cases share a server.
            let case = fresh.fetch_add(2, Ordering::Relaxed);
            let both = async {
                nodes.compare_answers(&operations, case).await?;
                nodes.carry_out_together(&operations, case + 1).await
            };
            runtime.block_on(both).map_err(TestCaseError::fail)
        })
    };
    let done = tokio::task::spawn_blocking(cases).await.unwrap();
    if let Err(failure) = done {
        panic!("{failure}");
    }
}
