//! The first attempt of a task that finds its queue unused. Most locks are free, so such a task
//! takes a ticket only if this attempt fails.

use super::ticket::LATE;
use super::{Keys, Queue, WaitQueue, wake};
use crate::clock::Moment;
use crate::lease::Lease;

/// Keeps the front of a queue. Tasks that arrive meanwhile wait until this value is dropped, or
/// until the attempt must be over, because its future may no longer be polled.
pub(crate) struct HeadStart<'a> {
    queue: &'a WaitQueue,
    keys: &'a Keys,
    /// The lease that the attempt has won.
    lease: Option<Lease>,
    /// Whether another process has recently wanted the lock.
    pub(crate) is_contended: bool,
}

impl WaitQueue {
    /// Lets a writer ask for `keys` at once. `None` if this process uses them, or other processes
    /// go first.
    pub(crate) fn head_start<'a>(&'a self, keys: &'a Keys, now: Moment) -> Option<HeadStart<'a>> {
        if self.fairness.turn_of_other(keys).is_some() || self.pauses.remaining(keys, now).is_some()
        {
            return None;
        }
        let until = self.end_of_attempt(now).after(LATE);
        let begin = |queue: &mut Queue| queue.is_unused().then(|| queue.head_start = Some(until));
        self.with(keys, begin)?;
        Some(HeadStart {
            queue: self,
            keys,
            lease: None,
            is_contended: self.fairness.is_contended(keys, now),
        })
    }
}

impl HeadStart<'_> {
    pub(crate) fn won(mut self, lease: &Lease) {
        self.queue.fairness.won(self.keys);
        self.lease = Some(lease.clone());
    }
}

impl Drop for HeadStart<'_> {
    fn drop(&mut self) {
        let next = self.queue.with(self.keys, |queue| {
            queue.head_start = None;
            if let Some(lease) = self.lease.take() {
                // The attempt has won, so record its lease as the holder. Wake no waiting task,
                // because the lock is taken. The release of this lease wakes the next task.
                queue.holder = Some(lease);
                return None;
            }
            let waiting = queue.waiting.as_ref()?;
            waiting.first(self.queue.nodes.clock.now()).cloned()
        });
        wake(next);
    }
}
