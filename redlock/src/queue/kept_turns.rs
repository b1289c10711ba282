//! Lets a loop keep its turn.
//!
//! A lease is handed from task to task only if the next task is already waiting, and a loop asks
//! only after it has dropped its guard. So if a process is known to ask again at once, the claim of
//! a dropped guard stays on the nodes for a moment, and the next request takes it over.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::release::ReleaseOptions;
use super::{Keys, WaitQueue};
use crate::background;
use crate::clock::Moment;
use crate::key_cache::KeyCache;
use crate::lease::Lease;
use crate::metrics;
use crate::mutex::Mutex;
use crate::protocol::limits::LockOptions;

/// A request belongs to a loop if it comes this soon after a dropped guard. A claim is kept for as
/// long, plus up to one step of tokio's timer.
const LOOP_GAP: Duration = Duration::from_millis(1);
/// How long a turn's timer keeps running without a drop, so that not every drop has to start one.
const TIMER_IDLE_TIMEOUT: Duration = Duration::from_millis(5);

/// The loops of one manager, and the claims that are kept for them.
#[derive(Default)]
pub(super) struct KeptTurns {
    habits: KeyCache<Habit>,
    /// Each entry lasts as long as its timer.
    ///
    /// NOTE: release a claim before unlocking this. Otherwise a process that is exiting could find
    /// neither the claim nor its release, and a request could get ahead of that release.
    turns: Mutex<BTreeMap<Keys, KeptTurn>>,
}

/// How this process uses one contended lock.
#[derive(Clone, Copy)]
struct Habit {
    /// When a guard was last dropped.
    dropped_at: Moment,
    /// Whether the latest request came right after a drop.
    is_loop: bool,
}

struct KeptTurn {
    /// The lease of the dropped guard, until a request takes it over.
    lease: Option<Lease>,
    dropped_at: Moment,
}

impl WaitQueue {
    /// Whether this process locks `keys` in a loop that drops its guards.
    pub(crate) fn is_loop(&self, keys: &[String]) -> bool {
        let habit = self.kept_turns.habits.get(keys);
        habit.is_some_and(|habit| habit.is_loop)
    }

    /// Keeps the claim of `lease`, whose guard was dropped while it was valid, if the next request
    /// is likely to take it over. Returns whether it does.
    ///
    /// A loop keeps its turn only among loops, because other waiters would only wait longer.
    pub(crate) fn keep_turn(self: &Arc<Self>, lease: &Lease, now: Moment) -> bool {
        let keys = lease.claim().keys();
        let is_loop = self.is_loop(keys);
        let habit = Habit {
            dropped_at: now,
            is_loop,
        };
        self.kept_turns.habits.update(&**keys, |_| Some(habit));
        let is_useful = is_loop
            && lease.has_next_token(now)
            && self.contention.has_only_loops_as_rivals(keys, now)
            && !self.has_waiting_tasks(keys);
        // Without a runtime, nothing would notice that the process is about to exit.
        let Some(runtime) = Handle::try_current().ok().filter(|_| is_useful) else {
            return false;
        };
        let turn = KeptTurn {
            lease: Some(lease.clone()),
            dropped_at: now,
        };
        let mut turns = self.kept_turns.turns.lock();
        if let Some(earlier) = turns.insert(Arc::clone(keys), turn) {
            self.release_kept(earlier.lease);
        } else {
            drop(turns);
            self.start_turn_timer(keys, &runtime);
        }
        true
    }

    /// Notes a request for `keys` that may wait, and returns its lease if it can continue a kept
    /// turn. Any other kept claim that would block the request is released.
    pub(crate) fn continue_kept_turn(
        self: &Arc<Self>,
        keys: &Keys,
        options: LockOptions,
        now: Moment,
    ) -> Option<Lease> {
        let KeptTurns { habits, turns } = &self.kept_turns;
        let mut turns = turns.lock();
        let kept = turns.get_mut(keys).and_then(|turn| turn.lease.take());
        habits.update(&**keys, |habit| {
            let dropped_at = habit?.dropped_at;
            let is_loop = kept.is_some() || now.since(dropped_at) < LOOP_GAP;
            Some(Habit {
                dropped_at,
                is_loop,
            })
        });
        let Some(next) = kept
            .as_ref()
            .and_then(|lease| lease.lease_for_next_task(options))
        else {
            self.release_kept(kept);
            self.release_kept_on(&mut turns, keys);
            return None;
        };
        drop(turns);
        self.record_holder(&next);
        metrics::increment_counter("redlock_handovers_total", None, 1);
        Some(next)
    }

    /// Releases the kept claims that include one of `keys`, which must be sorted.
    pub(crate) fn end_kept_turns_on(self: &Arc<Self>, keys: &[String]) {
        self.release_kept_on(&mut self.kept_turns.turns.lock(), keys);
    }

    /// Releases all kept claims. A later drop starts a new timer, which notices if its runtime is
    /// already shutting down.
    pub(crate) fn end_kept_turns(self: &Arc<Self>) {
        let mut turns = self.kept_turns.turns.lock();
        while let Some((_, turn)) = turns.pop_first() {
            self.release_kept(turn.lease);
        }
    }

    fn release_kept_on(self: &Arc<Self>, turns: &mut BTreeMap<Keys, KeptTurn>, wanted: &[String]) {
        for (keys, turn) in turns {
            if keys.iter().any(|key| wanted.binary_search(key).is_ok()) {
                self.release_kept(turn.lease.take());
            }
        }
    }

    fn release_kept(self: &Arc<Self>, lease: Option<Lease>) {
        if let Some(lease) = lease {
            self.hand_over_or_release(&lease, ReleaseOptions::default(), self.nodes.clock.now());
        }
    }

    /// Starts the timer on the background thread, because the caller's `runtime` may be blocked.
    /// That runtime gets a task which only notices its shutdown.
    fn start_turn_timer(self: &Arc<Self>, keys: &Keys, runtime: &Handle) {
        let (done, timer) = oneshot::channel();
        let (queue, keys) = (Arc::downgrade(self), Arc::clone(keys));
        let at_shutdown = EndTurnsOnDrop(Weak::clone(&queue));
        background::spawn(self.nodes.clock, async move {
            while queue
                .upgrade()
                .is_some_and(|queue| queue.check_kept_turn(&keys))
            {
                tokio::time::sleep(LOOP_GAP).await;
            }
            let _ = done.send(());
        });
        runtime.spawn(async move {
            if timer.await.is_ok() {
                at_shutdown.disarm();
            }
        });
    }

    /// Releases the claim on `keys` if no request has come for it in time. Returns whether the
    /// turn's timer is still needed.
    fn check_kept_turn(self: &Arc<Self>, keys: &Keys) -> bool {
        let mut turns = self.kept_turns.turns.lock();
        let now = self.nodes.clock.now();
        let is_running = turns.get(keys).is_some_and(|turn| {
            let limit = if turn.lease.is_some() {
                LOOP_GAP
            } else {
                TIMER_IDLE_TIMEOUT
            };
            now.since(turn.dropped_at) < limit
        });
        if !is_running {
            self.release_kept(turns.remove(keys).and_then(|turn| turn.lease));
        }
        is_running
    }
}

/// Releases the kept claims if the caller's runtime shuts down, as it does when `main` returns.
struct EndTurnsOnDrop(Weak<WaitQueue>);

impl EndTurnsOnDrop {
    fn disarm(mut self) {
        self.0 = Weak::new();
    }
}

impl Drop for EndTurnsOnDrop {
    fn drop(&mut self) {
        if let Some(queue) = self.0.upgrade() {
            queue.end_kept_turns();
            queue.nodes.block_until_releases_delivered();
        }
    }
}
