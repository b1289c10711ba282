//! Which names one member reads, takes and gives up. A name is its index in the member's own random
//! order, so that members rarely ask for the same one.

use std::collections::{BTreeMap, BTreeSet};

use super::group::{Change, Quota};
use super::pace::Pace;
use crate::clock::Moment;
use crate::failpoint::planted;

/// The most names that a member reads in each tick. It can save up the reads of one tick, so that a
/// new search covers all names at once.
const READS_PER_TICK: usize = 512;
const READS_PER_BATCH: usize = 64;
/// A member that has its quota reads one name in each tick, and another for this many of its own.
const NAMES_PER_SAMPLE: usize = 64;

/// What the nodes say about a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    Free,
    Held,
    Unknown,
}

/// Why a member asks for a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Want {
    BelowQuota,
    /// The name has stayed free, so the member that should have it seems unable to lock it.
    Rescue,
}

pub(crate) struct Balance {
    pace: Pace,
    name_count: usize,
    quota: Quota,
    /// The names that count towards the quota, oldest first.
    held: Vec<usize>,
    /// Names beyond the quota, which are kept until the members change.
    rescued: Vec<usize>,
    /// Every name that has a task here, even one that is stopping.
    own: BTreeSet<usize>,
    /// The names that were free at every look since some moment.
    free_since: BTreeMap<usize, Moment>,
    /// Since when the member has been below its quota, only because others hold all the names.
    starving_since: Moment,
    /// The next name in the endless walk through all of them.
    cursor: usize,
    /// What is left of this tick's reads, and of its steps through the names.
    reads_left: usize,
    steps_left: usize,
}

impl Balance {
    pub(crate) fn new(pace: Pace, name_count: usize, now: Moment) -> Self {
        Self {
            pace,
            name_count,
            quota: Quota::default(),
            held: Vec::new(),
            rescued: Vec::new(),
            own: BTreeSet::new(),
            free_since: BTreeMap::new(),
            starving_since: now,
            cursor: 0,
            reads_left: READS_PER_TICK,
            steps_left: 0,
        }
    }

    /// Starts a tick with this `quota`, and returns the names to give up: the newest ones.
    pub(crate) fn start_tick(&mut self, quota: Quota, change: Change, now: Moment) -> Vec<usize> {
        self.quota = quota;
        self.reads_left = READS_PER_TICK + self.reads_left.min(READS_PER_TICK);
        self.steps_left = self.name_count;
        if change != Change::None {
            self.held.append(&mut self.rescued);
        }
        // The names of a crashed member were free before it left, but not yet up for taking.
        if change == Change::Left {
            self.restart_clocks(now);
        }
        if !self.is_below_quota() {
            self.starving_since = now;
        }
        if planted("surplus-is-kept") {
            return Vec::new();
        }
        self.held.split_off(quota.keep.min(self.held.len()))
    }

    /// Forgets for how long names were free or missing, as after a tick without a look at them.
    pub(crate) fn restart_clocks(&mut self, now: Moment) {
        self.free_since.values_mut().for_each(|since| *since = now);
        self.starving_since = now;
    }

    /// Returns the first names to read in this tick. A member that is not searching only takes a
    /// sample, to notice names that stay free.
    pub(crate) fn first_batch(&mut self, now: Moment) -> BTreeSet<usize> {
        if !self.is_searching(now) {
            self.steps_left = 1 + self.held.len() / NAMES_PER_SAMPLE;
        }
        self.batch(true)
    }

    /// Returns the next names to read, or none if this tick's search is over.
    pub(crate) fn next_batch(&mut self, now: Moment) -> BTreeSet<usize> {
        if self.is_searching(now) {
            self.batch(self.is_below_quota())
        } else {
            BTreeSet::new()
        }
    }

    fn batch(&mut self, rereads_free_names: bool) -> BTreeSet<usize> {
        let rereads = if rereads_free_names {
            READS_PER_BATCH.min(self.reads_left)
        } else {
            0
        };
        let mut batch: BTreeSet<_> = self.free_since.keys().copied().take(rereads).collect();
        while self.steps_left > 0 && batch.len() < READS_PER_BATCH.min(self.reads_left) {
            if !self.own.contains(&self.cursor) {
                batch.insert(self.cursor);
            }
            self.cursor = (self.cursor + 1) % self.name_count;
            self.steps_left -= 1;
        }
        self.reads_left -= batch.len();
        batch
    }

    /// Takes in what a batch has shown, and returns the names to lock.
    pub(crate) fn choose(
        &mut self,
        batch: impl IntoIterator<Item = (usize, Seen)>,
        now: Moment,
    ) -> Vec<(usize, Want)> {
        let mut wanted = Vec::new();
        for (name, seen) in batch {
            let since = self.free_since.remove(&name).unwrap_or(now);
            if seen != Seen::Held {
                self.starving_since = now;
            }
            if seen != Seen::Free {
                continue;
            }
            if self.held.len() + wanted.len() < self.quota.take {
                wanted.push((name, Want::BelowQuota));
            } else if now.since(since) >= self.pace.rescue() {
                wanted.push((name, Want::Rescue));
            } else {
                self.free_since.insert(name, since);
            }
        }
        wanted
    }

    pub(crate) fn record_lock(&mut self, name: usize) {
        self.own.insert(name);
        if self.held.len() < self.quota.keep {
            self.held.push(name);
        } else {
            self.rescued.push(name);
        }
    }

    /// Records that the task of `name` is stopping, so that it no longer counts.
    pub(crate) fn record_stopping(&mut self, name: usize) {
        self.held.retain(|held| *held != name);
        self.rescued.retain(|rescued| *rescued != name);
    }

    /// Records that `name` was released, and watches whether another member takes it.
    pub(crate) fn record_release(&mut self, name: usize, now: Moment) {
        self.record_stopping(name);
        self.own.remove(&name);
        self.free_since.insert(name, now);
    }

    /// Returns another member's name if this one has been below its quota for too long. Others have
    /// then rescued its names, and give them back only when the members change.
    pub(crate) fn starves_for(&self, now: Moment) -> Option<usize> {
        if !self.is_below_quota() || now.since(self.starving_since) < self.pace.patience() {
            return None;
        }
        (0..self.name_count).find(|name| !self.own.contains(name))
    }

    fn is_below_quota(&self) -> bool {
        self.held.len() < self.quota.take
    }

    /// A name that stays free is a reason to search too, because it is rarely the only one.
    fn is_searching(&self, now: Moment) -> bool {
        let stays_free = |since: &Moment| now.since(*since) >= self.pace.rescue() / 2;
        self.is_below_quota() || self.free_since.values().any(stays_free)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::clock::Clock;

    const SECOND: Duration = Duration::from_secs(1);

    /// A member that has a `quota` among settled members, and holds the first `held` names.
    struct Member {
        balance: Balance,
        quota: Quota,
        now: Moment,
    }

    impl Member {
        fn new(names: usize, quota: usize, held: usize) -> Self {
            let now = Clock::System.now();
            let mut balance = Balance::new(Pace { ttl: 10 * SECOND }, names, now);
            balance.quota.keep = held;
            (0..held).for_each(|name| balance.record_lock(name));
            let (take, keep) = (quota, quota);
            let quota = Quota { take, keep };
            Self {
                balance,
                quota,
                now,
            }
        }

        /// Starts a tick after some `seconds`, and returns the names that it gives up.
        fn tick(&mut self, seconds: u32, change: Change) -> Vec<usize> {
            self.now = self.now.after(seconds * SECOND);
            self.balance.start_tick(self.quota, change, self.now)
        }

        /// Finishes the tick with all other names in one state, and returns how many it has read.
        fn search(&mut self, seen: Seen) -> usize {
            let mut batch = self.balance.first_batch(self.now);
            let mut reads = 0;
            while !batch.is_empty() {
                reads += batch.len();
                let states = batch.into_iter().map(|name| (name, seen));
                for (name, _) in self.balance.choose(states, self.now) {
                    self.balance.record_lock(name);
                }
                batch = self.balance.next_batch(self.now);
            }
            reads
        }
    }

    #[test]
    fn a_member_gives_up_its_newest_names() {
        assert_eq!(Member::new(6, 4, 6).tick(0, Change::Joined), [4, 5]);
    }

    #[test]
    fn a_member_reads_all_names_once_and_then_512_below_its_quota_and_a_sample_at_it() {
        for (held, reads) in [(63, [961, 575, 512]), (64, [2, 2, 2])] {
            let mut member = Member::new(1_024, 64, held);
            member.balance.cursor = held;
            for reads in reads {
                member.tick(0, Change::None);
                assert_eq!(member.search(Seen::Held), reads);
            }
        }
    }

    #[test]
    fn a_name_that_stays_free_is_rescued_and_kept_until_the_members_change() {
        let mut member = Member::new(2, 1, 1);
        member.balance.record_release(1, member.now);
        for (seconds, rescued) in [(3, 0), (1, 1), (60, 1)] {
            assert_eq!(member.tick(seconds, Change::None), [0; 0]);
            member.search(Seen::Free);
            assert_eq!(member.balance.rescued.len(), rescued);
        }
        assert_eq!(member.tick(1, Change::Joined), [1]);
    }

    #[test]
    fn the_names_of_a_member_that_has_left_are_not_rescued_before_others_could_take_them() {
        let mut member = Member::new(2, 1, 1);
        member.balance.record_release(1, member.now);
        member.tick(3, Change::Left);
        member.tick(3, Change::None);
        member.search(Seen::Free);
        assert_eq!(member.balance.rescued, [0; 0]);
    }

    #[test]
    fn a_member_starves_only_if_it_sees_that_others_hold_its_names() {
        for (seen, starves) in [(Seen::Held, Some(1)), (Seen::Unknown, None)] {
            let mut member = Member::new(4, 2, 1);
            for seconds in [9, 1] {
                assert_eq!(member.balance.starves_for(member.now), None);
                member.tick(seconds, Change::None);
                member.search(seen);
            }
            assert_eq!(member.balance.starves_for(member.now), starves);
        }
    }
}
