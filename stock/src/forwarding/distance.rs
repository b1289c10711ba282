//! Decides whether this instance is too far from the database to be the writer. It does no I/O.
//!
//! The measure is the round trip of a read that waits for no lock, disk or free connection. The
//! time of a forwarded request would not do: it also rises with load, and a slow link between two
//! instances looks the same from both ends, so the role would circle.
//!
//! The writer's *best* recent round trip is compared with a sender's *worst*. The instances measure
//! at different moments, so anything else would move the role when the database slows down or
//! recovers for all of them.

use std::collections::VecDeque;
use std::time::Duration;

/// How many recent round trips count. A busy instance measures one every two seconds.
const RECENT_ROUND_TRIPS: usize = 4;

/// The recent round trips from this instance to the database.
#[derive(Debug, Default)]
pub(super) struct Distance {
    round_trips: VecDeque<Duration>,
    /// The round trip of the nearer instance to which this one has given way.
    nearer: Option<Duration>,
}

impl Distance {
    pub(super) fn note_round_trip(&mut self, round_trip: Duration) {
        self.round_trips.push_front(round_trip);
        self.round_trips.truncate(RECENT_ROUND_TRIPS);
        self.nearer.take_if(|nearer| !is_far(round_trip, *nearer));
    }

    /// The figure that this instance sends to the writer.
    pub(super) fn worst_round_trip(&self) -> Option<Duration> {
        self.recent_round_trips()?.max()
    }

    /// Gives way if this instance is much further from the database than a sender. Returns this
    /// instance's round trip if it gives way now, and had not already.
    pub(super) fn give_way_if_further_than(&mut self, sender: Duration) -> Option<Duration> {
        let best = self.recent_round_trips()?.min();
        let best = best.filter(|best| is_far(*best, sender))?;
        self.nearer.replace(sender).is_none().then_some(best)
    }

    /// Whether this instance has given way, and has been just as far away ever since.
    pub(super) fn has_given_way(&self) -> bool {
        self.nearer.is_some()
    }

    pub(super) fn forget_nearer_instance(&mut self) {
        self.nearer = None;
    }

    /// Returns `None` until there are enough round trips to compare.
    fn recent_round_trips(&self) -> Option<impl Iterator<Item = Duration>> {
        (self.round_trips.len() == RECENT_ROUND_TRIPS).then(|| self.round_trips.iter().copied())
    }
}

/// The margin keeps the role from moving between instances in one data centre.
fn is_far(own: Duration, other: Duration) -> bool {
    own.saturating_sub(Duration::from_millis(10)) / 4 > other
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(millis: &[u64]) -> Distance {
        let mut distance = Distance::default();
        for millis in millis {
            distance.note_round_trip(Duration::from_millis(*millis));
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
            // The writer is overloaded.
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
    fn giving_way_is_reported_once_and_ends_when_the_link_recovers() {
        let (near, far) = (Duration::from_millis(1), Duration::from_millis(100));
        let mut distance = after(&[100; 4]);
        assert_eq!(distance.give_way_if_further_than(near), Some(far));
        distance.note_round_trip(far);
        assert_eq!(distance.give_way_if_further_than(near), None);
        assert!(distance.has_given_way());
        distance.note_round_trip(near);
        assert!(!distance.has_given_way());
    }
}
