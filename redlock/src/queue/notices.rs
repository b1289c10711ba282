//! A queue's subscription to release notices, which tell it when its turn has come.
//!
//! The subscription lasts while tasks wait or the lock is contended. A process that does other work
//! between two locks therefore need not subscribe for each of them.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use super::backoff::NoticeStatus;
use super::contention::CONTENTION_WINDOW;
use super::{Keys, WaitQueue, WaitState, wake};
use crate::background;
use crate::clock::Moment;
use crate::node::Subscriber;
use crate::protocol::resource::Claim;
use crate::protocol::waiters::{Place, ReleaseNotice, WaiterKind};

/// The subscription of one queue. Locks still work without it, but waiting tasks then have to poll.
#[derive(Default)]
pub(super) struct Subscription {
    /// Each node's part of the subscription, which ends when it is dropped.
    handles: Vec<Box<dyn Send + Sync>>,
    /// The nodes that have confirmed it.
    confirmed: BTreeSet<usize>,
    /// The claim that this process released last. The notices of that release are ignored.
    released: Option<Arc<Claim>>,
    /// The nodes that have sent other notices since. Only a quorum of them shows that another
    /// process has had a turn, because a slow node may still be reporting this one's releases.
    heard_from: BTreeSet<usize>,
}

impl Subscription {
    pub(super) fn record_own_release(&mut self, claim: &Arc<Claim>) {
        self.released = Some(Arc::clone(claim));
        self.heard_from.clear();
    }
}

impl WaitQueue {
    /// Subscribes to releases of `keys`, unless the queue has a subscription.
    pub(super) fn subscribe(self: &Arc<Self>, keys: &Keys) {
        let is_new = self.with_queue(keys, |queue| {
            let is_new = queue.subscription.is_none();
            queue.subscription.get_or_insert_default();
            is_new
        });
        if !is_new {
            return;
        }
        // Subscribe outside the mutex of the queues, because a node may send a notice at once, and
        // the callback locks that mutex.
        let handles = self
            .nodes
            .subscribe(keys, |node| self.subscriber(keys, node));
        self.with_queue(keys, |queue| {
            queue.subscription.get_or_insert_default().handles = handles;
        });
        let ending = unsubscribe_when_idle(Arc::downgrade(self), Arc::clone(keys));
        background::spawn(self.nodes.clock, ending);
    }

    /// Returns whether the nodes notify the queue for `keys` of releases.
    pub(super) fn notice_status(&self, keys: &Keys) -> NoticeStatus {
        if !self.nodes.quorum_publishes_releases() {
            return NoticeStatus::Missing;
        }
        self.with_queue(keys, |queue| match &queue.subscription {
            Some(own) if own.confirmed.len() >= self.nodes.quorum() => NoticeStatus::Subscribed,
            _ => NoticeStatus::Expected,
        })
    }

    fn subscriber(self: &Arc<Self>, keys: &Keys, node: usize) -> Subscriber {
        let (queue, keys) = (Arc::downgrade(self), Arc::clone(keys));
        Arc::new(move |notice| {
            let Some(queue) = queue.upgrade() else { return };
            match notice {
                Some(notice) => queue.on_notice(&keys, node, &ReleaseNotice::parse(notice)),
                None => queue.on_subscribed(&keys, node),
            }
        })
    }

    /// Handles the start of the subscription on the node at index `node`. Once a quorum has
    /// started, the first task asks again, because it may have missed a release.
    fn on_subscribed(&self, keys: &Keys, node: usize) {
        let now = self.nodes.clock.now();
        wake(self.with_queue(keys, |queue| {
            let confirmed = &mut queue.subscription.as_mut()?.confirmed;
            let is_reconnect = !confirmed.insert(node);
            if !is_reconnect && confirmed.len() != self.nodes.quorum() {
                return None;
            }
            let waiting = queue.waiting.as_mut()?;
            waiting.retry.make_due_unless_tied(now);
            waiting.first_ready_or_oldest_waiter(now).cloned()
        }));
    }

    /// Handles a notice from the node at index `node`.
    fn on_notice(&self, keys: &Keys, node: usize, notice: &ReleaseNotice<'_>) {
        let now = self.nodes.clock.now();
        wake(self.with_queue(keys, |queue| {
            let Subscription {
                released,
                heard_from,
                ..
            } = &mut **queue.subscription.as_mut()?;
            let is_own = |own: &Arc<Claim>| own.value().as_bytes() == notice.value;
            if released.as_ref().is_some_and(is_own) {
                return None;
            }
            if heard_from.insert(node) && heard_from.len() == self.nodes.quorum() {
                self.pauses.end_streak(keys, now);
            }
            let waiting = queue.waiting.as_mut()?;
            let is_release = !notice.value.is_empty();
            if is_release {
                waiting.retry.backoff.start_over();
            }
            if let Some(first) = notice.first.filter(|first| waiting.is_behind(*first, now)) {
                // If that waiter is gone, no further notice will come.
                waiting
                    .retry
                    .ask_no_later_than(now.after(first.reservation));
                return None;
            }
            let retry = &mut waiting.retry;
            let due_before = retry.next_attempt_not_before();
            if is_release {
                retry.record_release(node, self.nodes.quorum(), now);
            } else {
                retry.record_call(&self.nodes.rng, now);
            }
            let is_sooner = retry.next_attempt_not_before() < due_before;
            let first = waiting.first_ready_or_oldest_waiter(now);
            first.filter(|_| is_sooner).cloned()
        }));
    }
}

impl WaitState {
    /// Whether this process has to let `other` go first.
    fn is_behind(&self, other: Place, now: Moment) -> bool {
        let first = self.first_ready_or_oldest_waiter(now);
        let can_share =
            other.kind == WaiterKind::Reader && first.is_some_and(|task| task.is_reader());
        !can_share && self.rank.is_some_and(|own| other.rank < own)
    }
}

async fn unsubscribe_when_idle(queues: Weak<WaitQueue>, keys: Keys) {
    loop {
        tokio::time::sleep(CONTENTION_WINDOW).await;
        let Some(queues) = queues.upgrade() else {
            return;
        };
        let is_contended = queues
            .contention
            .is_contended(&keys, queues.nodes.clock.now());
        let ended = queues.with_queue(&keys, |queue| {
            let is_idle = !is_contended && queue.waiting.is_none();
            queue.subscription.take_if(|_| is_idle)
        });
        if ended.is_some() {
            return;
        }
    }
}
