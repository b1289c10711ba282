//! Sends a request to two instances at once, compares their answers, and records one outcome.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::oneshot;

use super::Counter;
use super::retry::carry_through;
use crate::record::{Op, Record, Verdict};
use crate::requests::Question;

/// Refusals that no request gets if its twin is carried out: the cause would have refused both.
const NOT_FOR_TWINS: [&str; 3] = ["hold_not_found", "hold_expired", "request_conflict"];

/// Where the twins of a buyer go.
#[derive(Clone)]
pub(super) struct Twins {
    pub(super) buyer: u64,
    /// Whether Redis answers plain locks. Their levels then differ from those in the log.
    pub(super) is_resident: bool,
    pub(super) counters: Arc<[Counter]>,
    pub(super) record: Arc<Record>,
}

impl Twins {
    /// Ends when both twins have their outcome. `done` is told as soon as one was carried out.
    pub(super) async fn send(self, question: Question, seed: u64, done: oneshot::Sender<()>) {
        let mut rng = StdRng::seed_from_u64(seed);
        let first = rng.random_range(0..self.counters.len());
        let twin = |number: usize| {
            let (question, counters) = (question.clone(), &self.counters);
            let mut rng = StdRng::seed_from_u64(rng.random());
            let (buyer, counter) = (self.buyer, (first + number) % counters.len());
            async move { carry_through(buyer, question, counters, counter, &mut rng).await }
        };
        let mut running: FuturesUnordered<_> = (0..2).map(twin).collect();
        let (mut done, mut ended) = (Some(done), Vec::new());
        while let Some(op) = running.next().await {
            if let Some(done) = done.take_if(|_| matches!(op.verdict(), Verdict::Done { .. })) {
                let _ = done.send(());
            }
            ended.push(op);
        }
        ended.sort_by_key(rank);
        if let Ok([kept, dropped]) = <[Op; 2]>::try_from(ended) {
            self.note(kept, &dropped);
        }
    }

    fn note(&self, kept: Op, dropped: &Op) {
        if self.disagree(&kept, dropped) {
            let other = &dropped.told;
            self.record.broke(format!(
                "twins got different answers: {kept:?} and {other:?}"
            ));
        }
        self.record.takes(Op {
            at: kept.at.min(dropped.at),
            attempts: kept.attempts + dropped.attempts,
            ..kept
        });
    }

    fn disagree(&self, kept: &Op, dropped: &Op) -> bool {
        let Verdict::Done { records } = kept.verdict() else {
            return false;
        };
        match dropped.verdict() {
            Verdict::Done { .. } if self.is_resident && kept.asked.may_be_promised() => false,
            Verdict::Done { records: others } => records != others,
            Verdict::Refused { code } => NOT_FOR_TWINS.contains(&code.as_str()),
            Verdict::Unknown => false,
        }
    }
}

/// The twin with the smaller rank has the outcome of both. A request counts as refused only if both
/// were.
fn rank(op: &Op) -> u8 {
    match op.verdict() {
        Verdict::Done { .. } => 0,
        Verdict::Unknown => 1,
        Verdict::Refused { .. } => 2,
    }
}
