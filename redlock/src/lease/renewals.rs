//! The background task that renews a manager's leases and notices when they expire.
//!
//! All leases share one schedule, which lists each of them at most once. The task starts with the
//! first lease, and stops when the manager is dropped.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

use super::Lease;
use crate::background;
use crate::clock::{Clock, Moment};
use crate::mutex::Mutex;
use crate::protocol::renewal::renewal_retry_delay;

/// Timers stop while a computer sleeps, so the task checks the clock at least this often while
/// there are leases.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// After a stall, every lease is due at once. Renewals are limited because sending more requests
/// would not make the responses arrive any sooner.
const MAX_CONCURRENT_RENEWALS: usize = 1024;
/// The task sleeps at least this long, so that leases that fall due close together are renewed in
/// one call.
const RENEWAL_BATCH_WINDOW: Duration = Duration::from_millis(4);

/// The renewal schedule for all leases of a manager.
pub(crate) struct Renewals {
    clock: Clock,
    schedule: Mutex<Schedule>,
    changed: Notify,
    /// Notified when a node has moved to another primary.
    moves: Arc<Notify>,
}

#[derive(Default)]
struct Schedule {
    due: BTreeMap<(Moment, u64), Lease>,
    task: Option<AbortHandle>,
    /// When the task will next wake up on its own. A lease that is due after that does not need to
    /// wake it.
    wakes_at: Option<Moment>,
}

impl Renewals {
    pub(crate) fn new(clock: Clock, moves: Arc<Notify>) -> Arc<Self> {
        Arc::new(Self {
            clock,
            schedule: Mutex::default(),
            changed: Notify::new(),
            moves,
        })
    }

    /// Schedules the next check of `lease`, unless the lease is over. Also starts the task if it is
    /// not running, which can happen again because the task ends with its runtime.
    pub(crate) fn schedule(self: &Arc<Self>, lease: &Lease) {
        let mut schedule = self.schedule.lock();
        // Compute the due time while the schedule is locked. Otherwise a lease that ends now could
        // be added again after `unschedule` has removed it.
        let Some(at) = lease.next_renewal_check_at() else {
            return;
        };
        let id = lease.inner.id;
        if let Some(old) = lease.inner.state.lock().scheduled_at.replace(at) {
            schedule.due.remove(&(old, id));
        }
        schedule.due.insert((at, id), lease.clone());
        if schedule.task.as_ref().is_none_or(AbortHandle::is_finished) {
            schedule.task = background::spawn(self.clock, run_renewal_task(Arc::clone(self)));
        } else if schedule.wakes_at.is_none_or(|wakes_at| at < wakes_at) {
            schedule.wakes_at = Some(at);
            self.changed.notify_one();
        }
    }

    pub(crate) fn unschedule(&self, lease: &Lease) {
        let mut schedule = self.schedule.lock();
        if let Some(at) = lease.inner.state.lock().scheduled_at.take() {
            schedule.due.remove(&(at, lease.inner.id));
        }
    }

    /// Returns up to `most` of the leases that are still valid.
    pub(crate) fn valid_leases(&self, most: usize) -> Vec<Lease> {
        let now = self.clock.now();
        self.schedule
            .lock()
            .due
            .values()
            .take(most)
            .filter(|lease| lease.remaining_validity(now).is_some())
            .cloned()
            .collect()
    }

    pub(crate) fn close(&self) {
        if let Some(task) = self.schedule.lock().task.take() {
            task.abort();
        }
    }

    fn take_due(&self) -> Option<Lease> {
        let now = self.clock.now();
        let mut schedule = self.schedule.lock();
        let lease = schedule
            .due
            .first_entry()
            .filter(|entry| entry.key().0 <= now)?
            .remove();
        lease.inner.state.lock().scheduled_at = None;
        Some(lease)
    }

    /// Returns how long the task may sleep, or `None` if there are no leases and no planned
    /// wake-up.
    ///
    /// A planned wake-up is kept even after its lease has ended. Otherwise, in a run of short
    /// leases, each one would find no wake-up planned and have to wake the task.
    fn plan_sleep(&self) -> Option<Duration> {
        let now = self.clock.now();
        let mut schedule = self.schedule.lock();
        let due = schedule.due.first_key_value().map(|((at, _), _)| *at);
        let planned = schedule.wakes_at.filter(|at| *at > now);
        let next = due.or(planned).map(|at| at.since(now));
        let pause = next.map(|next| next.clamp(RENEWAL_BATCH_WINDOW, CLOCK_CHECK_INTERVAL));
        schedule.wakes_at = pause.map(|pause| now.after(pause));
        pause
    }
}

impl Lease {
    /// Returns when the task should check this lease next; `None` once it is over.
    fn next_renewal_check_at(&self) -> Option<Moment> {
        let state = self.inner.state.lock();
        let missing_nodes = self.inner.grant.missing_nodes.as_ref();
        let check_at = state
            .renew_at
            .and(missing_nodes.and_then(|missing_nodes| missing_nodes.next_check_at()));
        let sooner = [state.renew_at, check_at].into_iter().flatten();
        let due = sooner.fold(state.ends_at(), Moment::min);
        state.loss.is_none().then_some(due)
    }
}

async fn run_renewal_task(renewals: Arc<Renewals>) {
    let mut rounds = FuturesUnordered::new();
    let mut in_flight = RenewalsInFlight::default();
    // A heal restores a lock key on the nodes that have lost it. Keep heals out of `rounds`, whose
    // size is limited. A heal waits for every node, so with one silent node the heals would fill
    // `rounds` and hold up the renewals.
    let mut heals = FuturesUnordered::new();
    let mut checks = FuturesUnordered::new();
    loop {
        while rounds.len() < MAX_CONCURRENT_RENEWALS
            && let Some(lease) = renewals.take_due()
        {
            // Skip a lease that is over. `loss_reason` also ends the lease if its deadline has just
            // passed.
            if lease.loss_reason().is_some() {
                continue;
            }
            lease.renew_early_for_missing_nodes();
            let limit = lease.schedule_retry_if_renewal_due();
            renewals.schedule(&lease);
            if let Some(limit) = limit
                && in_flight.try_start(&lease, renewals.clock.now())
            {
                rounds.push(async move { (lease.renew(limit).await, lease) });
            }
        }
        let pause = renewals.plan_sleep();
        tokio::select! {
            biased;
            Some((extended, lease)) = rounds.next() => {
                in_flight.finish(&lease);
                renewals.schedule(&lease);
                if let Some(round) = extended {
                    heals.push(async move { lease.restore_on_missing_nodes(&round).await });
                }
            }
            Some(()) = heals.next() => {}
            Some(()) = checks.next() => {}
            () = renewals.moves.notified() => {
                let leases = stream::iter(renewals.valid_leases(usize::MAX));
                let check = Lease::check_after_primary_change;
                checks.push(leases.for_each_concurrent(MAX_CONCURRENT_RENEWALS, check));
            }
            () = renewals.changed.notified() => {}
            () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
    }
}

/// Tracks a manager's renewals that are still waiting for responses.
///
/// Retrying while an earlier round is still open finds nodes that have come back, and asks for
/// spare connections. But it also adds load to nodes that are merely slow, so such retries are
/// rate-limited, no matter how many leases are due.
#[derive(Default)]
struct RenewalsInFlight {
    /// The number of open rounds, by the id of their lease.
    counts: HashMap<u64, usize>,
    /// When a retry last started while an earlier round of its lease was still open.
    overlapped_at: Option<Moment>,
}

impl RenewalsInFlight {
    /// Counts a new renewal of `lease` as in flight. Returns `false` if the renewal must be
    /// skipped.
    fn try_start(&mut self, lease: &Lease, now: Moment) -> bool {
        let count = self.counts.entry(lease.inner.id).or_default();
        if *count > 0 {
            let spacing = renewal_retry_delay(lease.inner.state.lock().ttl) / 4;
            if self.overlapped_at.is_some_and(|at| now.since(at) < spacing) {
                return false;
            }
            self.overlapped_at = Some(now);
        }
        *count += 1;
        true
    }

    fn finish(&mut self, lease: &Lease) {
        if let Entry::Occupied(mut count) = self.counts.entry(lease.inner.id) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
