//! Counts the votes of the Sentinels. A server is given as the list of its addresses.

use std::time::Duration;

use super::board::{Report, Vote};
use crate::clock::Moment;
use crate::failpoint::planted;
use crate::node::redis::hosts::Address;
use crate::protocol::quorum::quorum;

/// The votes that count.
pub(super) struct Tally<'a> {
    votes: Vec<&'a Vote>,
    majority: usize,
}

impl<'a> Tally<'a> {
    /// Takes the votes in `reports` that are `recent` enough.
    pub(super) fn new(reports: &'a [Report], recent: impl Fn(&Vote) -> bool) -> Self {
        let votes = reports.iter().flatten().flatten();
        let majority = if planted("one-sentinel-is-enough") {
            1
        } else {
            quorum(reports.len())
        };
        Self {
            votes: votes.filter(|vote| recent(vote)).collect(),
            majority,
        }
    }

    pub(super) fn votes(&self) -> &[&'a Vote] {
        &self.votes
    }

    fn votes_for(&self, server: &[Address]) -> impl Iterator<Item = &'a Vote> {
        let votes = self.votes.iter().copied();
        votes.filter(|vote| server.contains(&vote.address))
    }

    /// Returns the latest moment such that a majority has named `server` in reply to queries sent
    /// at or after that moment. Returns `None` if no majority names it.
    pub(super) fn majority_confirmed_at(&self, server: &[Address]) -> Option<Moment> {
        let times = sort_descending(self.votes_for(server).map(|vote| vote.asked_at));
        times.get(self.majority - 1).copied()
    }

    /// Returns when the latest query was sent to which any Sentinel replied with `server`.
    pub(super) fn last_named_at(&self, server: &[Address]) -> Option<Moment> {
        self.votes_for(server).map(|vote| vote.asked_at).max()
    }

    /// Returns the address that a majority names, if there is one.
    pub(super) fn majority_address(&self) -> Option<&'a Address> {
        let mut addresses = self.votes.iter().map(|vote| &vote.address);
        addresses.find(|address| {
            self.majority_confirmed_at(std::slice::from_ref(address))
                .is_some()
        })
    }

    /// If a majority names addresses outside `server`, returns one of them. They need not be equal,
    /// because they may all lead to the same server.
    pub(super) fn rival_address_if_outvoted(&self, server: &[Address]) -> Option<&'a Address> {
        let addresses = self.votes.iter().map(|vote| &vote.address);
        addresses
            .filter(|address| !server.contains(address))
            .nth(self.majority - 1)
    }

    /// Whether a Sentinel names another server than `server`.
    pub(super) fn has_vote_against(&self, server: &[Address]) -> bool {
        self.votes_for(server).count() < self.votes.len()
    }

    /// Returns how long a majority has been naming `server`. If fewer Sentinels than a majority
    /// report a time, returns the shortest reported one.
    ///
    /// A single Sentinel cannot raise the result, which matters if it has missed both a failover
    /// and the failover back. If all three vote, a single restarted Sentinel cannot lower the
    /// result either.
    pub(super) fn age_as_primary(&self, server: &[Address], now: Moment) -> Option<Duration> {
        let details = self.votes_for(server).filter_map(|vote| vote.details);
        let ages = sort_descending(
            details.map(|details| details.age.saturating_add(now.since(details.received_at))),
        );
        ages.get(self.majority - 1).or(ages.last()).copied()
    }

    /// Returns the highest epoch with which a Sentinel names `server`.
    pub(super) fn highest_epoch(&self, server: &[Address]) -> Option<u64> {
        let details = self.votes_for(server).filter_map(|vote| vote.details);
        details.map(|details| details.epoch).max()
    }
}

fn sort_descending<T: Ord>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut values: Vec<_> = values.collect();
    values.sort_unstable_by(|a, b| b.cmp(a));
    values
}

#[cfg(test)]
mod tests {
    use super::super::board::PrimaryDetails;
    use super::*;
    use crate::clock::Clock;

    fn server(port: u16) -> [Address; 1] {
        let host = "host".to_owned();
        [Address { host, port }]
    }

    /// Returns a vote for `port` with this `age`, whose question was sent `asked` seconds after
    /// `now`.
    fn vote(port: u16, age: u64, asked: u64, now: Moment) -> Report {
        let [address] = server(port);
        let details = PrimaryDetails {
            epoch: 0,
            age: Duration::from_secs(age),
            received_at: now,
            sentinels: 3,
            down_after: None,
        };
        Some(Ok(Vote {
            address,
            asked_at: now.after(Duration::from_secs(asked)),
            details_asked_at: now,
            details: Some(details),
        }))
    }

    #[test]
    fn a_sentinel_confirmation_dates_from_the_oldest_query_in_its_majority() {
        let now = Clock::System.now();
        let reports = [vote(1, 0, 9, now), vote(2, 0, 8, now), vote(1, 0, 3, now)];
        let tally = Tally::new(&reports, |_| true);
        let confirmed_at = tally.majority_confirmed_at(&server(1));
        assert_eq!(confirmed_at, Some(now.after(Duration::from_secs(3))));
        assert_eq!(tally.majority_confirmed_at(&server(2)), None);
        assert_eq!(tally.majority_address(), server(1).first());
    }

    #[test]
    fn the_age_of_a_primary_is_the_highest_that_a_sentinel_majority_has_reached() {
        let now = Clock::System.now();
        let age = |ages: [Option<u64>; 3]| {
            let reports = ages.map(|age| vote(1, age?, 0, now));
            let age = Tally::new(&reports, |_| true).age_as_primary(&server(1), now);
            age.map(|age| age.as_secs())
        };
        assert_eq!(age([Some(0), Some(900), Some(800)]), Some(800), "a restart");
        assert_eq!(age([Some(2), Some(900), Some(3)]), Some(3), "a failback");
        assert_eq!(age([None, Some(900), Some(3)]), Some(3));
        assert_eq!(age([None, Some(900), None]), Some(900), "no majority");
        assert_eq!(age([None; 3]), None);
    }
}
