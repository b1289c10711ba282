//! The record of a run: requests and answers, faults, and the final contents of the database and
//! the ledger.

pub(crate) mod locks;
pub(crate) mod stock;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::Serialize;

use crate::client::Event;
use crate::clock::{Nanos, now};

pub(crate) use self::locks::{Heard, Locks};
pub(crate) use self::stock::{Asked, Held, Logged, Op, Stored, TEMPORARY_ERRORS, Told, Verdict};

/// A fault, from just before its start to just after its end.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Span {
    pub(crate) name: String,
    pub(crate) from: Nanos,
    pub(crate) to: Nanos,
}

/// The recorder of a run.
#[derive(Debug)]
pub(crate) struct Record {
    started: AtomicU64,
    heard: Mutex<Vec<Heard>>,
    ops: Mutex<Vec<Op>>,
    faults: Mutex<Vec<Span>>,
    without_quorum: Mutex<Option<Range<Nanos>>>,
    done: Mutex<Vec<(Nanos, u64)>>,
    notes: Mutex<Vec<String>>,
    broken: Mutex<Vec<String>>,
}

impl Record {
    pub(crate) fn new() -> Self {
        Self {
            started: AtomicU64::new(now()),
            heard: Mutex::default(),
            ops: Mutex::default(),
            faults: Mutex::default(),
            without_quorum: Mutex::default(),
            done: Mutex::default(),
            notes: Mutex::default(),
            broken: Mutex::default(),
        }
    }

    /// All processes are ready, and the faults may begin.
    pub(crate) fn begin(&self) {
        self.started.store(now(), Ordering::Relaxed);
    }

    /// Adds an event of a lock client.
    pub(crate) fn hears(&self, heard: Heard) {
        if let Some(at) = heard.entered_at() {
            self.counts(at, 1);
        }
        lock(&self.heard).push(heard);
    }

    /// Adds a request with its final outcome.
    pub(crate) fn takes(&self, op: Op) {
        if let Some(Told {
            at,
            verdict: Verdict::Done { .. },
        }) = op.told
        {
            self.counts(at, 1);
        }
        lock(&self.ops).push(op);
    }

    /// Counts successful operations, for the throughput.
    pub(crate) fn counts(&self, at: Nanos, done: u64) {
        lock(&self.done).push((at, done));
    }

    /// Adds a fault.
    pub(crate) fn fault(&self, span: Span) {
        lock(&self.faults).push(span);
    }

    /// Sets the time in which payments had to go on without a quorum.
    pub(crate) fn without_quorum(&self, window: Range<Nanos>) {
        *lock(&self.without_quorum) = Some(window);
    }

    /// Adds a remark to the report.
    pub(crate) fn note(&self, note: impl Into<String>) {
        lock(&self.notes).push(note.into());
    }

    /// Adds a violation that was seen during the run.
    pub(crate) fn broke(&self, what: impl Into<String>) {
        lock(&self.broken).push(what.into());
    }

    /// The end of the last fault so far, or the beginning of the run.
    pub(crate) fn hurt_until(&self) -> Nanos {
        let last = lock(&self.faults).iter().map(|fault| fault.to).max();
        last.unwrap_or_else(|| self.started.load(Ordering::Relaxed))
    }

    /// Whether no operation has succeeded since the last fault.
    pub(crate) fn waits_for_work(&self) -> bool {
        let last = self.hurt_until();
        !lock(&self.done)
            .iter()
            .rev()
            .any(|(at, done)| *done > 0 && *at >= last)
    }

    /// Whether a request so far satisfies `condition`.
    pub(crate) fn has_op(&self, condition: impl FnMut(&Op) -> bool) -> bool {
        lock(&self.ops).iter().any(condition)
    }

    /// Returns the keys that `client` has asked for since `moment`, and has got.
    pub(crate) fn keys_won(&self, client: &str, moment: Nanos) -> BTreeSet<String> {
        let heard = lock(&self.heard);
        let mut entered = BTreeSet::new();
        let mut won = BTreeSet::new();
        for heard in heard.iter().rev().filter(|heard| heard.client == client) {
            match &heard.event {
                Event::Entered { section, .. } => drop(entered.insert(section)),
                Event::Asked { at, .. } if *at < moment => break,
                Event::Asked { section, keys, .. } if entered.contains(section) => {
                    won.extend(keys.iter().cloned());
                }
                _ => {}
            }
        }
        won
    }

    /// Returns how many sections each client is in, and has found valid since the last fault.
    pub(crate) fn valid_sections(&self) -> BTreeMap<String, usize> {
        let mut open = BTreeMap::new();
        let heard = lock(&self.heard);
        for Heard { client, event, .. } in heard.iter() {
            match event {
                Event::Still { section, at, .. } => open.insert((client, section), *at),
                Event::Left { section, .. } => open.remove(&(client, section)),
                _ => None,
            };
        }
        let since = self.hurt_until();
        let mut counts = BTreeMap::new();
        for ((client, _), _) in open.into_iter().filter(|(_, at)| *at > since) {
            *counts.entry(client.clone()).or_default() += 1;
        }
        counts
    }

    /// Returns the whole record, after the end of the run.
    pub(crate) fn finish(&self) -> History {
        History {
            started: self.started.load(Ordering::Relaxed),
            ended: now(),
            locks: Locks::from_heard(std::mem::take(&mut *lock(&self.heard))),
            ops: std::mem::take(&mut *lock(&self.ops)),
            faults: std::mem::take(&mut *lock(&self.faults)),
            without_quorum: lock(&self.without_quorum).take(),
            done: std::mem::take(&mut *lock(&self.done)),
            notes: std::mem::take(&mut *lock(&self.notes)),
            broken: std::mem::take(&mut *lock(&self.broken)),
            writes: Vec::new(),
            stored: Vec::new(),
            logged: Vec::new(),
            held: Vec::new(),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The record of a finished run.
#[derive(Debug)]
pub(crate) struct History {
    pub(crate) started: Nanos,
    pub(crate) ended: Nanos,
    pub(crate) locks: Locks,
    pub(crate) ops: Vec<Op>,
    pub(crate) faults: Vec<Span>,
    /// The time in which payments had to go on without a quorum.
    pub(crate) without_quorum: Option<Range<Nanos>>,
    /// The number of successful operations, by time.
    pub(crate) done: Vec<(Nanos, u64)>,
    pub(crate) notes: Vec<String>,
    /// Violations that were seen during the run.
    pub(crate) broken: Vec<String>,
    /// Accepted writes in the ledger, by key and in order.
    pub(crate) writes: Vec<crate::ledger::Accepted>,
    /// The records in the database.
    pub(crate) stored: Vec<Stored>,
    /// The log in the database, by record and version.
    pub(crate) logged: Vec<Logged>,
    /// The holds in the database.
    pub(crate) held: Vec<Held>,
}

impl History {
    /// The number of all successful operations.
    pub(crate) fn total(&self) -> u64 {
        self.done.iter().map(|(_, done)| done).sum()
    }
}
