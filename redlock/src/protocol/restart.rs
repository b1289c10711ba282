//! The restart guard, which keeps a node from voting while it may have forgotten valid locks.
//!
//! Redlock is only safe if a node that lost its memory does not vote before the longest lease that
//! it may have granted is over.

use std::time::Duration;

use crate::clock::Moment;
use crate::failpoint::planted;

/// How long a node is kept from voting on new locks after it has restarted or lost keys. During
/// this period, requests for new locks fail on that node with `Cause::Quarantined`, but it still
/// accepts renewals and releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum RestartGuard {
    /// Wait for the longest lease plus its drift allowance, and one more second because servers
    /// report their uptime in whole seconds. This is the default, and lasts about 11 s with the
    /// default `max_ttl`. After lost keys, it lasts at least 6 s.
    ///
    /// Clients learn each other's `max_ttl` through the nodes, but you should still use the same
    /// value in all of them.
    #[default]
    MaxTtl,
    /// Wait for a fixed time, however long the leases are. If that is shorter than
    /// [`MaxTtl`](Self::MaxTtl) would wait, a restart or failover can give a lock two holders.
    For(Duration),
    /// Let every node vote immediately, so a restart, a flush or a failover can give a lock two
    /// holders. Use this only in tests, if your nodes never lose their data, or if you check
    /// fencing tokens.
    Off,
}

/// What a server reports about when it started. Some Redis-compatible services omit part of this.
#[derive(Clone, Debug)]
pub(crate) struct StartReport {
    /// An id that changes at every start.
    pub(crate) run_id: Option<String>,
    /// Whole seconds since the start, by the server's wall clock. Negative if that clock was set
    /// back.
    pub(crate) uptime: Option<i64>,
    /// How far the server's wall clock is from ours.
    pub(crate) clock_difference: Duration,
}

impl StartReport {
    /// Returns a lower bound on the server's uptime. If the server reports no uptime, a restart
    /// cannot be detected, so it is treated as having always been up.
    fn uptime_lower_bound(&self) -> Duration {
        let Some(seconds) = self.uptime else {
            return Duration::MAX;
        };
        let seconds = u64::try_from(seconds).unwrap_or_default();
        // Subtract the clock difference twice. The server's clock may have been wrong at its start,
        // and may be wrong in the other direction now.
        let times = if planted("clock-difference-ignored") {
            0
        } else {
            2
        };
        Duration::from_secs(seconds).saturating_sub(self.clock_difference.saturating_mul(times))
    }

    /// Whether the report `later`, which arrived `passed` after this one, describes the same server
    /// start.
    fn is_same_start_as(&self, later: &Self, passed: Duration) -> bool {
        match (&self.run_id, &later.run_id, self.uptime.zip(later.uptime)) {
            (Some(run_id), Some(later), _) => run_id == later,
            // Without run ids, assume the same start if the uptime has grown by the time that has
            // passed. Allow two seconds less, because both times are whole seconds and a response
            // takes time.
            (_, _, Some((uptime, later))) => {
                let passed = i64::try_from(passed.as_secs()).unwrap_or(i64::MAX);
                later.saturating_add(2) >= uptime.saturating_add(passed)
            }
            // A server that has only now begun to report its uptime may be a new one.
            _ => self.uptime.is_some() || later.uptime.is_none(),
        }
    }
}

/// What has started a restart guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GuardReason {
    Start,
    Promotion,
    /// The node's marker has changed.
    LostKeys,
}

/// Tracks the restart guard of the server that was last seen on a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct RestartGuardState {
    server: Option<ObservedServer>,
}

#[derive(Clone, Debug)]
struct ObservedServer {
    /// The last report, and when it came.
    start: StartReport,
    reported_at: Moment,
    /// When the client first saw the server, and how long it had been up at that point.
    first_seen_at: Moment,
    up_for: Duration,
    /// How long the server is kept from voting after it starts.
    length: Duration,
    has_ended: bool,
    reason: GuardReason,
}

impl ObservedServer {
    /// Whether the latest restart guard started at about the same time as an event `age` ago.
    fn guard_started_about(&self, age: Duration, now: Moment) -> bool {
        let guard_age = self.up_for.saturating_add(now.since(self.first_seen_at));
        guard_age <= age.saturating_add(Duration::from_secs(2))
    }

    fn guard_ends_at(&self) -> Moment {
        self.first_seen_at
            .after(self.length.saturating_sub(self.up_for))
    }
}

impl RestartGuardState {
    /// Updates the state with a server's report at `now`. `was_promoted` says that it was a replica
    /// until now.
    ///
    /// The restart guard lasts for `length`, counted from the server's start, or at the latest from
    /// when this client first saw the server. It ends with the first report after that time. Until
    /// then, later reports can only make it longer, because the client may learn of longer leases.
    ///
    /// The uptime is only trusted for the first server that this client sees on the node, because
    /// any later server has replaced that one.
    pub(crate) fn observe(
        &mut self,
        start: StartReport,
        was_promoted: bool,
        length: Duration,
        now: Moment,
    ) {
        let up_for = if self.server.is_none() {
            start.uptime_lower_bound()
        } else {
            Duration::ZERO
        };
        let is_known = |server: &ObservedServer| {
            !was_promoted
                && server
                    .start
                    .is_same_start_as(&start, now.since(server.reported_at))
        };
        let server = match self.server.take().filter(is_known) {
            // Keep the current length, for the next time that this server loses keys.
            Some(server) if server.has_ended => ObservedServer {
                start,
                reported_at: now,
                length,
                ..server
            },
            Some(server) => ObservedServer {
                start,
                reported_at: now,
                length: server.length.max(length),
                ..server
            },
            None => ObservedServer {
                start,
                reported_at: now,
                first_seen_at: now,
                up_for,
                length,
                has_ended: false,
                reason: if was_promoted {
                    GuardReason::Promotion
                } else {
                    GuardReason::Start
                },
            },
        };
        let has_ended = server.has_ended || server.guard_ends_at() <= now;
        self.server = Some(ObservedServer {
            has_ended,
            ..server
        });
    }

    /// Records that the server may have lost keys only `age` ago. The restart guard then lasts at
    /// least as long as if the server had started at that time, even if an earlier restart guard
    /// has already ended.
    pub(crate) fn record_loss(&mut self, reason: GuardReason, age: Duration, now: Moment) {
        let Some(server) = &mut self.server else {
            return;
        };
        let until = now.after(server.length.saturating_sub(age));
        if until > now && (server.has_ended || until > server.guard_ends_at()) {
            // If a restart guard started at about the same time, keep its reason, which is the more
            // specific one.
            if server.has_ended || !server.guard_started_about(age, now) {
                server.reason = reason;
            }
            (server.first_seen_at, server.up_for, server.has_ended) = (now, age, false);
        }
    }

    /// Records that the node has a new marker of this `age`. The restart guard lasts at least
    /// `min_length`, unless a start or a promotion explains the marker, because all clients then
    /// reconnect and report their `max_ttl`.
    pub(crate) fn record_lost_keys(&mut self, age: Duration, min_length: Duration, now: Moment) {
        if let Some(server) = &mut self.server
            && age < min_length
            && (server.reason == GuardReason::LostKeys || !server.guard_started_about(age, now))
        {
            server.length = server.length.max(min_length);
        }
        self.record_loss(GuardReason::LostKeys, age, now);
    }

    /// Returns what has started the latest restart guard.
    pub(crate) fn reason(&self) -> Option<GuardReason> {
        Some(self.server.as_ref()?.reason)
    }

    /// Whether the restart guard is keeping the node from voting. This needs no clock, because only
    /// a report from the server can end the restart guard.
    pub(crate) fn is_active(&self) -> bool {
        self.server.as_ref().is_some_and(|server| !server.has_ended)
    }

    /// Returns how much longer the node is kept from voting, or `None` if it votes. Zero means that
    /// the time is up and only the final report is missing.
    pub(crate) fn remaining(&self, now: Moment) -> Option<Duration> {
        let server = self.server.as_ref().filter(|_| self.is_active())?;
        Some(server.guard_ends_at().since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    const LENGTH: Duration = Duration::from_secs(11);

    fn second(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    fn up(run_id: &str, seconds: i64) -> StartReport {
        StartReport {
            run_id: Some(run_id.to_owned()),
            uptime: Some(seconds),
            clock_difference: Duration::ZERO,
        }
    }

    /// The seconds left after a report. `None` if the node votes.
    fn left(quarantine: &mut RestartGuardState, start: StartReport, now: Moment) -> Option<u64> {
        quarantine.observe(start, false, LENGTH, now);
        quarantine.remaining(now).map(|left| left.as_secs())
    }

    #[test]
    fn a_recently_started_server_is_quarantined_for_the_period_minus_its_uptime() {
        let now = Clock::System.now();
        assert_eq!(
            left(&mut RestartGuardState::default(), up("a", 0), now),
            Some(11)
        );
        assert_eq!(
            left(&mut RestartGuardState::default(), up("a", 4), now),
            Some(7)
        );
        assert_eq!(
            left(&mut RestartGuardState::default(), up("a", 3600), now),
            None
        );
    }

    #[test]
    fn reconnecting_to_the_same_server_does_not_restart_its_quarantine() {
        let now = Clock::System.now();
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up("a", 0), now), Some(11));
        assert_eq!(
            left(&mut quarantine, up("a", 8), now.after(second(8))),
            Some(3)
        );
    }

    #[test]
    fn a_server_with_a_new_run_id_gets_the_full_quarantine_whatever_its_uptime() {
        let now = Clock::System.now();
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up("a", 3600), now), None);
        assert_eq!(left(&mut quarantine, up("b", 7200), now), Some(11));
        assert_eq!(
            left(&mut quarantine, up("b", 7205), now.after(second(5))),
            Some(6)
        );
        assert_eq!(
            left(&mut quarantine, up("b", 7220), now.after(second(20))),
            None
        );
        quarantine.observe(up("b", 7221), true, LENGTH, now.after(second(21)));
        assert_eq!(
            quarantine.remaining(now.after(second(21))),
            Some(LENGTH),
            "it was a replica until now"
        );
    }

    #[test]
    fn a_recently_promoted_replica_is_quarantined_like_a_restarted_server() {
        let now = Clock::System.now();
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up("a", 3600), now), None);
        quarantine.record_loss(GuardReason::Promotion, LENGTH, now);
        assert_eq!(quarantine.remaining(now), None);
        quarantine.record_loss(GuardReason::Promotion, second(4), now);
        assert_eq!(left(&mut quarantine, up("a", 3600), now), Some(7));
        assert_eq!(quarantine.reason(), Some(GuardReason::Promotion));
        quarantine.record_loss(GuardReason::Promotion, second(9), now);
        assert_eq!(quarantine.remaining(now), Some(second(7)));
    }

    #[test]
    fn lost_keys_get_their_minimum_guard_unless_the_start_explains_the_marker() {
        let now = Clock::System.now();
        for (uptime, age, expected) in [
            (3600, 0, Some(6)),
            (9, 4, Some(2)),
            (1, 0, Some(2)),
            (4, 4, None),
        ] {
            let mut guard = RestartGuardState::default();
            guard.observe(up("a", uptime), false, second(2), now);
            guard.record_lost_keys(second(age), second(6), now);
            assert_eq!(guard.remaining(now), expected.map(second), "up {uptime} s");
        }
    }

    #[test]
    fn a_later_info_response_never_shortens_a_restart_quarantine() {
        let now = Clock::System.now();
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up("a", 0), now), Some(11));
        assert_eq!(
            left(&mut quarantine, up("a", 3600), now),
            Some(11),
            "its clock was set forward"
        );
        quarantine.observe(up("a", 1), false, second(1), now);
        assert_eq!(
            quarantine.remaining(now),
            Some(LENGTH),
            "the longest lease was forgotten"
        );
    }

    #[test]
    fn a_restart_quarantine_ends_only_after_a_final_check_for_a_longer_max_ttl() {
        let (now, end) = (Clock::System.now(), Clock::System.now().after(LENGTH));
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up("a", 0), now), Some(11));
        assert_eq!(quarantine.remaining(end), Some(Duration::ZERO));
        let mut longer = quarantine.clone();
        longer.observe(up("a", 11), false, second(61), end);
        assert_eq!(longer.remaining(end).map(|left| left.as_secs()), Some(49));
        assert_eq!(left(&mut quarantine, up("a", 11), end), None);
        quarantine.observe(up("a", 11), false, second(61), end);
        assert_eq!(
            quarantine.remaining(end),
            None,
            "a longer setting that comes later stops nothing"
        );
    }

    #[test]
    fn clock_skew_extends_the_restart_quarantine_by_twice_the_skew() {
        let now = Clock::System.now();
        let off = |seconds| StartReport {
            clock_difference: second(2),
            ..up("a", seconds)
        };
        assert_eq!(
            left(&mut RestartGuardState::default(), off(3600), now),
            None,
            "up for an hour, clocks 2 s apart"
        );
        assert_eq!(
            left(&mut RestartGuardState::default(), off(10), now),
            Some(5)
        );
        assert_eq!(
            left(&mut RestartGuardState::default(), off(3), now),
            Some(11)
        );
        assert_eq!(
            left(&mut RestartGuardState::default(), up("a", -3600), now),
            Some(11)
        );
    }

    #[test]
    fn the_restart_of_a_server_without_a_run_id_is_detected_by_its_uptime() {
        let now = Clock::System.now();
        let up = |seconds| StartReport {
            run_id: None,
            ..up("", seconds)
        };
        let mut quarantine = RestartGuardState::default();
        assert_eq!(left(&mut quarantine, up(3600), now), None);
        assert_eq!(
            left(&mut quarantine, up(3604), now.after(second(5))),
            None,
            "a second less is no restart"
        );
        assert_eq!(
            left(&mut quarantine, up(3), now.after(second(10))),
            Some(11)
        );
        let later = |seconds| up(10).is_same_start_as(&up(seconds), second(5));
        assert_eq!([13, 12].map(later), [true, false]);
    }

    #[test]
    fn a_node_that_reports_no_uptime_is_not_quarantined() {
        let now = Clock::System.now();
        let silent = StartReport {
            run_id: None,
            uptime: None,
            clock_difference: Duration::ZERO,
        };
        assert_eq!(
            left(&mut RestartGuardState::default(), silent.clone(), now),
            None
        );
        assert_eq!(
            left(
                &mut RestartGuardState::default(),
                StartReport {
                    run_id: Some("a".to_owned()),
                    ..silent
                },
                now
            ),
            None
        );
    }
}
