//! A lease: its validity, its deadline and its loss.

mod expiring;
mod extend;
mod grant;
mod missing_nodes;
mod readers;
pub(crate) mod renewals;
mod spread;

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use tokio::sync::Notify;

pub(crate) use self::grant::{ClaimHolders, Grant};
pub(crate) use self::missing_nodes::MissingNodes;
use self::renewals::Renewals;
use crate::background;
use crate::clock::Moment;
use crate::error::{ExtendError, LossReason};
use crate::metrics;
use crate::mutex::Mutex;
use crate::protocol::fencing::FencingToken;
use crate::protocol::handover::Predecessor;
use crate::protocol::limits::LockOptions;
use crate::protocol::renewal::RenewalPace;
use crate::protocol::resource::{Claim, Resource};
use crate::round::nodes::{HungNodes, Nodes};

/// The lease on a held lock. You get one by dereferencing a [`Guard`](crate::Guard), or as the
/// argument that [`run`](crate::LockRequest::run) passes to your work. You can watch and extend a
/// lease, but only its guard can release it.
#[derive(Clone)]
pub struct Lease {
    inner: Arc<Inner>,
}

/// The part of a lease that its guard, the renewal task and waiting tasks all share.
struct Inner {
    /// Distinguishes leases that are due at the same moment.
    id: u64,
    nodes: Arc<Nodes>,
    renewals: Arc<Renewals>,
    grant: Grant,
    /// The minimum time that the keys stay on the nodes, even if the lease is released sooner.
    at_least: Duration,
    has_own_owner: bool,
    /// Created lazily, because few callers need it and a process may hold many leases.
    resource: OnceLock<Box<Resource>>,
    state: Mutex<State>,
    /// Locked while an extension or heal is being sent and while the lease is being ended, so that
    /// the release comes last on every connection. This is separate from the `state` mutex because
    /// sending may run callbacks.
    sending: Mutex<()>,
    ended: Notify,
}

struct State {
    deadline: Moment,
    /// When `max_hold` ends the lease, however often it is renewed.
    hold_until: Option<Moment>,
    /// The lease time that renewals ask for.
    ttl: Duration,
    pace: RenewalPace,
    /// When the next renewal is due, or `None` if renewal is turned off.
    renew_at: Option<Moment>,
    /// Whether the lease has been handed to a task that has not picked it up yet. It is not
    /// renewed in the meantime, because that task may never be polled again.
    is_untaken: bool,
    /// Set once, when the lease is over.
    loss: Option<LossReason>,
    /// The time at which the lease is listed in the renewal schedule.
    scheduled_at: Option<Moment>,
}

impl State {
    /// When the lease ends, unless it is extended.
    fn ends_at(&self) -> Moment {
        self.hold_until
            .map_or(self.deadline, |until| until.min(self.deadline))
    }
}

impl Lease {
    pub(crate) fn new(
        nodes: &Arc<Nodes>,
        renewals: &Arc<Renewals>,
        grant: Grant,
        options: LockOptions,
    ) -> Self {
        static LAST_ID: AtomicU64 = AtomicU64::new(0);
        let state = State {
            deadline: grant.deadline,
            hold_until: options.max_hold.map(|hold| grant.start.after(hold)),
            ttl: options.ttl,
            pace: RenewalPace::Usual,
            renew_at: options.renew.then(|| {
                grant
                    .start
                    .after(RenewalPace::Usual.interval(options.ttl, &nodes.rng))
            }),
            is_untaken: false,
            loss: None,
            scheduled_at: None,
        };
        let inner = Inner {
            id: LAST_ID.fetch_add(1, Ordering::Relaxed),
            nodes: Arc::clone(nodes),
            renewals: Arc::clone(renewals),
            grant,
            at_least: options.at_least,
            has_own_owner: options.has_own_owner,
            resource: OnceLock::new(),
            state: Mutex::new(state),
            sending: Mutex::default(),
            ended: Notify::new(),
        };
        let lease = Self {
            inner: Arc::new(inner),
        };
        lease.inner.grant.holders.register_lease(&lease);
        renewals.schedule(&lease);
        lease
    }

    /// Returns the fencing token, which is larger than the token of every earlier lease on the
    /// resource. The only exception is that readers of a shared lock may have the same token as
    /// each other. [The guide](crate::guide#fencing) shows how it protects a row in a database.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = redlock::SimNode::new("a");
    /// # let redlock = redlock::Redlock::builder().node(node.clone()).build()?;
    /// # let other_process = redlock::Redlock::builder().node(node).build()?;
    /// // The first lease is not renewed, so it expires and another process gets the lock.
    /// let stale = redlock.lock("order:42").renew(false).await?;
    /// let current = other_process.lock("order:42").wait(None).await?;
    ///
    /// // A store that has seen the current token can reject the stale holder's writes.
    /// assert!(stale.fence() < current.fence());
    /// # Ok(()) }
    /// ```
    pub fn fence(&self) -> FencingToken {
        self.inner.grant.token
    }

    /// Returns the locked resource. After [`lock_any`](crate::Redlock::lock_any), this is the one
    /// name that you got.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let repairs = redlock.lock("gpu:0").await?;
    /// let guard = redlock.lock_any(["gpu:0", "gpu:1"]).await?;
    /// assert_eq!(guard.resource().names(), ["gpu:1"]);
    /// # drop(repairs);
    /// # Ok(()) }
    /// ```
    pub fn resource(&self) -> &Resource {
        let Inner {
            grant, resource, ..
        } = &*self.inner;
        resource.get_or_init(|| {
            Box::new(Resource::from_prefixed_keys(
                grant.claim.keys(),
                grant.prefix_len,
            ))
        })
    }

    /// Returns whether another process held this lock, or was waiting for it, in the last seconds
    /// before the nodes granted it. Treat it as a hint to keep your turn short if you can. It is
    /// always `false` after a request that does not wait.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("outbox").await?;
    /// let batch_size = if guard.was_contended() { 10 } else { 1000 };
    /// assert_eq!(batch_size, 1000); // no other process wanted the lock
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    pub fn was_contended(&self) -> bool {
        self.inner.grant.was_contended
    }

    /// Returns how much longer the lease is valid, or zero once it has been lost or released.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use std::time::Duration;
    ///
    /// let guard = redlock.lock("import").ttl(Duration::from_secs(5)).renew(false).await?;
    /// assert!(guard.validity() > Duration::from_secs(4));
    ///
    /// tokio::time::sleep(Duration::from_secs(5)).await;
    /// assert_eq!(guard.validity(), Duration::ZERO);
    /// # Ok(()) }
    /// ```
    pub fn validity(&self) -> Duration {
        self.remaining_validity(self.inner.nodes.clock.now())
            .unwrap_or_default()
    }

    /// Returns whether the lease is valid right now. Work that needs the lock must also finish
    /// within the remaining [`validity`](Self::validity).
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("import").await?;
    /// let lease: redlock::Lease = guard.clone();
    /// assert!(lease.is_valid());
    ///
    /// guard.release().await?;
    /// assert!(!lease.is_valid());
    /// # Ok(()) }
    /// ```
    pub fn is_valid(&self) -> bool {
        !self.validity().is_zero()
    }

    /// Waits until the lease is over, and returns the reason.
    ///
    /// The future resolves no later than the end of the validity, even if a node hangs. Any number
    /// of tasks can wait at once, and waiting does not keep the lease alive.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// # async fn slow_import() { std::future::pending().await }
    /// use redlock::LossReason;
    /// use std::time::Duration;
    ///
    /// let guard = redlock.lock("import").max_hold(Duration::from_mins(1)).await?;
    /// let outcome = tokio::select! {
    ///     () = slow_import() => Ok(()),
    ///     reason = guard.lost() => Err(reason),
    /// };
    /// assert_eq!(outcome, Err(LossReason::MaxHold));
    /// # Ok(()) }
    /// ```
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe, because it only watches the lease.
    pub fn lost(&self) -> impl Future<Output = LossReason> + Send + use<> {
        let lease = self.clone();
        background::with_timers(async move {
            loop {
                let mut ended = std::pin::pin!(lease.inner.ended.notified());
                // Register for the notification before checking the state, so that a loss in
                // between is not missed.
                ended.as_mut().enable();
                if let Some(reason) = lease.loss_reason() {
                    return reason;
                }
                let _ = tokio::time::timeout(lease.validity(), ended).await;
            }
        })
    }

    /// Extends the lease to `ttl` from now, but never shortens it. Later renewals also use this
    /// ttl.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// use std::time::Duration;
    ///
    /// let guard = redlock.lock("import").ttl(Duration::from_secs(1)).renew(false).await?;
    /// guard.extend(Duration::from_secs(5)).await?;
    /// assert!(guard.validity() > Duration::from_secs(4));
    /// # guard.release().await?;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// - [`ExtendError::Lost`] if the lease is over, or a quorum can no longer hold it.
    /// - [`ExtendError::Unavailable`] if too few nodes responded. The lease is unchanged.
    /// - [`ExtendError::InvalidTtl`] if `ttl` is invalid. No request is sent.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. If you drop the future, the lease is unchanged, although some
    /// nodes may keep the key for longer.
    pub async fn extend(&self, ttl: Duration) -> Result<(), ExtendError> {
        let nodes = &self.inner.nodes;
        nodes
            .limits
            .check_ttl(ttl)
            .map_err(|problem| ExtendError::InvalidTtl { ttl, problem })?;
        let limit = nodes.limits.round_timeout(ttl);
        let extending = self.run_extension(ttl, HungNodes::Await, limit, self.validity());
        let extension = background::with_timers(extending).await?;
        self.inner.state.lock().ttl = ttl;
        self.inner.renewals.schedule(self);
        self.heal_in_background(extension.round);
        Ok(())
    }

    /// From now on, renews the lease at intervals of at most a sixteenth of its ttl. This exists
    /// for the `redlock` command.
    #[doc(hidden)]
    pub fn renew_fast(&self) {
        let Inner { grant, nodes, .. } = &*self.inner;
        let mut state = self.inner.state.lock();
        state.pace = RenewalPace::Fast;
        let due = grant
            .start
            .after(state.pace.interval(state.ttl, &nodes.rng));
        drop(state);
        self.renew_no_later_than(due);
    }

    /// Brings the next renewal forward to `due`, if the lease is renewed at all.
    fn renew_no_later_than(&self, due: Moment) {
        let mut state = self.inner.state.lock();
        state.renew_at = state.renew_at.map(|at| at.min(due));
        drop(state);
        self.inner.renewals.schedule(self);
    }

    /// Whether both leases were won in the same round.
    pub(crate) fn shares_claim_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(self.claim(), other.claim())
    }

    pub(crate) fn claim(&self) -> &Arc<Claim> {
        &self.inner.grant.claim
    }

    /// Returns the remaining validity, or `None` if the lease is over. This has no side effects, so
    /// it is safe to call while holding other mutexes.
    pub(crate) fn remaining_validity(&self, now: Moment) -> Option<Duration> {
        let state = self.inner.state.lock();
        let left = state.ends_at().since(now);
        (state.loss.is_none() && !left.is_zero()).then_some(left)
    }

    /// Returns why the lease is over, or `None` if it is still valid. The first call after the
    /// deadline marks the lease as lost.
    pub(crate) fn loss_reason(&self) -> Option<LossReason> {
        self.loss_reason_at(self.inner.nodes.clock.now())
    }

    fn loss_reason_at(&self, now: Moment) -> Option<LossReason> {
        let state = self.inner.state.lock();
        if state.loss.is_none() && now >= state.ends_at() {
            let has_reached_max_hold = state
                .hold_until
                .is_some_and(|until| until <= state.deadline);
            return Some(self.end(
                state,
                if has_reached_max_hold {
                    LossReason::MaxHold
                } else {
                    LossReason::Deadline
                },
            ));
        }
        state.loss
    }

    /// Ends the lease on behalf of its guard. If the lease had already been lost, returns the
    /// reason as the error. No extension or heal is sent after this returns.
    pub(crate) fn release(&self, now: Moment) -> Result<(), LossReason> {
        // Mark the lease as lost if its deadline has passed, so that the release reports the loss.
        self.loss_reason_at(now);
        let _sending = self.inner.sending.lock();
        let reason = self.end(self.inner.state.lock(), LossReason::Released);
        self.inner.renewals.unschedule(self);
        if reason == LossReason::Released {
            Ok(())
        } else {
            Err(reason)
        }
    }

    /// How much longer the keys must stay on the nodes after a release.
    pub(crate) fn remaining_min_hold(&self) -> Duration {
        let Inner {
            grant,
            at_least,
            nodes,
            ..
        } = &*self.inner;
        if at_least.is_zero() {
            return Duration::ZERO;
        }
        grant.start.after(*at_least).since(nodes.clock.now())
    }

    /// Records that this lease's guard is gone. Returns `false` if other readers in this process
    /// still need the claim.
    pub(crate) fn leave_claim(&self) -> bool {
        self.inner.grant.holders.leave(self)
    }

    /// Whether the claim has a token for another writer, and may still be handed over.
    pub(crate) fn has_next_token(&self, now: Moment) -> bool {
        let Grant { range, token, .. } = &self.inner.grant;
        range.next_handover_token(*token, now).is_some()
    }

    /// When the client first asked for the claim. This stays the same across hand-overs.
    pub(crate) fn claimed_at(&self) -> Moment {
        self.inner.grant.claimed_at
    }

    /// Creates a lease for the next task in this process, with the same value on the same nodes. A
    /// reader holds it alongside this lease instead of after it. Returns `None` if the task has to
    /// ask the nodes.
    pub(crate) fn lease_for_next_task(&self, options: LockOptions) -> Option<Self> {
        let Inner {
            nodes,
            grant,
            at_least,
            ..
        } = &*self.inner;
        let now = nodes.clock.now();
        let range = grant.holders.token_range().unwrap_or(grant.range);
        let state = self.inner.state.lock();
        let was_extended = state.deadline != grant.deadline;
        let predecessor = Predecessor {
            access: grant.holders.access(),
            token: grant.token,
            range,
            ttl: state.ttl,
            at_least: *at_least,
            has_own_owner: self.inner.has_own_owner,
            deadline: state.deadline,
            first_validity: (!was_extended).then(|| grant.deadline.since(grant.start)),
        };
        drop(state);
        let next = Grant {
            start: now,
            deadline: predecessor.deadline,
            token: predecessor.token_for_successor(&options, now)?,
            ..grant.clone()
        };
        self.new_under_same_claim(next, options)
    }

    /// Creates another lease under this claim, which no task has picked up yet. Returns `None` if
    /// the last reader has already left.
    fn new_under_same_claim(&self, grant: Grant, options: LockOptions) -> Option<Self> {
        if !grant.holders.try_add_guard() {
            return None;
        }
        let next = Self::new(&self.inner.nodes, &self.inner.renewals, grant, options);
        next.inner.state.lock().is_untaken = true;
        Some(next)
    }

    /// Records that a task has picked up this lease after a hand-over. Until then, the lease is not
    /// renewed.
    pub(crate) fn mark_picked_up(&self) {
        self.inner.state.lock().is_untaken = false;
    }

    /// Ends the lease for `reason`, unless it has already ended. Returns whichever reason came
    /// first.
    fn end(&self, mut state: MutexGuard<'_, State>, reason: LossReason) -> LossReason {
        if let Some(reason) = state.loss {
            return reason;
        }
        state.loss = Some(reason);
        let now = self.inner.nodes.clock.now();
        let end = state.ends_at();
        drop(state);
        metrics::record_duration(
            "redlock_held_seconds",
            None,
            now.since(self.inner.grant.start),
        );
        if reason == LossReason::Released {
            metrics::record_duration("redlock_validity_left_seconds", None, end.since(now));
        }
        self.report_loss(reason);
        self.inner.ended.notify_waiters();
        reason
    }

    /// Logs and counts the end of the lease, unless `reason` is an ordinary release.
    pub(crate) fn report_loss(&self, reason: LossReason) {
        let label = match reason {
            LossReason::Released => return,
            LossReason::Deadline => "deadline",
            LossReason::Quorum => "quorum",
            LossReason::MaxHold => "max_hold",
        };
        metrics::increment_counter("redlock_lost_total", Some(("reason", label)), 1);
        let claim = Arc::clone(&self.inner.grant.claim);
        background::log_without_blocking(
            move || tracing::warn!(keys = ?claim.keys(), %reason, "lease lost"),
        );
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease")
            .field("keys", &self.inner.grant.claim.keys())
            .field("value", &self.inner.grant.claim.value())
            .field("validity", &self.validity())
            .finish_non_exhaustive()
    }
}
