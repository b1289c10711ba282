//! Chooses the server of a new connection.
//!
//! The client connects to each server that a Sentinel names, and checks its role. It then asks the
//! Sentinels again, and counts only these later votes. The Sentinels close all connections to a
//! server when they change its role, so the votes stay valid for as long as the connection is open.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;

use super::board::{Report, SentinelBoard};
use super::tally::Tally;
use crate::clock::{Clock, Moment};
use crate::error::{Cause, NodeError};
use crate::node::connection::ConnectProgress;
use crate::node::redis::advice::ServerRole;
use crate::node::redis::grace_period::{GracePeriod, TIME_CHECK_INTERVAL};
use crate::node::redis::hosts::{Address, HostFailure, combine_failures};
use crate::node::redis::introspect;
use crate::node::redis::session::RedisSession;

/// How long the client keeps waiting once it has a majority. A late vote could shorten the restart
/// guard, and a late connection could reveal another address of the primary.
const STRAGGLER_TIMEOUT_AFTER_MAJORITY: Duration = Duration::from_millis(250);

pub(super) struct ChosenPrimary {
    pub(super) addresses: Vec<Address>,
    pub(super) age: Option<Duration>,
    /// Votes from before this moment do not count.
    pub(super) since: Moment,
    pub(super) grace_period: GracePeriod,
}

/// Returns a connection to the primary.
pub(super) async fn connect_to_primary(
    board: &SentinelBoard,
    progress: &ConnectProgress,
) -> Result<(RedisSession, ChosenPrimary), NodeError> {
    board.connecting.send_replace(());
    let mut changes = board.reports.subscribe();
    let mut opening = FuturesUnordered::new();
    let mut discovery = Discovery {
        board,
        candidates: Vec::new(),
        opened_at: None,
        majority_at: None,
        grace_period: GracePeriod::new(Clock::System.now()),
    };
    loop {
        let reports = changes.borrow_and_update().clone();
        for vote in reports.iter().flatten().flatten() {
            if let Some(number) = discovery.add_candidate_if_new(&vote.address) {
                let address = vote.address.clone();
                opening.push(async move { (number, open_primary(board, &address).await) });
            }
        }
        if let Some(result) = discovery.decide(&reports, Clock::System.now()) {
            return result;
        }
        progress.set_timeout_message(discovery.describe_wait());
        tokio::select! {
            biased;
            Some((number, opened)) = opening.next() => discovery.record_connection(number, opened),
            _ = changes.changed() => {}
            () = sleep(TIME_CHECK_INTERVAL) => {}
        }
    }
}

struct Discovery<'a> {
    board: &'a SentinelBoard,
    candidates: Vec<Candidate>,
    /// When the last connection to a candidate came up.
    opened_at: Option<Moment>,
    /// When a majority first named a connected candidate.
    majority_at: Option<Moment>,
    grace_period: GracePeriod,
}

/// An address that a Sentinel has named.
struct Candidate {
    address: Address,
    /// `None` while the client connects.
    opened: Option<Result<PrimaryConnection, NodeError>>,
}

/// A connection to a server that is a primary.
struct PrimaryConnection {
    session: RedisSession,
    run_id: Option<String>,
}

type DiscoveryResult = Result<(RedisSession, ChosenPrimary), NodeError>;

impl Candidate {
    fn run_id(&self) -> Option<&str> {
        self.opened.as_ref()?.as_ref().ok()?.run_id.as_deref()
    }

    fn error(&self) -> Option<&NodeError> {
        self.opened.as_ref()?.as_ref().err()
    }

    fn is_open(&self) -> bool {
        matches!(self.opened, Some(Ok(_)))
    }
}

impl Discovery<'_> {
    /// Adds a candidate for `address` and returns its index, or returns `None` if it already
    /// exists.
    fn add_candidate_if_new(&mut self, address: &Address) -> Option<usize> {
        if self
            .candidates
            .iter()
            .any(|candidate| candidate.address == *address)
        {
            return None;
        }
        self.candidates.push(Candidate {
            address: address.clone(),
            opened: None,
        });
        Some(self.candidates.len() - 1)
    }

    fn record_connection(&mut self, number: usize, opened: Result<PrimaryConnection, NodeError>) {
        if opened.is_ok() {
            let now = Clock::System.now();
            self.opened_at = Some(now);
            self.grace_period.postpone_start_to(now);
            self.board.details_wanted.send_replace(());
        }
        self.candidates[number].opened = Some(opened);
    }

    /// Returns all addresses that lead to the server of candidate number `number`.
    fn addresses_of_same_server(&self, number: usize) -> Vec<Address> {
        let own = &self.candidates[number];
        let is_same = |other: &&Candidate| {
            other.address == own.address || own.run_id().is_some() && other.run_id() == own.run_id()
        };
        let same = self.candidates.iter().filter(is_same);
        same.map(|candidate| candidate.address.clone()).collect()
    }

    /// Returns the connection to use or the error to report, or `None` if the client must keep
    /// waiting.
    fn decide(&mut self, reports: &[Report], now: Moment) -> Option<DiscoveryResult> {
        let tally = Tally::new(reports, |vote| {
            Some(vote.details_asked_at) >= self.opened_at
        });
        let has_waited = self.grace_period.is_over(now);
        let errors = || {
            reports
                .iter()
                .flatten()
                .filter_map(|report| report.as_ref().err())
        };
        if tally.votes().is_empty() {
            // A silent Sentinel may only be slow, so wait for it unless another one has rejected
            // the client permanently.
            let failed = errors()
                .filter(|error| *error.cause() != Cause::Timeout)
                .count();
            let should_give_up =
                failed == reports.len() || has_waited && errors().any(NodeError::is_lasting);
            return should_give_up.then(|| Err(self.combine_sentinel_failures(reports)));
        }
        let is_complete = errors().count() + tally.votes().len() == reports.len();
        let has_majority = |number: &usize| {
            tally
                .majority_confirmed_at(&self.addresses_of_same_server(*number))
                .is_some()
        };
        if let Some(winner) = (0..self.candidates.len()).find(has_majority) {
            let age = tally.age_as_primary(&self.addresses_of_same_server(winner), now);
            let is_young = age.is_some_and(|age| Some(age) < self.board.dialer.restart_guard());
            let may_be_alias = self
                .candidates
                .iter()
                .any(|candidate| candidate.opened.is_none());
            if self.candidates[winner].is_open() && (is_young && !is_complete || may_be_alias) {
                let since = *self.majority_at.get_or_insert(now);
                if now.since(since) < STRAGGLER_TIMEOUT_AFTER_MAJORITY {
                    return None;
                }
            }
            return self.take_first_connected(&[winner], &tally, now);
        }
        if !has_waited {
            return None;
        }
        self.take_first_connected(&self.highest_epoch_candidates(&tally), &tally, now)
    }

    /// Returns the numbers of the candidates with the highest epoch. A replica counts only if all
    /// candidates are replicas.
    fn highest_epoch_candidates(&self, tally: &Tally<'_>) -> Vec<usize> {
        let rank = |number: usize| {
            let candidate = &self.candidates[number];
            let is_named = tally
                .votes()
                .iter()
                .any(|vote| vote.address == candidate.address);
            let is_replica = candidate
                .error()
                .is_some_and(|error| *error.cause() == Cause::Replica);
            (
                is_named,
                !is_replica,
                tally.highest_epoch(&self.addresses_of_same_server(number)),
            )
        };
        let all = || 0..self.candidates.len();
        let highest = all().map(rank).max();
        all()
            .filter(|number| Some(rank(*number)) == highest)
            .collect()
    }

    /// Returns the first of the `chosen` candidates that is connected, or an error if all of them
    /// have failed.
    fn take_first_connected(
        &mut self,
        chosen: &[usize],
        tally: &Tally<'_>,
        now: Moment,
    ) -> Option<DiscoveryResult> {
        let Some(&number) = chosen
            .iter()
            .find(|number| self.candidates[**number].is_open())
        else {
            let failure = |number: &usize| {
                let candidate = &self.candidates[*number];
                let server = self.board.primary_connection_info(&candidate.address);
                Some(HostFailure::new(
                    "primary",
                    &server,
                    candidate.error()?.clone(),
                ))
            };
            let failures: Vec<_> = chosen.iter().map(failure).collect::<Option<_>>()?;
            return Some(Err(combine_failures(&failures)));
        };
        let addresses = self.addresses_of_same_server(number);
        let choice = ChosenPrimary {
            age: tally.age_as_primary(&addresses, now),
            addresses,
            since: self.opened_at?,
            grace_period: self.grace_period,
        };
        let opened = self.candidates[number].opened.take()?;
        Some(opened.map(|opened| (opened.session, choice)))
    }

    /// Describes what the client is waiting for, for use in a timeout error.
    fn describe_wait(&self) -> String {
        let first_sentinel = self.board.url.sentinels[0].addr();
        match self
            .candidates
            .iter()
            .find(|candidate| candidate.opened.is_none())
        {
            Some(candidate) => format!("the primary {} is slow", candidate.address),
            None => match self
                .board
                .dialer
                .tls_advice(ServerRole::Sentinel, first_sentinel)
            {
                Some(advice) => format!("the Sentinels are slow; {advice}"),
                None => "the Sentinels are slow".to_owned(),
            },
        }
    }

    fn combine_sentinel_failures(&self, reports: &[Report]) -> NodeError {
        let failure = |(sentinel, report): (_, &Report)| match report {
            Some(Err(error)) => HostFailure::new("Sentinel", sentinel, error.clone()),
            _ => HostFailure::no_response("Sentinel", sentinel),
        };
        let sentinels = self.board.url.sentinels.iter().zip(reports);
        let failures = sentinels.map(|report| failure(report).of_node(&self.board.url.name));
        combine_failures(&Vec::from_iter(failures))
    }
}

/// Connects to `address`, and fails if the server is a replica.
async fn open_primary(
    board: &SentinelBoard,
    address: &Address,
) -> Result<PrimaryConnection, NodeError> {
    let info = board.primary_connection_info(address);
    let role = ServerRole::SentinelPrimary;
    let session = RedisSession::open(&board.dialer, &info, role, &ConnectProgress::new()).await?;
    let mut run_id = None;
    for command in introspect::role_commands() {
        let asking = session.query(command);
        match asking.await {
            Ok(response) if introspect::is_replica(&response) => {
                return Err(NodeError::new(Cause::Replica, "it is a replica now"));
            }
            Ok(response) => {
                run_id = introspect::run_id(&response);
                break;
            }
            Err(error) if error.is_lasting() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(PrimaryConnection { session, run_id })
}

#[cfg(test)]
mod tests {
    use redis::Value;

    use super::super::fakes::{address, board, reports, session};
    use super::*;

    /// Each character of `servers` describes one of `a`, `b` and `c`: a primary with that digit as
    /// its run id or without one (`p`), a replica (`r`), dead (`-`) or slow (`?`).
    fn connected<'a>(board: &'a SentinelBoard, servers: &str, began: Moment) -> Discovery<'a> {
        let mut discovery = Discovery {
            board,
            candidates: Vec::new(),
            opened_at: None,
            majority_at: None,
            grace_period: GracePeriod::new(began),
        };
        for (name, state) in ('a'..).zip(servers.chars()) {
            let number = discovery.add_candidate_if_new(&address(name)).unwrap();
            let opened = match state {
                '?' => continue,
                '-' => Err(NodeError::new(Cause::Refused, "")),
                'r' => Err(NodeError::new(Cause::Replica, "")),
                _ => Ok(PrimaryConnection {
                    session: session(|_| Ok(Value::Nil)),
                    run_id: state.is_ascii_digit().then(|| state.to_string()),
                }),
            };
            discovery.record_connection(number, opened);
        }
        discovery
    }

    /// Returns after how many milliseconds the client decides, and the names of its server or `!`
    /// for an error.
    fn decision(servers: &str, votes: &str) -> Option<(u64, String)> {
        let (board, began) = (board(votes.len()), Clock::System.now());
        let mut discovery = connected(&board, servers, began);
        let start = discovery.opened_at.unwrap_or(began);
        let reports = reports(votes, start);
        (0..2_000).find_map(|millis| {
            let now = start.after(Duration::from_millis(millis));
            let names = match discovery.decide(&reports, now)? {
                Ok((_, choice)) => choice.addresses.into_iter().map(|it| it.host).collect(),
                Err(_) => "!".to_owned(),
            };
            Some((millis, names))
        })
    }

    #[tokio::test]
    async fn a_connection_goes_to_the_majoritys_server_or_after_a_second_to_the_newest_primary() {
        for (servers, votes, millis, names) in [
            ("12", "aab", 0, "a"),
            ("pp", "aab", 0, "a"),
            ("112", "abc", 0, "ab"),
            ("1?", "aab", 250, "a"),
            ("r?", "aab", 0, "!"),
            ("12", "ab-", 1_000, "b"),
            ("1r", "ab-", 1_000, "a"),
            ("1-", "ab-", 1_000, "!"),
            ("r2", "a--", 1_000, "!"),
            ("", "---", 0, "!"),
        ] {
            let expected = Some((millis, names.to_owned()));
            assert_eq!(decision(servers, votes), expected, "{servers}, {votes}");
        }
        assert_eq!(decision("", "--?"), None);
    }

    #[tokio::test]
    async fn neither_votes_nor_waiting_from_before_the_connection_to_the_server_count() {
        let (board, began) = (board(3), Clock::System.now());
        while Clock::System.now() == began {}
        let mut discovery = connected(&board, "1", began);
        assert!(discovery.decide(&reports("aaa", began), began).is_none());
        let minority = reports("a--", Clock::System.now());
        for tick in 0..=10_u32 {
            let now = began.after(tick * TIME_CHECK_INTERVAL);
            assert!(discovery.decide(&minority, now).is_none());
        }
    }
}
