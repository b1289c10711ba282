//! Decides whether this instance is too far from the database to be the writer. It does no I/O.
//!
//! The measure is the quicker round trip of two reads that wait for no lock, disk or free
//! connection. The time of a forwarded request would not do: it also rises with load, and a slow
//! link between two instances looks the same from both ends, so the role would circle.
//!
//! The writer's *best* recent round trip is compared with a sender's *worst*. The instances measure
//! at different moments, so anything else would move the role when the database slows down or
//! recovers for all of them.

use std::collections::VecDeque;
use std::time::Duration;

use crate::store::round_trip::RoundTrip;

/// How many recent round trips count. A busy instance measures one every two seconds.
const RECENT_ROUND_TRIPS: usize = 4;

/// How long an instance that has given way waits for a nearer one to take a free lease.
const HEAD_START_OF_NEARER_INSTANCES: Duration = Duration::from_secs(10);

/// The recent round trips from this instance to the database.
#[derive(Debug, Default)]
pub(super) struct Distance {
    round_trips: VecDeque<RoundTrip>,
    /// The round trip of the nearer instance to which this one has given way.
    nearer: Option<Duration>,
}

impl Distance {
    pub(super) fn note_round_trip(&mut self, round_trip: RoundTrip) {
        self.round_trips.push_front(round_trip);
        self.round_trips.truncate(RECENT_ROUND_TRIPS);
        self.nearer
            .take_if(|nearer| !is_far(round_trip.at_most, *nearer));
    }

    /// The figure that this instance sends to the writer.
    pub(super) fn worst_round_trip(&self) -> Option<Duration> {
        self.recent_round_trips()?.map(|trip| trip.at_most).max()
    }

    /// Gives way if this instance is much further from the database than a sender. Returns this
    /// instance's round trip if it gives way now, and had not already.
    pub(super) fn give_way_if_further_than(&mut self, sender: Duration) -> Option<Duration> {
        let best = self.recent_round_trips()?.map(|trip| trip.at_least).min();
        let best = best.filter(|best| is_far(*best, sender))?;
        self.nearer.replace(sender).is_none().then_some(best)
    }

    /// Whether this instance has given way, and has been just as far away ever since.
    pub(super) fn has_given_way(&self) -> bool {
        self.nearer.is_some()
    }

    /// Whether this instance still waits for a nearer one to take the free lease. After the head
    /// start, it forgets that instance, which is idle or gone.
    pub(super) fn waits_for_nearer_instance(&mut self, lease_free_for: Duration) -> bool {
        if lease_free_for >= HEAD_START_OF_NEARER_INSTANCES {
            self.nearer = None;
        }
        self.has_given_way()
    }

    /// Returns `None` until there are enough round trips to compare.
    fn recent_round_trips(&self) -> Option<impl Iterator<Item = &RoundTrip>> {
        (self.round_trips.len() == RECENT_ROUND_TRIPS).then(|| self.round_trips.iter())
    }
}

/// The margin keeps the role from moving between instances in one data centre.
fn is_far(own: Duration, other: Duration) -> bool {
    own.saturating_sub(Duration::from_millis(10)) / 4 > other
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exactly(time: Duration) -> RoundTrip {
        RoundTrip {
            at_least: time,
            at_most: time,
        }
    }

    fn after(millis: &[u64]) -> Distance {
        let mut distance = Distance::default();
        for millis in millis {
            distance.note_round_trip(exactly(Duration::from_millis(*millis)));
        }
        distance
    }

    #[test]
    fn a_writer_gives_way_only_if_it_stays_much_further_from_the_database_than_a_sender() {
        for (writer, sender, gives_way) in [
            (&[1, 100, 100, 100, 100][..], &[1, 2, 1, 1][..], true),
            (&[51; 4], &[10; 4], true),
            (&[50; 4], &[10; 4], false),
            (&[9; 4], &[0; 4], false),
            // One of the two has only just started.
            (&[100; 3], &[1; 4], false),
            (&[100; 4], &[1; 3], false),
            // The writer's link is slow only now and then.
            (&[100, 1, 100, 100], &[1; 4], false),
            // The database slows down for both, or recovers, and one of them notices first.
            (&[100; 4], &[1, 1, 1, 100], false),
            (&[100; 4], &[100, 1, 1, 1], false),
        ] {
            let mut distance = after(writer);
            if let Some(round_trip) = after(sender).worst_round_trip() {
                distance.give_way_if_further_than(round_trip);
            }
            assert_eq!(distance.has_given_way(), gives_way, "{writer:?} {sender:?}");
        }
    }

    #[test]
    fn an_overloaded_instance_neither_gives_way_nor_seems_near() {
        let (near, far) = (Duration::from_millis(1), Duration::from_millis(100));
        let mut distance = Distance::default();
        for _ in 0..RECENT_ROUND_TRIPS {
            distance.note_round_trip(RoundTrip {
                at_least: near,
                at_most: far,
            });
        }
        assert_eq!(distance.give_way_if_further_than(near), None);
        assert_eq!(distance.worst_round_trip(), Some(far));
    }

    #[test]
    fn giving_way_is_reported_once_and_lasts_until_the_head_start_ends_or_the_link_recovers() {
        let (near, far) = (Duration::from_millis(1), Duration::from_millis(100));
        let mut distance = after(&[100; 4]);
        assert_eq!(distance.give_way_if_further_than(near), Some(far));
        distance.note_round_trip(exactly(far));
        assert_eq!(distance.give_way_if_further_than(near), None);
        assert!(distance.waits_for_nearer_instance(Duration::from_secs(9)));
        assert!(!distance.waits_for_nearer_instance(Duration::from_secs(10)));
        assert_eq!(distance.give_way_if_further_than(near), Some(far));
        distance.note_round_trip(exactly(near));
        assert!(!distance.waits_for_nearer_instance(Duration::ZERO));
    }
}
