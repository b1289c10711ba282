//! Scenarios with one node that has several servers: a primary behind Sentinels, or a cluster.
//!
//! Some clients stay connected for the whole round. Others are new processes, which know nothing of
//! earlier faults. A round is a series of episodes. After each episode the servers recover, and
//! each connected client must get locks again.

mod clients;
mod cluster;
mod machines;
mod sentinels;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use testkit::RedisServer;

use super::Settings;
use super::locks::{history, keys};
use crate::faults::Fault;
use crate::plan::Step;
use crate::record::{History, Record};

/// The number of locks.
const KEYS: usize = 8;

/// The kind of node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topology {
    Sentinels,
    Cluster,
}

/// What both scenarios need for a round.
struct Round<'a> {
    settings: &'a Settings,
    length: Duration,
    record: &'a Arc<Record>,
    ledger: &'a RedisServer,
    rng: StdRng,
}

pub(super) async fn run(
    topology: Topology,
    settings: &Settings,
    length: Duration,
    record: &Arc<Record>,
) -> anyhow::Result<History> {
    let ledger = RedisServer::start().await?;
    let round = Round {
        settings,
        length,
        record,
        ledger: &ledger,
        rng: StdRng::seed_from_u64(settings.seed),
    };
    match topology {
        Topology::Sentinels => sentinels::run(round).await?,
        Topology::Cluster => cluster::run(round).await?,
    }
    history(record, &ledger, &keys(KEYS)).await
}

impl Round<'_> {
    /// Returns a random time in this range of milliseconds.
    fn time(&mut self, millis: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.rng.random_range(millis))
    }
}

/// Faults that overlap.
#[derive(Default)]
struct Episode {
    steps: Vec<Step>,
}

impl Episode {
    fn add(&mut self, at: Duration, lasts: Duration, fault: impl Fault + 'static) {
        self.steps.push(Step {
            lane: self.steps.len(),
            at,
            lasts,
            fault: Box::new(fault),
        });
    }
}
