//! The scenarios of the lock alone.

use std::sync::Arc;
use std::time::Duration;

use super::super::interop::InteropStage;
use super::super::locks::{LockStage, LockWorld};
use super::super::topology::Topology;
use super::super::world::Servers;
use super::super::{Scenario, Stage};
use super::{anywhere, containers, python};
use crate::client::Habits;
use crate::faults::client::{How as MemberHow, MemberFault};
use crate::faults::clock::{self, ClockFault, Push};
use crate::faults::link::{LinkFault, Trouble};
use crate::faults::node::{How, Node, NodeFault, QuorumLoss};
use crate::invariants::Invariant::{self, Exclusion, Recovery, StaleWrites, Tokens, Writers};
use crate::plan::Choice;

const LOCKS: &[Invariant] = &[Exclusion, Tokens, StaleWrites, Recovery];

/// Clocks that are wrong by more than the drift may break exclusion, but never the ledger. In this
/// case only tokens that nodes granted must grow: see the table in the README.
const WITHOUT_CLOCKS: &[Invariant] = &[Tokens, StaleWrites, Recovery];

/// These scenarios check by themselves that each client works again after the faults.
const CHECKS_OWN_RECOVERY: &[Invariant] = &[Exclusion, Tokens, StaleWrites];

const HABITS: Habits = Habits {
    short_ms: 8,
    long: 8,
    to_the_end: 8,
    dropped: 100,
    several: 30,
    reads: 0,
};

/// Leases that took long to get are held until their end, because a wrong validity shows there.
const STUBBORN: Habits = Habits {
    short_ms: 8,
    long: 50,
    to_the_end: 800,
    dropped: 50,
    several: 0,
    reads: 0,
};

/// No section is long. So if a writer waits for its full time, it was passed over.
const READERS: Habits = Habits {
    short_ms: 8,
    long: 0,
    to_the_end: 0,
    dropped: 50,
    several: 0,
    reads: 900,
};

fn stage(menu: fn(&LockWorld) -> Vec<Choice>) -> LockStage {
    LockStage {
        nodes: 5,
        servers: Servers::Forgetful,
        links: false,
        clients: 3,
        keys: 2,
        tasks: 2,
        node_timeout: Duration::from_millis(100),
        pause_ms: 20,
        quarantine: true,
        distributes: false,
        habits: HABITS,
        lanes: 2,
        menu,
    }
}

fn scenario(name: &'static str, about: &'static str, stage: LockStage) -> Scenario {
    let (length, holds) = (Duration::from_secs(8), LOCKS);
    Scenario {
        name,
        about,
        length,
        holds,
        stage: Stage::Locks(stage),
        needs: anywhere,
    }
}

/// Six clients on this many `nodes`. Some sections are long, so that a loss finds a lock held.
fn losing_keys(name: &'static str, about: &'static str, nodes: usize) -> Scenario {
    let stage = LockStage {
        nodes,
        clients: 6,
        keys: 4,
        habits: Habits {
            to_the_end: 30,
            several: 0,
            ..HABITS
        },
        lanes: 1,
        ..stage(lost_keys)
    };
    Scenario {
        length: Duration::from_secs(18),
        ..scenario(name, about, stage)
    }
}

pub(super) fn all() -> Vec<Scenario> {
    let wait = Duration::from_secs(1);
    vec![
        scenario(
            "lock-killed",
            "up to two of five nodes die and come back with their data",
            LockStage {
                servers: Servers::Durable,
                ..stage(killed)
            },
        ),
        scenario(
            "lock-forgetful",
            "nodes die one after another and come back without a key",
            LockStage {
                lanes: 1,
                ..stage(forgetful)
            },
        ),
        losing_keys(
            "lock-lost-keys",
            "two of three nodes are flushed or evict keys",
            3,
        ),
        losing_keys(
            "lock-lost-keys-alone",
            "the only node is flushed or evicts keys",
            1,
        ),
        scenario(
            "lock-hung",
            "up to two of five nodes hang (SIGSTOP)",
            LockStage {
                keys: 1,
                ..stage(hung)
            },
        ),
        Scenario {
            holds: &[Exclusion, Tokens, StaleWrites, Recovery, Writers],
            ..scenario(
                "lock-shared",
                "four clients read, and two of them also write, while up to two of five nodes die or hang",
                LockStage {
                    clients: 4,
                    keys: 1,
                    tasks: 8,
                    servers: Servers::Durable,
                    habits: READERS,
                    ..stage(hurt)
                },
            )
        },
        scenario(
            "lock-majority",
            "up to four of five nodes die, hang or forget at the same time",
            LockStage {
                lanes: 4,
                ..stage(majority)
            },
        ),
        scenario(
            "lock-slow",
            "the ways of single clients to their nodes are slow",
            // Without pauses, the fast client would always get the lock.
            LockStage {
                links: true,
                keys: 1,
                tasks: 1,
                node_timeout: wait,
                pause_ms: 1_500,
                habits: STUBBORN,
                lanes: 1,
                ..stage(slow)
            },
        ),
        scenario(
            "lock-partition",
            "black holes in one direction or both, and resets, between clients and nodes",
            LockStage {
                links: true,
                lanes: 3,
                ..stage(partition)
            },
        ),
        scenario(
            "lock-cut-off",
            "up to two nodes are cut off from all clients, in one direction or both",
            LockStage {
                links: true,
                ..stage(cut_off)
            },
        ),
        scenario(
            "lock-clients",
            "clients are stopped for longer than a lease, killed, and drop what they wait for",
            stage(clients),
        ),
        Scenario {
            length: Duration::from_secs(16),
            holds: CHECKS_OWN_RECOVERY,
            ..scenario(
                "lock-workers",
                "four workers distribute ten keys, and are killed, paused, restarted and cut off, while nodes die",
                LockStage {
                    nodes: 3,
                    links: true,
                    clients: 4,
                    keys: 10,
                    tasks: 1,
                    distributes: true,
                    lanes: 3,
                    ..stage(workers)
                },
            )
        },
        Scenario {
            holds: WITHOUT_CLOCKS,
            needs: clock::available,
            ..scenario(
                "lock-clocks",
                "clocks of nodes are pushed ahead, back, too fast and too slow (libfaketime)",
                LockStage {
                    servers: Servers::Clocked,
                    tasks: 1,
                    quarantine: false,
                    lanes: 1,
                    ..stage(clocks)
                },
            )
        },
        Scenario {
            needs: containers,
            ..scenario(
                "lock-containers",
                "nodes in containers are paused, killed and taken off the network",
                LockStage {
                    nodes: 3,
                    servers: Servers::Containers,
                    quarantine: true,
                    lanes: 1,
                    ..stage(in_containers)
                },
            )
        },
        Scenario {
            name: "lock-sentinel",
            about: "a machine is cut off or dies with its server, Sentinel and clients, or the primary fails together with a Sentinel",
            length: Duration::from_secs(40),
            holds: CHECKS_OWN_RECOVERY,
            stage: Stage::Topology(Topology::Sentinels),
            needs: anywhere,
        },
        Scenario {
            name: "lock-cluster",
            about: "a cluster's shards restart, are flushed, fail over with and without a loss, or freeze; slots move, and a shard joins and leaves an address that is reused",
            length: Duration::from_secs(15),
            holds: CHECKS_OWN_RECOVERY,
            stage: Stage::Topology(Topology::Cluster),
            needs: anywhere,
        },
        Scenario {
            name: "interop",
            about: "pottery, redlock-py, rslock and ours contend for one counter while nodes fail",
            length: Duration::from_secs(8),
            holds: LOCKS,
            stage: Stage::Interop(InteropStage {
                nodes: 5,
                ours: 2,
                menu: under_fire,
            }),
            needs: python,
        },
    ]
}

fn nodes(world: &LockWorld, lasts: std::ops::RangeInclusive<u64>, how: How) -> Choice {
    let nodes = world.nodes.nodes.clone();
    Choice::new(lasts, nodes.len(), move |target| NodeFault {
        node: nodes[target].clone(),
        how,
    })
}

fn killed(world: &LockWorld) -> Vec<Choice> {
    vec![nodes(world, 200..=2_500, How::KillAndReturn)]
}

fn forgetful(world: &LockWorld) -> Vec<Choice> {
    vec![nodes(world, 10..=800, How::KillAndForget)]
}

/// Each loss is followed by a restart guard of 6 s, so the next one waits until locks are granted
/// again.
fn lost_keys(world: &LockWorld) -> Vec<Choice> {
    let loss = |how| {
        let nodes = world.nodes.nodes.clone();
        Choice::new(6_300..=6_800, nodes.len(), move |first| {
            let mut nodes = nodes.clone();
            nodes.rotate_left(first);
            QuorumLoss::of_keys(&nodes, how)
        })
    };
    vec![loss(How::Flush), loss(How::Evict)]
}

fn hung(world: &LockWorld) -> Vec<Choice> {
    vec![nodes(world, 200..=3_000, How::Stop)]
}

fn hurt(world: &LockWorld) -> Vec<Choice> {
    vec![
        nodes(world, 200..=1_500, How::KillAndReturn),
        nodes(world, 200..=1_500, How::Stop),
    ]
}

fn majority(world: &LockWorld) -> Vec<Choice> {
    vec![
        nodes(world, 10..=1_500, How::KillAndForget),
        nodes(world, 200..=2_500, How::Stop),
    ]
}

/// All clients but one are slow. They get the lock late, and the fast one asks as soon as a lease
/// ends.
fn slow(world: &LockWorld) -> Vec<Choice> {
    let links = world.links.clone();
    let by = Duration::from_millis(300);
    let but_one = move |target: usize| {
        let others = links
            .iter()
            .enumerate()
            .filter(|(number, _)| *number != target);
        LinkFault {
            links: others.flat_map(|(_, links)| links.clone()).collect(),
            trouble: Trouble::Slow(by),
        }
    };
    vec![Choice::new(3_000..=5_000, world.links.len(), but_one)]
}

fn partition(world: &LockWorld) -> Vec<Choice> {
    let single: Vec<_> = world.links.iter().flatten().cloned().collect();
    let count = single.len();
    let trouble = |lasts, trouble| {
        let single = single.clone();
        let one = move |target: usize| LinkFault {
            links: vec![Arc::clone(&single[target])],
            trouble,
        };
        Choice::new(lasts, count, one)
    };
    vec![
        trouble(200..=2_500, Trouble::BlackHole),
        trouble(200..=2_500, Trouble::NoReplies),
        trouble(200..=2_500, Trouble::NoRequests),
        trouble(10..=50, Trouble::Reset),
    ]
}

/// All connections to a node at once, as if the node had lost its network.
fn cut_off(world: &LockWorld) -> Vec<Choice> {
    let trouble = |lasts, trouble| {
        let links = world.links.clone();
        let all_to = move |node: usize| LinkFault {
            links: links.iter().map(|of| of[node].clone()).collect(),
            trouble,
        };
        Choice::new(lasts, world.nodes.nodes.len(), all_to)
    };
    vec![
        trouble(500..=2_500, Trouble::BlackHole),
        trouble(500..=2_500, Trouble::NoReplies),
        trouble(500..=2_500, Trouble::NoRequests),
        trouble(200..=1_000, Trouble::NoRequestsThenReset),
    ]
}

fn member(world: &LockWorld, lasts: std::ops::RangeInclusive<u64>, how: MemberHow) -> Choice {
    let clients = world.clients.clone();
    Choice::new(lasts, clients.len(), move |target| MemberFault {
        member: clients[target].clone(),
        how: how.clone(),
    })
}

fn clients(world: &LockWorld) -> Vec<Choice> {
    vec![
        member(world, 2_200..=3_500, MemberHow::Pause),
        member(world, 100..=500, MemberHow::Kill),
        member(world, 10..=20, MemberHow::DropFutures),
    ]
}

/// Only the first node dies, so that a new process finds a quorum.
fn workers(world: &LockWorld) -> Vec<Choice> {
    let (links, node) = (world.links.clone(), world.nodes.nodes[0].clone());
    vec![
        member(world, 10..=500, MemberHow::Kill),
        member(world, 1_500..=3_000, MemberHow::Kill),
        member(world, 2_200..=3_500, MemberHow::Pause),
        member(world, 10..=1_000, MemberHow::Restart),
        Choice::new(500..=3_000, links.len(), move |target| LinkFault {
            links: links[target].clone(),
            trouble: Trouble::BlackHole,
        }),
        Choice::new(200..=1_500, 1, move |_| NodeFault {
            node: node.clone(),
            how: How::KillAndForget,
        }),
    ]
}

fn clocks(world: &LockWorld) -> Vec<Choice> {
    let push = |push| {
        let clocks = world.nodes.clocked();
        // Changes one clock, or all clocks but one.
        let some = move |target: usize| {
            let (one, rest): (Vec<_>, Vec<_>) = clocks
                .iter()
                .cloned()
                .partition(|(clock, _)| clock.number == target + 1);
            ClockFault::new(if target == 0 { rest } else { one }, push)
        };
        Choice::new(500..=2_000, world.nodes.clocks.len(), some)
    };
    [Push::Forward, Push::Back, Push::Fast, Push::Slow]
        .map(push)
        .into()
}

fn in_containers(world: &LockWorld) -> Vec<Choice> {
    vec![
        nodes(world, 500..=2_500, How::Stop),
        nodes(world, 100..=500, How::KillAndReturn),
        nodes(world, 500..=2_000, How::Disconnect),
    ]
}

fn under_fire(nodes: &[Arc<Node>]) -> Vec<Choice> {
    let fault = |lasts, how| {
        let nodes = nodes.to_vec();
        Choice::new(lasts, nodes.len(), move |target| NodeFault {
            node: nodes[target].clone(),
            how,
        })
    };
    vec![
        fault(300..=2_000, How::Stop),
        fault(200..=1_000, How::KillAndReturn),
    ]
}
