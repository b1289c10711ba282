//! Uses what a node's server reports to decide which requests the node may apply, and whether its
//! counters may be short.
//!
//! Real and simulated nodes share this code, so a simulation tests the same rules that real nodes
//! follow.

use std::time::Duration;

use crate::clock::{Clock, Moment};
use crate::error::{Cause, FailureKind, NodeError};
use crate::failpoint::planted;
use crate::node::floor::{LongCountersReason, NodeTime};
use crate::node::marker::{ExpectedMarker, MarkerState};
use crate::node::primary::{CONFIRMATION_TTL, Primary};
use crate::node::{NodeInfo, Peers, Reply, Request, Response, Role, UNGUARDED_CLUSTER_WARNING};
use crate::protocol::resource::MAX_TTL_KEY;
use crate::protocol::restart::{GuardReason, RestartGuardState};

const RECENT_PROMOTION_MESSAGE: &str = "a replica took over recently";
pub(super) const LOST_KEYS_MESSAGE: &str = "the node may have lost keys to a flush, an eviction or a failover; \
    if it keeps evicting, set maxmemory-policy to noeviction, or risk a second holder with \
    --ignore-lost-keys or `Builder::ignore_lost_keys`";

/// What a node's handle knows about whether the node may vote.
pub(crate) struct Eligibility {
    clock: Clock,
    is_cluster: bool,
    /// Identifies the cluster that the latest connection led to.
    cluster_id: Option<u64>,
    peers: Option<Peers>,
    restart_guard: RestartGuardState,
    pub(crate) marker: MarkerState,
    /// The `max_ttl` of another client, if it has extended the restart guard.
    prolonged_by: Option<Duration>,
    is_replica: bool,
    /// The error for new locks, if the user may not run a command that they need.
    pub(crate) missing_permission: Option<NodeError>,
    /// Why the connection does not use the server's floor, if it does not.
    pub(crate) without_floor: Option<LongCountersReason>,
    time: Option<NodeTime>,
    /// The latest connection, if Sentinels have named its server.
    following: Option<FollowedPrimary>,
}

/// A connection to a server that Sentinels have named.
struct FollowedPrimary {
    primary: Primary,
    since: Moment,
    /// Whether the previous connection led to a different server.
    has_moved: bool,
    /// Whether the client has moved to another server, or this server was promoted so recently
    /// that the restart guard still applies.
    is_after_failover: bool,
}

impl Eligibility {
    pub(crate) fn new(clock: Clock) -> Self {
        Self {
            clock,
            is_cluster: false,
            cluster_id: None,
            peers: None,
            restart_guard: RestartGuardState::default(),
            marker: MarkerState::default(),
            prolonged_by: None,
            is_replica: false,
            missing_permission: None,
            without_floor: None,
            time: None,
            following: None,
        }
    }

    /// Sets whether the node is a whole cluster.
    pub(crate) fn with_cluster(self, is_cluster: bool) -> Self {
        Self { is_cluster, ..self }
    }

    pub(crate) fn attach_to_manager(&mut self, peers: &Peers) {
        self.peers = Some(peers.clone());
    }

    /// The node timeout of the manager. Zero if the node belongs to none.
    pub(crate) fn node_timeout(&self) -> Duration {
        let timeout = |peers: &Peers| peers.limits.node_timeout;
        self.peers.as_ref().map(timeout).unwrap_or_default()
    }

    /// Whether the node is the only one of its manager.
    pub(crate) fn is_only_node(&self) -> bool {
        self.peers.as_ref().is_some_and(|peers| peers.is_only_node)
    }

    /// The longest lease of this client. `None` if the node belongs to no manager.
    pub(crate) fn max_ttl(&self) -> Option<Duration> {
        self.peers.as_ref().map(Peers::max_ttl)
    }

    /// Whether the node's marker is checked with each `INFO`.
    pub(crate) fn checks_marker(&self) -> bool {
        let checks = |peers: &Peers| peers.checks_marker(self.is_cluster);
        self.peers.as_ref().is_some_and(checks)
    }

    /// Whether the node is a cluster whose shards are due for their first check.
    pub(crate) fn has_unchecked_shards(&self) -> bool {
        self.is_cluster && self.checks_marker() && !self.marker.is_known()
    }

    /// Returns why some shard grants no locks. The client still asks, because the others may.
    pub(crate) fn shard_refusal(&self) -> Option<NodeError> {
        self.marker.shard_refusal(|| self.clock.now())
    }

    /// Records the cluster of a new connection. Another cluster lacks all keys, however old its
    /// markers are.
    pub(crate) fn record_cluster(&mut self, id: u64) {
        if self
            .cluster_id
            .replace(id)
            .is_some_and(|former| former != id)
        {
            let now = self.clock.now();
            self.restart_guard
                .record_loss(GuardReason::LostKeys, Duration::ZERO, now);
            self.check_leases();
        }
    }

    /// Records the result of a check of the marker. A new marker is treated like a new start.
    pub(crate) fn record_marker(&mut self, checked: Response) {
        let age = match checked {
            Ok(Reply::Marker(marker)) => self.marker.record_marker(*marker),
            Ok(Reply::Shards(report)) => {
                return self.marker.record_shards(*report, self.clock.now());
            }
            Ok(other) => {
                return self
                    .marker
                    .record_failure(NodeError::new(Cause::Protocol, format!("{other:?}")));
            }
            Err(error) => return self.marker.record_failure(error),
        };
        // The marker reveals a promotion too, so this planted bug must ignore it as well.
        if let Some(age) = age.filter(|_| !planted("fresh-promotion-ignored")) {
            let peers = self.peers.as_ref();
            let min_length = peers.map_or(Duration::ZERO, Peers::min_guard_for_lost_keys);
            self.restart_guard
                .record_lost_keys(age, min_length, self.clock.now());
        }
    }

    /// Returns the marker for a call with `requests`, if it needs one.
    pub(crate) fn marker_for<'a>(
        &mut self,
        mut requests: impl Iterator<Item = &'a Request>,
    ) -> Option<ExpectedMarker> {
        if !self.marker.is_known() || !requests.any(Request::needs_marker) {
            return None;
        }
        self.marker.expect_at(self.clock.now())
    }

    /// The clock by which the manager proposes its tokens.
    pub(crate) fn client_clock(&self) -> Clock {
        self.peers.as_ref().map_or(self.clock, |peers| peers.clock)
    }

    /// Returns the client's time of day, if its calls may raise the node's high-water mark to it.
    pub(crate) fn time_for_high_water_mark(&self) -> Option<u64> {
        self.high_water_mark_or_reason()?.ok()
    }

    /// Returns why the node keeps long counters, although the manager has no `remember_tokens`.
    pub(crate) fn long_counters_reason(&self) -> Option<LongCountersReason> {
        self.high_water_mark_or_reason()?.err()
    }

    /// Returns the time to raise the high-water mark to, or the reason why the node must keep long
    /// counters. Returns `None` if the node has no manager, or the manager sets `remember_tokens`.
    fn high_water_mark_or_reason(&self) -> Option<Result<u64, LongCountersReason>> {
        let peers = self.peers.as_ref()?;
        if peers.limits.remember.is_some() {
            return None;
        }
        Some(match (self.without_floor, self.time) {
            (Some(reason), _) => Err(reason),
            (None, Some(time)) => time.high_water_mark(peers.clock),
            (None, None) => Err(LongCountersReason::ClockUnknown),
        })
    }

    /// The server of the latest connection, if Sentinels have named it.
    pub(crate) fn sentinel_primary(&self) -> Option<&Primary> {
        self.following.as_ref().map(|following| &following.primary)
    }

    /// Records a new connection to a server that Sentinels have named, and that reports `info`. A
    /// recent promotion is treated like a recent start.
    pub(crate) fn record_sentinel_primary(
        &mut self,
        name: &str,
        primary: Primary,
        info: &NodeInfo,
    ) {
        let now = self.clock.now();
        let age = primary.age;
        let is_new = |address| !primary.addresses.contains(address);
        let former = self.following.take();
        let has_moved = former
            .as_ref()
            .is_some_and(|former| former.primary.addresses.iter().all(is_new));
        if has_moved && age.is_some() {
            // The Sentinels report when the server took over, so forget the previous server and
            // judge this one as a newly started client would.
            (self.restart_guard, self.is_replica) = (RestartGuardState::default(), false);
        } else if has_moved {
            self.note_demotion();
        }
        let guard = self.peers.as_ref().and_then(Peers::restart_guard_period);
        let is_after_failover = has_moved || age.is_some_and(|age| Some(age) < guard);
        self.following = Some(FollowedPrimary {
            primary,
            since: now,
            has_moved,
            is_after_failover,
        });
        self.update_from_info(name, info);
        if let Some(age) = age.filter(|_| !planted("fresh-promotion-ignored")) {
            self.restart_guard
                .record_loss(GuardReason::Promotion, age, now);
        }
        if is_after_failover && former.is_some() {
            self.check_leases();
        }
    }

    /// Has the manager check its leases, because the node's new server may lack their keys.
    pub(crate) fn check_leases(&self) {
        if let Some(peers) = &self.peers {
            peers.failover_signal().notify_one();
        }
    }

    /// Updates the state with the `INFO` of the node called `name`. Without `INFO`, only the marker
    /// and the Sentinels can start the restart guard.
    pub(crate) fn update_from_info(&mut self, name: &str, info: &NodeInfo) {
        let time = info.unix_micros;
        self.time = time.map(|time| NodeTime::new(time, self.client_clock()));
        let Some(peers) = &self.peers else {
            self.is_replica = false;
            return;
        };
        let now = self.clock.now();
        let status = self
            .following
            .as_ref()
            .map(|following| &following.primary.status);
        if let Some(agreed_at) = status.and_then(|status| status.borrow().agreed_at)
            && self.restart_guard.is_active()
        {
            // Other clients could use the old primary until the majority agreed.
            self.restart_guard
                .record_loss(GuardReason::Promotion, now.since(agreed_at), now);
        }
        // The restart guard is how long a restarted server may not vote, and it must cover the
        // longest lease of any client. Read its length before `meet` replaces the server's last
        // report, because a restarted server has forgotten the longer leases that it reported
        // earlier.
        let before = peers.restart_guard_period();
        let longer_before = peers.longer_max_ttl_of_other_clients();
        peers.meet(name, info);
        let was_replica = std::mem::replace(&mut self.is_replica, info.role == Role::Replica);
        if let Some(length) = peers.restart_guard_period().max(before) {
            let was_promoted = was_replica && !self.is_replica;
            self.restart_guard
                .observe(info.start_report(), was_promoted, length, now);
        }
        let longer = longer_before.max(peers.longer_max_ttl_of_other_clients());
        self.prolonged_by = self
            .restart_guard_remaining()
            .and(self.prolonged_by.max(longer));
    }

    /// Returns what an operator should change about the node called `name`, which reports `info`.
    pub(crate) fn problems(&self, name: &str, info: &NodeInfo) -> Vec<String> {
        let Some(peers) = &self.peers else {
            return Vec::new();
        };
        let mut problems = if !self.is_cluster {
            info.problems(peers.limits.max_ttl, self.marker.is_known())
        } else if peers.uses_marker(true) {
            Vec::new()
        } else {
            vec![UNGUARDED_CLUSTER_WARNING.to_owned()]
        };
        problems.extend_from_slice(&self.marker.warnings().unwrap_or_default());
        let duplicate = peers.duplicate_of(name);
        problems.extend(duplicate.map(|other| Cause::SameServer { other }.to_string()));
        problems.extend(self.missing_permission.as_ref().map(NodeError::to_string));
        problems
    }

    /// Returns how much of the restart guard is left, or `None` if the node is not under it. Zero
    /// means that the node only needs one more `INFO` before it can vote.
    pub(crate) fn restart_guard_remaining(&self) -> Option<Duration> {
        let now = self.restart_guard.is_active().then(|| self.clock.now())?;
        self.restart_guard.remaining(now)
    }

    /// Marks the server as a replica, for example after it has rejected a write. If the next `INFO`
    /// shows a primary, that then counts as a promotion.
    pub(crate) fn note_demotion(&mut self) {
        self.is_replica = true;
    }

    /// Returns why the node called `name` does not vote on new locks, or `None` if it votes.
    pub(crate) fn ineligibility(&self, name: &str) -> Option<NodeError> {
        let duplicate = self
            .peers
            .as_ref()
            .and_then(|peers| peers.duplicate_of(name));
        self.not_independent_primary_error(duplicate)
            .or_else(|| self.missing_permission.clone())
            .or_else(|| self.marker.failure().cloned())
            .or_else(|| self.restart_guard_error())
    }

    /// Returns why the node called `name` may not apply `request`, or `None` if it may.
    ///
    /// During its restart guard, a node may not grant new leases. It may extend existing ones, and
    /// be healed with leases that outlast the restart guard (the lease checks that). If two names
    /// lead to one server, the name that reached it first keeps extending leases, because it may
    /// have granted them before the duplicate was known.
    pub(crate) fn rejection_for_request(&self, name: &str, request: &Request) -> Option<NodeError> {
        match request {
            Request::Release { .. }
            | Request::Inspect { .. }
            | Request::Info { .. }
            | Request::CheckMarker { .. } => None,
            Request::Acquire { .. } => self.ineligibility(name),
            _ if request.needs_marker() && self.marker.failure().is_some() => {
                self.marker.failure().cloned()
            }
            Request::Extend { ttl, .. } if !ttl.is_zero() && self.old_primary_may_grant() => {
                let detail = format!("{RECENT_PROMOTION_MESSAGE}, and cannot renew leases yet");
                Some(NodeError::unsent(Cause::NotReady, detail))
            }
            _ => self.not_independent_primary_error(
                self.peers
                    .as_ref()
                    .and_then(|peers| peers.earlier_duplicate_of(name)),
            ),
        }
    }

    /// Whether another client may still count a grant of the former primary. A renewal on the new
    /// one would then keep a lease alive whose key has expired on the former one.
    fn old_primary_may_grant(&self) -> bool {
        let following = self.following.as_ref();
        let Some(following) = following
            .filter(|following| following.is_after_failover && self.restart_guard.is_active())
        else {
            return false;
        };
        let status = following.primary.status.borrow();
        let since = status.agreed_at.unwrap_or(following.since);
        status.is_disputed || self.clock.now() < since.after(CONFIRMATION_TTL)
    }

    /// Returns an error if the node is not an independent primary: it is a replica, is cut off from
    /// its Sentinels and replicas, or has a `duplicate`.
    fn not_independent_primary_error(&self, duplicate: Option<String>) -> Option<NodeError> {
        if self.is_replica {
            return Some(NodeError::unsent(Cause::Replica, ""));
        }
        if let Some(primary) = self
            .sentinel_primary()
            .filter(|primary| primary.is_cut_off())
        {
            return Some(primary.cut_off_error().into_unsent());
        }
        duplicate.map(|other| NodeError::unsent(Cause::SameServer { other }, ""))
    }

    fn restart_guard_error(&self) -> Option<NodeError> {
        let remaining = self.restart_guard_remaining()?;
        let has_moved = self.following.as_ref().map(|following| following.has_moved);
        let (kind, reason) = match self.restart_guard.reason()? {
            GuardReason::Start => (FailureKind::Other, None),
            GuardReason::Promotion if has_moved == Some(false) => {
                let reason = format!(
                    "{RECENT_PROMOTION_MESSAGE}; starting or resetting most Sentinels has the same \
                     effect"
                );
                (FailureKind::RecentFailover, Some(reason))
            }
            GuardReason::Promotion => (
                FailureKind::RecentFailover,
                Some(RECENT_PROMOTION_MESSAGE.to_owned()),
            ),
            GuardReason::LostKeys => (FailureKind::LostKeys, Some(LOST_KEYS_MESSAGE.to_owned())),
        };
        let prolonged = self.prolonged_by.map(|max_ttl| {
            format!(
                "another client has a max_ttl of {max_ttl:?}; if that is a mistake, stop that \
                 client, wait until its leases are over, delete the key {MAX_TTL_KEY} on every \
                 node, and restart this client"
            )
        });
        let detail: Vec<_> = reason.into_iter().chain(prolonged).collect();
        let cause = Cause::Quarantined { remaining };
        Some(NodeError::unsent(cause, detail.join("; ")).with_kind(kind))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures_util::FutureExt as _;
    use tokio::sync::watch;

    use super::*;
    use crate::protocol::fencing::FencingToken;
    use crate::protocol::limits::Limits;
    use crate::protocol::resource::Claim;
    use crate::protocol::restart::RestartGuard;

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns a node whose restart guard lasts 11 s.
    fn node() -> (Eligibility, Peers) {
        let limits = Limits {
            ttl: SECOND,
            max_ttl: 10 * SECOND,
            node_timeout: SECOND,
            longest_node_timeout: SECOND,
            drift_factor: 0.0,
            remember: None,
        };
        let peers = Peers::new(limits, RestartGuard::MaxTtl, Clock::tokio());
        let mut node = Eligibility::new(Clock::tokio());
        node.attach_to_manager(&peers);
        (node, peers)
    }

    /// Returns a server that reports an uptime of an hour.
    fn server(run_id: &str) -> NodeInfo {
        NodeInfo {
            run_id: Some(run_id.to_owned()),
            uptime_seconds: Some(3_600),
            ..NodeInfo::default()
        }
    }

    /// Returns a primary with one address for each letter, and an age in seconds.
    fn primary(addresses: &str, age: Option<u64>) -> Primary {
        Primary {
            addresses: addresses.chars().map(String::from).collect(),
            age: age.map(Duration::from_secs),
            short_down_after: None,
            status: watch::Sender::default().subscribe(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_connection_behind_sentinels_tells_a_failover_from_a_restart_and_from_neither() {
        let renewal = Request::Extend {
            claim: Arc::new(Claim::new(["key".to_owned()].into(), "value")),
            ttl: SECOND,
            token: FencingToken::ZERO,
        };
        // The last three columns: the seconds without a vote, whether renewals pause for a second,
        // and whether the leases are checked.
        for (case, addresses, age, run_id, guard, pauses, checks) in [
            ("no change", "ab", Some(99), Some("1"), None, false, false),
            ("an alias, no age", "bc", None, None, None, false, false),
            (
                "a restart",
                "ab",
                Some(99),
                Some("2"),
                Some(11),
                false,
                false,
            ),
            ("a failback", "ab", Some(4), Some("1"), Some(7), true, true),
            ("a move", "c", Some(4), Some("2"), Some(7), true, true),
            ("an old move", "c", Some(99), Some("2"), None, false, true),
            ("a move, no age", "c", None, None, Some(11), true, true),
        ] {
            let (mut node, peers) = node();
            node.record_sentinel_primary("node", primary("ab", Some(99)), &server("1"));
            node.record_sentinel_primary(
                "node",
                primary(addresses, age),
                &run_id.map_or_else(NodeInfo::withheld, server),
            );
            assert_eq!(
                node.restart_guard_remaining().map(|it| it.as_secs()),
                guard,
                "{case}"
            );
            assert_eq!(
                peers.failover_signal().notified().now_or_never().is_some(),
                checks,
                "{case}"
            );
            tokio::time::advance(Duration::from_millis(999)).await;
            assert_eq!(
                node.rejection_for_request("node", &renewal).is_some(),
                pauses,
                "{case}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_restarted_server_waits_out_a_longer_max_ttl_that_it_reported_before_or_after() {
        let longer = Some(60 * SECOND);
        for told in [[longer, None, None], [None, None, longer]] {
            let (mut node, _) = node();
            for (run_id, max_ttl) in ["1", "2", "2"].into_iter().zip(told) {
                node.update_from_info(
                    "node",
                    &NodeInfo {
                        max_ttl,
                        ..server(run_id)
                    },
                );
            }
            assert_eq!(
                node.restart_guard_remaining().map(|it| it.as_secs()),
                Some(61)
            );
            let error = node.ineligibility("node").unwrap();
            assert!(error.detail().contains("a max_ttl of 60s"), "{error}");
        }
    }
}
