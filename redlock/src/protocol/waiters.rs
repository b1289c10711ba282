//! Places in a node's list of waiters, and the notices that call them.
//!
//! The list only says whose turn it is to ask for a lock, so neither exclusion nor tokens depend on
//! it. `waiters.lua` has the node's rules.

use std::fmt;
use std::time::Duration;

/// The start of the value that a node reports as the holder of a key that is reserved for an
/// older waiter. NOTE: `waiters.lua` has its own copy of this value, and of the format of a place.
pub(crate) const RESERVED_PREFIX: &str = "redlock:reserved:";
/// The start of a list's key, which continues with the lock key and a closing brace.
pub(crate) const LIST_KEY_PREFIX: &str = "redlock:waiters:{";

/// How long a free lock waits for a nearby waiter whose turn it is.
pub(crate) const MIN_RESERVATION: Duration = Duration::from_millis(100);
const MAX_RESERVATION: Duration = Duration::from_millis(999);
/// What a distant waiter's reservation allows on top of its round trip.
const RESERVATION_MARGIN: Duration = Duration::from_millis(60);

const MAX_STAMP: u64 = 9_999_999_999_999_999;
const ID_COUNT: u32 = 100_000_000;
/// The length of a place as text.
const PLACE_LEN: usize = 28;

/// The position of a waiter. Smaller ranks go first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// When the waiter arrived, normally in microseconds since 1970.
    stamp: u64,
    /// A random number that tells waiters with the same stamp apart.
    id: u32,
}

/// A waiter's entry in a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub(crate) rank: Rank,
    /// How long a free lock waits for this waiter once it is first.
    pub(crate) reservation: Duration,
    pub(crate) kind: WaiterKind,
}

/// What a waiter will do with its turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaiterKind {
    /// It takes one exclusive lease.
    Writer,
    /// It takes several exclusive leases in a row.
    Loop,
    /// It shares the lock, so it does not wait for other readers.
    Reader,
}

/// What a node publishes on a name's channel.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ReleaseNotice<'a> {
    /// The value of the claim that has ended, if any.
    pub(crate) value: &'a [u8],
    /// The first waiter, or `None` if the list is empty or the release has ignored it.
    pub(crate) first: Option<Place>,
}

impl Rank {
    /// Creates the rank for this `stamp`. `random` can be any number.
    pub fn new(stamp: u64, random: u32) -> Self {
        Self {
            stamp: stamp.min(MAX_STAMP),
            id: random % ID_COUNT,
        }
    }

    pub(crate) fn stamp(self) -> u64 {
        self.stamp
    }
}

impl Place {
    /// Creates the place of a waiter that needs `round_trip` to hear its call and answer it.
    pub fn new(rank: Rank, kind: WaiterKind, round_trip: Duration) -> Self {
        let needed = round_trip.saturating_add(RESERVATION_MARGIN);
        let millis = needed.clamp(MIN_RESERVATION, MAX_RESERVATION).as_millis();
        Self {
            rank,
            reservation: Duration::from_millis(millis.try_into().unwrap_or_default()),
            kind,
        }
    }

    /// Parses a list, and skips any places that are damaged.
    #[cfg(any(test, feature = "redis"))]
    pub(crate) fn parse_list(list: &[u8]) -> Vec<Self> {
        list.chunks(PLACE_LEN).filter_map(Self::parse).collect()
    }

    fn parse(text: &[u8]) -> Option<Self> {
        let text = str::from_utf8(text).ok()?;
        let kind = match text.get(PLACE_LEN - 1..)? {
            "w" => WaiterKind::Writer,
            "l" => WaiterKind::Loop,
            "r" => WaiterKind::Reader,
            _ => return None,
        };
        Some(Self {
            rank: Rank {
                stamp: text.get(..16)?.parse().ok()?,
                id: text.get(16..24)?.parse().ok()?,
            },
            reservation: Duration::from_millis(text.get(24..27)?.parse().ok()?),
            kind,
        })
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rank { stamp, id } = self.rank;
        let millis = self.reservation.as_millis();
        let kind = match self.kind {
            WaiterKind::Writer => 'w',
            WaiterKind::Loop => 'l',
            WaiterKind::Reader => 'r',
        };
        write!(f, "{stamp:016}{id:08}{millis:03}{kind}")
    }
}

impl<'a> ReleaseNotice<'a> {
    pub(crate) fn parse(notice: &'a [u8]) -> Self {
        let (value, last_line) = notice.split_at(notice.len().saturating_sub(PLACE_LEN + 1));
        let first = last_line.strip_prefix(b"\n").and_then(Place::parse);
        let value = if first.is_some() { value } else { notice };
        Self { value, first }
    }
}

/// Whether `holder`, which a node has reported, stands for a reservation of a free key.
pub(crate) fn is_reservation(holder: &[u8]) -> bool {
    holder.starts_with(RESERVED_PREFIX.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(stamp: u64, random: u32, round_trip_millis: u64) -> Place {
        let round_trip = Duration::from_millis(round_trip_millis);
        Place::new(Rank::new(stamp, random), WaiterKind::Reader, round_trip)
    }

    #[test]
    fn places_keep_their_length_and_their_order_as_text() {
        let places = [
            place(0, u32::MAX, 0),
            place(9, 10, 150),
            place(10, 9, 1),
            place(u64::MAX, 0, u64::MAX),
        ];
        let texts = places.map(|place| place.to_string());
        assert!(texts.is_sorted() && texts.iter().all(|text| text.len() == PLACE_LEN));
        assert_eq!(Place::parse_list(texts.concat().as_bytes()), places);
        let reservations = places.map(|place| place.reservation.as_millis());
        assert_eq!(reservations, [100, 210, 100, 999]);
    }

    #[test]
    fn a_notice_names_a_waiter_only_on_a_line_of_its_own() {
        let first = place(7, 7, 0);
        for (text, value, first) in [
            (format!("web1:abc\n{first}"), "web1:abc", Some(first)),
            (format!("\n{first}"), "", Some(first)),
            ("web1:abc".to_owned(), "web1:abc", None),
            (String::new(), "", None),
        ] {
            let value = value.as_bytes();
            let notice = ReleaseNotice::parse(text.as_bytes());
            assert_eq!(notice, ReleaseNotice { value, first });
        }
        let owner_with_digits = format!("web1:{first}");
        assert_eq!(
            ReleaseNotice::parse(owner_with_digits.as_bytes()).first,
            None
        );
    }
}
