//! Tells a connection whether the Sentinels still confirm its server and, if they do not, whether a
//! replica follows that server.

use std::sync::Arc;

use futures_util::future::OptionFuture;
use redis::Value;
use tokio::sync::watch;
use tokio::time::timeout;

use super::board::{Report, SENTINEL_POLL_INTERVAL, SentinelBoard};
use super::discovery::ChosenPrimary;
use super::replicas::{MIN_SENTINELS_FOR_REPLICA_CHECK, ReplicaCheck};
use super::tally::Tally;
use super::warnings::{self, PrimarySupport};
use crate::clock::{Clock, Moment};
use crate::failpoint::planted;
use crate::node::connection::{Call, CallError};
use crate::node::primary::{CONFIRMATION_TTL, Primary, PrimaryStatus};
use crate::node::redis::call::CommandSender;
use crate::node::redis::grace_period::{CLIENT_PAUSE_THRESHOLD, TIME_CHECK_INTERVAL};
use crate::node::redis::introspect;
use crate::node::redis::session::is_lasting_rejection;

/// Tracks the Sentinels' votes for the server of one connection.
pub(super) struct VoteTracker {
    board: Arc<SentinelBoard>,
    choice: ChosenPrimary,
    status: PrimaryStatus,
    /// Whether the client has connected without a majority, and none has agreed since.
    awaits_agreement: bool,
    /// The largest number of Sentinels that one of those in the URL has known. Rule 5 needs enough
    /// of them, and the permission to run `INFO`.
    known_sentinels: usize,
    may_run_info: bool,
    /// Sends a command over the connection that carries the locks.
    send: CommandSender,
    replicas: ReplicaCheck,
    /// The `INFO` query about the replicas, while one is in flight.
    replica_query: Option<Call<Value>>,
}

impl VoteTracker {
    /// Returns the chosen server, and the task that keeps its status up to date.
    pub(super) fn start(
        board: Arc<SentinelBoard>,
        choice: ChosenPrimary,
        send: CommandSender,
    ) -> (Primary, impl Future<Output = ()>) {
        let mut reports = board.reports.subscribe();
        let now = Clock::System.now();
        let mut follower = Self::new(board, choice, send, &reports.borrow_and_update(), now);
        let (sender, status) = watch::channel(follower.status.clone());
        let primary = Primary {
            addresses: follower
                .choice
                .addresses
                .iter()
                .map(ToString::to_string)
                .collect(),
            age: follower.choice.age,
            short_down_after: warnings::unsafely_short_down_after(&reports.borrow()),
            status,
        };
        let following = async move {
            while follower.status.successor.is_none() {
                tokio::select! {
                    biased;
                    Some(answer) = OptionFuture::from(follower.replica_query.as_mut()) => {
                        follower.record_replica_answer(&answer, Clock::System.now());
                    }
                    _ = timeout(TIME_CHECK_INTERVAL, reports.changed()) => {}
                }
                follower.update_status(&reports.borrow_and_update(), Clock::System.now());
                if *sender.borrow() != follower.status {
                    sender.send_replace(follower.status.clone());
                }
            }
        };
        (primary, following)
    }

    fn new(
        board: Arc<SentinelBoard>,
        choice: ChosenPrimary,
        send: CommandSender,
        reports: &[Report],
        now: Moment,
    ) -> Self {
        let replicas = ReplicaCheck::new(&board.status.lock(), now);
        let mut follower = Self {
            known_sentinels: 0,
            may_run_info: true,
            board,
            choice,
            status: PrimaryStatus::default(),
            awaits_agreement: false,
            send,
            replicas,
            replica_query: None,
        };
        let has_majority = follower.update_status(reports, now);
        follower.awaits_agreement = !has_majority;
        follower
    }

    /// Updates the status and the warnings. Returns whether a majority names the server.
    fn update_status(&mut self, reports: &[Report], now: Moment) -> bool {
        self.known_sentinels = self.known_sentinels.max(warnings::known_sentinels(reports));
        let Self { choice, status, .. } = self;
        let tally = Tally::new(reports, |vote| vote.asked_at >= choice.since);
        let confirmed_at = tally.majority_confirmed_at(&choice.addresses);
        let confirmed_at = confirmed_at.or(planted("sentinels-asked-once").then_some(now));
        if let Some(asked_at) = confirmed_at {
            let until = asked_at.after(CONFIRMATION_TTL);
            status.confirm_until(until);
            if now <= until {
                self.replicas.reset_to_trusted();
            }
            // The grace period for a majority starts when the next query is due.
            choice
                .grace_period
                .postpone_start_to(asked_at.after(SENTINEL_POLL_INTERVAL));
            if std::mem::take(&mut self.awaits_agreement) {
                status.agreed_at = Some(now);
            }
        } else if self.awaits_agreement {
            // The Sentinels disagreed when the client connected, so reconnecting only helps if a
            // majority now agrees on one address.
            status.successor = tally.majority_address().map(ToString::to_string);
        } else {
            let other = tally.rival_address_if_outvoted(&choice.addresses);
            status.successor = other.map(ToString::to_string);
        }
        status.is_disputed = confirmed_at.is_none() && tally.has_vote_against(&choice.addresses);
        let support = if choice.grace_period.is_over(now) && status.successor.is_none() {
            let is_recent = |at: Moment| now <= at.after(CONFIRMATION_TTL);
            let is_named = tally
                .last_named_at(&choice.addresses)
                .is_some_and(is_recent);
            self.continue_without_majority(is_named, now)
        } else {
            PrimarySupport::Majority
        };
        self.status.is_cut_off = support == PrimarySupport::CutOff;
        self.board.status.lock().clone_from(&self.status);
        warnings::publish_and_log(&self.board, reports, &self.choice.addresses, support);
        confirmed_at.is_some()
    }

    /// Applies rule 5. The server `is_named` if at least one Sentinel still names it.
    fn continue_without_majority(&mut self, is_named: bool, now: Moment) -> PrimarySupport {
        let is_enough = |count| count >= MIN_SENTINELS_FOR_REPLICA_CHECK;
        let has_enough_sentinels = is_enough(self.board.url.sentinels.len())
            || is_enough(self.known_sentinels) && !is_named;
        if !has_enough_sentinels || !self.may_run_info || planted("replicas-not-checked") {
            // Let responses count without confirmation, but only for a moment. That way they stop
            // counting if the client is paused, since the Sentinels may switch during the pause.
            self.status.confirmed_until = Some(now.after(CLIENT_PAUSE_THRESHOLD));
            return PrimarySupport::Unchecked;
        }
        if self
            .replicas
            .start_query_if_due(self.status.confirmed_until, now)
        {
            self.replica_query = Some((self.send)(introspect::replication_command()));
        }
        if self.replicas.must_stop_locks(now) {
            PrimarySupport::CutOff
        } else {
            PrimarySupport::Replica
        }
    }

    fn record_replica_answer(&mut self, answer: &Result<Value, CallError>, now: Moment) {
        self.replica_query = None;
        self.may_run_info = !is_lasting_rejection(answer);
        let is_good = answer.as_ref().is_ok_and(introspect::has_live_replica);
        match self.replicas.record_answer(is_good, now) {
            Some(until) => self.status.confirm_until(until),
            // Try new connections to the Sentinels, because after a network cut those get through
            // sooner than the old ones.
            None => self.board.connecting.send_replace(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::fakes::{address, board, reports, timeline};
    use super::*;
    use crate::node::redis::grace_period::GracePeriod;

    /// Follows the server `a`, on a connection that has come up at `since`.
    fn connect(board: Arc<SentinelBoard>, votes: &str, since: Moment) -> VoteTracker {
        let choice = ChosenPrimary {
            addresses: vec![address('a')],
            age: None,
            since,
            grace_period: GracePeriod::new(since),
        };
        let send: CommandSender = Arc::new(|_| Box::pin(std::future::pending()));
        VoteTracker::new(board, choice, send, &reports(votes, since), since)
    }

    /// Keeps the client running from `from` to `to`, while the `reports` stay the same.
    fn run(follower: &mut VoteTracker, reports: &[Report], from: Moment, to: Moment) {
        let ticks = (0_u32..).map(|tick| from.after(tick * TIME_CHECK_INTERVAL));
        for now in ticks.take_while(|now| *now < to).chain([to]) {
            follower.update_status(reports, now);
        }
    }

    #[test]
    fn a_client_notes_the_first_agreement_a_dispute_and_a_majority_for_another_server() {
        let at = timeline();
        for (first, later, agreed_at, is_disputed, successor) in [
            ("aab", "aab", None, false, None),
            ("aaa", "a--", None, false, None),
            ("aaa", "ab-", None, true, None),
            ("aaa", "abb", None, true, Some("b:1")),
            ("aaa", "abc", None, true, Some("c:1")),
            ("ab-", "aab", Some(at(100)), false, None),
            ("ab-", "abb", None, true, Some("b:1")),
            ("ab-", "abc", None, true, None),
        ] {
            let mut follower = connect(board(3), first, at(0));
            run(&mut follower, &reports(later, at(50)), at(100), at(200));
            let status = follower.status;
            assert_eq!(status.agreed_at, agreed_at, "{first}, {later}");
            assert_eq!(status.is_disputed, is_disputed, "{first}, {later}");
            assert_eq!(status.successor.as_deref(), successor, "{first}, {later}");
        }
    }

    #[test]
    fn a_majority_confirms_for_a_second_from_a_question_that_followed_the_connection() {
        let at = timeline();
        let mut follower = connect(board(3), "???", at(100));
        for (asked_at, until) in [(99, None), (100, Some(at(1_100)))] {
            follower.update_status(&reports("aaa", at(asked_at)), at(300));
            assert_eq!(follower.status.confirmed_until, until);
        }
    }

    #[test]
    fn with_two_sentinels_responses_count_again_once_a_question_has_had_no_majority_for_a_second() {
        let at = timeline();
        for (votes, now, until) in [
            ("--", 1_499, 1_000),
            ("--", 1_500, 1_900),
            ("bb", 1_500, 1_000),
        ] {
            let mut follower = connect(board(2), "aa", at(0));
            run(&mut follower, &reports(votes, at(500)), at(0), at(now));
            assert_eq!(
                follower.status.confirmed_until,
                Some(at(until)),
                "{votes} at {now}"
            );
        }
    }

    #[test]
    fn a_stop_asks_for_new_sentinel_connections_and_outlives_the_connection_to_the_primary() {
        let (at, board) = (timeline(), board(3));
        let connecting = board.connecting.subscribe();
        let info = |replica| Ok(Value::SimpleString(format!("role:master\n{replica}")));
        // Hung Sentinels leave their last votes on the board.
        let stale = reports("aaa", at(0));
        let mut follower = connect(Arc::clone(&board), "aaa", at(0));
        run(&mut follower, &stale, at(0), at(1_500));
        follower.record_replica_answer(&info(""), at(1_500));
        follower.update_status(&stale, at(1_500));
        assert!(follower.status.is_cut_off);
        assert!(connecting.has_changed().unwrap());
        assert!(
            follower.replica_query.is_none(),
            "the next one is not due yet"
        );

        let mut follower = connect(board, "a--", at(1_600));
        run(
            &mut follower,
            &reports("a--", at(1_600)),
            at(1_600),
            at(2_600),
        );
        follower.record_replica_answer(&info("slave0:ip=b,state=online,lag=0"), at(2_600));
        assert_eq!(follower.status.confirmed_until, None);
        assert!(follower.status.is_cut_off);

        follower.update_status(&reports("aa-", at(2_600)), at(2_700));
        assert!(!follower.status.is_cut_off && !follower.replicas.must_stop_locks(at(2_700)));
    }
}
