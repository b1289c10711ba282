//! The fast path for a task that finds its queue unused. Most locks are free, so the task makes an
//! attempt right away, and only joins the queue if that attempt fails.

use super::ticket::TURN_CHECK_GRACE_PERIOD;
use super::{Keys, ResourceQueue, WaitQueue, wake};
use crate::clock::Moment;
use crate::lease::Lease;

/// Reserves the front of a queue during a fast-path attempt. Tasks that arrive in the meantime wait
/// until this value is dropped or the attempt's deadline passes. The deadline is needed because the
/// attempt's future may no longer be polled.
pub(crate) struct FastPathAttempt<'a> {
    queue: &'a WaitQueue,
    keys: &'a Keys,
    /// The lease that the attempt has won.
    lease: Option<Lease>,
}

impl WaitQueue {
    /// Lets a writer ask the nodes for `keys` without queueing. Returns `None` if this process is
    /// already using the keys, or if other processes may want them.
    pub(crate) fn start_fast_path<'a>(
        &'a self,
        keys: &'a Keys,
        now: Moment,
    ) -> Option<FastPathAttempt<'a>> {
        if self.expects_rivals(keys, now) || self.pauses.remaining_pause(keys, now).is_some() {
            return None;
        }
        let until = self.attempt_deadline(now).after(TURN_CHECK_GRACE_PERIOD);
        let reserve = |queue: &mut ResourceQueue| {
            queue
                .is_unused()
                .then(|| queue.fast_path_until = Some(until))
        };
        self.with_queue(keys, reserve)?;
        Some(FastPathAttempt {
            queue: self,
            keys,
            lease: None,
        })
    }
}

impl FastPathAttempt<'_> {
    pub(crate) fn record_win(mut self, lease: &Lease) {
        self.lease = Some(lease.clone());
    }
}

impl Drop for FastPathAttempt<'_> {
    fn drop(&mut self) {
        let next = self.queue.with_queue(self.keys, |queue| {
            queue.fast_path_until = None;
            if let Some(lease) = self.lease.take() {
                // The attempt has won, so record its lease as the holder. Wake no waiting task,
                // because the lock is taken. The release of this lease wakes the next task.
                queue.holder = Some(lease);
                return None;
            }
            let waiting = queue.waiting.as_ref()?;
            waiting
                .first_ready_or_oldest_waiter(self.queue.nodes.clock.now())
                .cloned()
        });
        wake(next);
    }
}
