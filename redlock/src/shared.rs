//! The state that all handles of a manager share.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::clock::Moment;
use crate::error::{Cause, NodeFailure, RESTART_GUARD_OFF_SETTING, hint_for_tests, join_failures};
use crate::key_cache::KeyCache;
use crate::lease::Lease;
use crate::lease::renewals::Renewals;
use crate::mutex::Mutex;
use crate::node::Peers;
use crate::protocol::fencing::{FencingToken, MAX_TOKEN};
use crate::protocol::limits::Access;
use crate::protocol::lock_value::new_lock_value;
use crate::protocol::resource::Claim;
use crate::protocol::waiters::Place;
use crate::queue::{ATTEMPT_PERMIT_TIMEOUT, FirstReaders, Keys, WaitQueue};
use crate::round::nodes::Nodes;

/// Without this limit, a burst of attempts can delay every response past its timeout. That
/// sometimes happened with 1,024 concurrent attempts on two cores.
const MAX_CONCURRENT_ATTEMPTS: usize = 256;

/// How much longer than announced a restart guard may last, because the node only votes again after
/// one more `INFO`.
const RESTART_GUARD_LOG_MARGIN: Duration = Duration::from_secs(2);

/// The state shared by all handles, guards and requests of one manager.
pub(crate) struct Shared {
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) peers: Peers,
    pub(crate) queue: Arc<WaitQueue>,
    pub(crate) first_readers: FirstReaders,
    pub(crate) renewals: Arc<Renewals>,
    pub(crate) prefix: String,
    pub(crate) owner: String,
    /// How long `lock` waits by default; `None` waits forever.
    pub(crate) wait: Option<Duration>,
    /// The largest token seen for each key, if it was ahead of the wall clock. Proposing a token
    /// above it lets the nodes agree in one round trip.
    largest_tokens: KeyCache<FencingToken>,
    attempt_permits: Semaphore,
    /// The end of the latest restart guard that held up a request. Until then, the wait is not
    /// logged again.
    restart_guard_logged_until: Mutex<Option<Moment>>,
}

impl Shared {
    pub(crate) fn new(
        nodes: Nodes,
        peers: Peers,
        prefix: String,
        owner: String,
        wait: Option<Duration>,
    ) -> Self {
        let nodes = Arc::new(nodes);
        Self {
            queue: WaitQueue::new(&nodes),
            first_readers: FirstReaders::default(),
            renewals: Renewals::new(nodes.clock, peers.failover_signal()),
            nodes,
            peers,
            prefix,
            owner,
            wait,
            largest_tokens: KeyCache::default(),
            attempt_permits: Semaphore::new(MAX_CONCURRENT_ATTEMPTS),
            restart_guard_logged_until: Mutex::new(None),
        }
    }

    /// Waits for a permit to make one attempt, for no longer than `left` or one second. Returns
    /// `None` on timeout, in which case the attempt runs without a permit.
    pub(crate) async fn acquire_attempt_permit(
        &self,
        left: Option<Duration>,
    ) -> Option<SemaphorePermit<'_>> {
        if let Ok(permit) = self.attempt_permits.try_acquire() {
            // Yield to tokio if this task's budget is used up. Otherwise a loop of attempts on
            // nodes that respond at once would starve other tasks.
            tokio::task::coop::consume_budget().await;
            return Some(permit);
        }
        let limit = left.map_or(ATTEMPT_PERMIT_TIMEOUT, |left| {
            left.min(ATTEMPT_PERMIT_TIMEOUT)
        });
        tokio::time::timeout(limit, self.attempt_permits.acquire())
            .await
            .ok()?
            .ok()
    }

    /// Creates a claim on `keys` with a unique value. The value starts with `owner`, or by default
    /// with the manager's owner label.
    pub(crate) fn new_claim(&self, keys: &Keys, access: Access, owner: Option<&str>) -> Arc<Claim> {
        self.new_claim_with_place(keys, access, owner, None)
    }

    /// Like [`new_claim`](Self::new_claim), but with a `place` in the lists of waiters.
    pub(crate) fn new_claim_with_place(
        &self,
        keys: &Keys,
        access: Access,
        owner: Option<&str>,
        place: Option<Place>,
    ) -> Arc<Claim> {
        let value = new_lock_value(
            owner.unwrap_or(&self.owner),
            self.nodes.rng.lock_value_bytes(),
        );
        let life = self.nodes.limits.long_counter_ttl();
        let claim = Claim::new(Arc::clone(keys), value)
            .remembered_for(life)
            .with_place(place);
        Arc::new(match access {
            Access::Exclusive => claim,
            Access::Shared => claim.shared(),
        })
    }

    /// Whether this manager holds a lease on `keys` with this `value`.
    pub(crate) fn holds_lease_with_value(&self, keys: &Keys, value: &[u8]) -> bool {
        let is_its_value = |lease: Lease| lease.claim().value().as_bytes() == value;
        self.queue.local_holder(keys).is_some_and(is_its_value)
    }

    /// Logs that requests are waiting, if any of the failed nodes is still under the restart guard.
    /// Each such period is logged only once.
    pub(crate) fn log_restart_guard_wait(&self, failures: &[NodeFailure]) {
        let remaining = |failure: &NodeFailure| match failure.cause {
            Cause::Quarantined { remaining } => Some(remaining),
            _ => None,
        };
        let Some(longest) = failures.iter().filter_map(remaining).max() else {
            return;
        };
        let now = self.nodes.clock.now();
        let end = now.after(longest + RESTART_GUARD_LOG_MARGIN);
        let restart_guard_logged_until = self.restart_guard_logged_until.lock().replace(end);
        if restart_guard_logged_until.is_none_or(|until| until < now) {
            let nodes = join_failures(failures);
            let hint = hint_for_tests(failures, RESTART_GUARD_OFF_SETTING);
            tracing::warn!("lock requests are waiting for the restart guard: {nodes}{hint}");
        }
    }

    /// Proposes the highest of `range` consecutive tokens, all above `floor`. The proposal follows
    /// the wall clock in microseconds, so that tokens keep growing even if the nodes lose their
    /// counters. It is also above every token seen so far, so that the nodes agree on it.
    pub(crate) fn propose_token(&self, keys: &[String], floor: u64, range: u32) -> FencingToken {
        let range = u64::from(range);
        let first = self.nodes.clock.unix_micros().max(floor + 1).min(MAX_TOKEN);
        let first = FencingToken::new(first).unwrap_or(FencingToken::ZERO);
        let seen = keys
            .iter()
            .filter_map(|key| self.largest_tokens.get(key))
            .max();
        first
            .checked_add(range - 1)
            .max(seen.and_then(|seen| seen.checked_add(range)))
            .unwrap_or(first)
    }

    /// Remembers a granted `token`, unless the wall clock has already passed it, in which case the
    /// next proposal will be larger anyway. If the clock is later set back, the counters on the
    /// nodes still raise the token.
    pub(crate) fn track_token(&self, keys: &[String], token: FencingToken) {
        if token.get() < self.nodes.clock.unix_micros() {
            return;
        }
        keys.iter().for_each(|key| {
            self.largest_tokens
                .update(key, |seen| seen.max(Some(token)));
        });
    }
}

impl Drop for Shared {
    /// Waits for the nodes to respond to pending releases, so that a program that exits now leaves
    /// no keys behind.
    fn drop(&mut self) {
        self.queue.end_kept_turns();
        self.renewals.close();
        self.nodes.block_until_releases_delivered();
    }
}
