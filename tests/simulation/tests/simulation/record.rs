//! The events in order, and the invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use redlock::{FencingToken, Lease, LockError, SimCounts};
use tokio::time::Instant;

/// The results of one seed or of many.
#[derive(Debug, Default)]
pub(crate) struct Report {
    pub(crate) history: Vec<String>,
    pub(crate) violations: Vec<String>,
    pub(crate) met: Met,
}

/// How often interesting cases occurred.
#[derive(Clone, Debug, Default)]
pub(crate) struct Met {
    pub(crate) counts: BTreeMap<&'static str, u64>,
}

/// The cases that a run over all seeds must have.
pub(crate) const WANTED: [&str; 20] = [
    "acquisition",
    "contention",
    "crash",
    "crash that lost all data",
    "dropped request",
    "expiry",
    "extension",
    "hand-over",
    "heal",
    "late grant",
    "loss",
    "lost by deadline",
    "lost by max hold",
    "lost by quorum",
    "lost list",
    "quarantine",
    "readers together",
    "release sent again",
    "unwritable list",
    "write-back",
];

impl Met {
    pub(crate) fn count(&mut self, what: &'static str, times: u64) {
        *self.counts.entry(what).or_default() += times;
    }

    pub(crate) fn count_node(&mut self, counts: SimCounts) {
        self.count("crash", counts.crashes);
        self.count("release sent again", counts.repeated_releases);
        self.count("expiry", counts.expiries);
        self.count("heal", counts.heals);
        self.count("late grant", counts.late_grants);
        self.count("loss", counts.losses);
        self.count("write-back", counts.write_backs);
    }

    pub(crate) fn missing(&self, wanted: &[&'static str]) -> Vec<&'static str> {
        wanted
            .iter()
            .copied()
            .filter(|what| self.counts.get(what).is_none_or(|times| *times == 0))
            .collect()
    }
}

impl Report {
    /// Adds the report of another seed.
    pub(crate) fn add(&mut self, of: Self, seed: u64, bug: Option<&str>) {
        if !of.violations.is_empty() {
            let bug = bug.map(|bug| format!(" --bug {bug}")).unwrap_or_default();
            self.violations.extend(
                of.violations
                    .iter()
                    .map(|violation| format!("seed {seed}: {violation}")),
            );
            self.violations.push(format!(
                "replay it: cargo xtask simulate --seed {seed}{bug}"
            ));
        }
        of.met
            .counts
            .into_iter()
            .for_each(|(what, times)| self.met.count(what, times));
    }
}

/// The recorder of a world, with its invariants.
#[derive(Debug)]
pub(crate) struct Record {
    start: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    report: Report,
    /// The present critical sections, by number.
    inside: BTreeMap<u64, Inside>,
    last: u64,
    /// Tokens of completed acquisitions, by key.
    tokens: BTreeMap<&'static str, BTreeSet<FencingToken>>,
    /// The largest token of a writer, by key.
    written: BTreeMap<&'static str, FencingToken>,
    /// The claims of all leases so far.
    claims: BTreeSet<String>,
}

#[derive(Debug)]
struct Inside {
    keys: &'static [&'static str],
    reads: bool,
    lease: Lease,
}

/// A request, with the tokens that were complete before it.
pub(crate) struct Asked {
    who: String,
    keys: &'static [&'static str],
    reads: bool,
    floor: Option<FencingToken>,
}

/// A critical section. It ends when this value is dropped.
pub(crate) struct Section<'a> {
    record: &'a Record,
    number: u64,
    who: String,
}

impl Record {
    pub(crate) fn new() -> Self {
        Self {
            start: Instant::now(),
            state: Mutex::default(),
        }
    }

    pub(crate) fn note(&self, what: impl fmt::Display) {
        let at = self.start.elapsed();
        self.state()
            .report
            .history
            .push(format!("{at:>12.3?} {what}"));
    }

    pub(crate) fn met(&self, what: &'static str) {
        self.state().report.met.count(what, 1);
    }

    pub(crate) fn violated(&self, what: impl fmt::Display) {
        self.note(format!("VIOLATED: {what}"));
        let at = self.start.elapsed();
        self.state()
            .report
            .violations
            .push(format!("{at:?}: {what}"));
    }

    pub(crate) fn refused(&self, who: &str, error: &LockError) {
        let text = error.to_string();
        self.note(format!("{who}: {text}"));
        if text.contains("started recently") {
            self.met("quarantine");
        }
        let last = match error {
            LockError::TimedOut { last, .. } => last,
            other => other,
        };
        if matches!(last, LockError::Contended { .. }) {
            self.met("contention");
        }
    }

    pub(crate) fn asks(&self, who: String, keys: &'static [&'static str], reads: bool) -> Asked {
        self.note(format!(
            "{who} asks for {keys:?}{}",
            if reads { ", shared" } else { "" }
        ));
        let state = self.state();
        // Readers of a process share their token, so only writers before them count.
        let largest = |key| {
            if reads {
                state.written.get(key)
            } else {
                state.tokens.get(key).and_then(BTreeSet::last)
            }
        };
        let floor = keys.iter().filter_map(largest).max().copied();
        Asked {
            who,
            keys,
            reads,
            floor,
        }
    }

    /// Checks tokens and exclusion when a client enters a section.
    pub(crate) fn enters(&self, asked: Asked, lease: &Lease) -> Section<'_> {
        let Asked {
            who,
            keys,
            reads,
            floor,
        } = asked;
        let token = lease.fence();
        self.note(format!(
            "{who} has {keys:?} with {token} for {:?}",
            lease.validity()
        ));
        self.met("acquisition");
        let mut broken = Vec::new();
        let mut state = self.state();
        if floor.is_some_and(|floor| token <= floor) {
            broken.push(format!(
                "{who} got token {token}, but {floor:?} was complete before it asked"
            ));
        }
        for key in keys {
            let is_new = state.tokens.entry(key).or_default().insert(token);
            if !reads {
                state
                    .written
                    .entry(key)
                    .and_modify(|largest| *largest = token.max(*largest))
                    .or_insert(token);
            }
            if !reads && !is_new {
                broken.push(format!(
                    "{who} got token {token} of {key}, which another client has"
                ));
            }
        }
        let mut together = 0;
        for (number, other) in &state.inside {
            let has_same = keys.iter().any(|key| other.keys.contains(key));
            if !has_same || !other.lease.is_valid() || !lease.is_valid() {
                continue;
            }
            if reads && other.reads {
                together += 1;
                continue;
            }
            broken.push(format!(
                "two guards of {keys:?} are valid at the same time: {who}'s and number {number}"
            ));
        }
        state.report.met.count("readers together", together);
        // Nodes grant each claim once. If it appears again, the lease was handed on.
        if !state.claims.insert(claim(lease)) && !reads {
            state.report.met.count("hand-over", 1);
        }
        state.last += 1;
        let number = state.last;
        state.inside.insert(
            number,
            Inside {
                keys,
                reads,
                lease: lease.clone(),
            },
        );
        drop(state);
        broken.into_iter().for_each(|what| self.violated(what));
        Section {
            record: self,
            number,
            who,
        }
    }

    pub(crate) fn finish(self) -> Report {
        self.state
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner)
            .report
    }

    pub(crate) fn count(&self, counts: SimCounts) {
        self.state().report.met.count_node(counts);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The claim of `lease` on the nodes, from its debug output.
fn claim(lease: &Lease) -> String {
    let shown = format!("{lease:?}");
    let value = shown
        .split_once("value: \"")
        .and_then(|(_, rest)| rest.split_once('"'));
    value.unwrap_or_else(|| panic!("{shown}")).0.to_owned()
}

impl Section<'_> {
    pub(crate) fn note(&self, what: impl fmt::Display) {
        self.record.note(format!("{} {what}", self.who));
    }
}

impl Drop for Section<'_> {
    /// The guard must still exist, because it does not protect later work.
    fn drop(&mut self) {
        self.record
            .note(format!("{} leaves number {}", self.who, self.number));
        self.record.state().inside.remove(&self.number);
    }
}
