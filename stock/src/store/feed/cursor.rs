//! A set of log numbers: everything up to the newest one, except for some gaps. Its string form is
//! the newest number followed by the gaps, such as `1200,1187-1190`.
//!
//! A consumer's cursor has the numbers that it has received, and those that will never have an
//! entry.

use std::fmt;
use std::ops::Range;

use crate::domain::operation::MAX_INTEGER;

/// The maximum number of gaps in a parsed cursor. No version of this program issues cursors with
/// that many.
const MAX_PARSED_GAPS: usize = 2_000;

/// A position in the change feed. The default is its start, before the first change.
///
/// Store a cursor with `to_string`, and read it back with `parse`. The text is opaque, can have a
/// few thousand characters, and is the same as the HTTP service's `next_cursor`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ChangeCursor {
    /// The ranges are sorted and non-empty, with a gap between any two. Numbers start at 1.
    ranges: Vec<Range<u64>>,
}

impl ChangeCursor {
    /// Parses a cursor. Returns `None` if the service could not have produced this string.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(',');
        let newest = parse_number(parts.next()?)?;
        let mut gaps: Vec<Range<u64>> = Vec::new();
        for part in parts {
            let (first, last) = part.split_once('-')?;
            let gap = parse_number(first)?..parse_number(last)? + 1;
            let previous_end = gaps.last().map_or(0, |previous| previous.end);
            let is_in_order = previous_end < gap.start && !gap.is_empty() && gap.end <= newest;
            if !is_in_order || gaps.len() == MAX_PARSED_GAPS {
                return None;
            }
            gaps.push(gap);
        }
        Some(Self::all_up_to(newest).without(&Self::from_sorted_ranges(gaps)))
    }

    /// All numbers up to this one.
    pub(super) fn all_up_to(newest: u64) -> Self {
        Self::from_sorted_ranges(std::iter::once(1..newest + 1))
    }

    /// Builds a set from numbers that are already sorted.
    pub(super) fn from_sorted_numbers(numbers: &[u64]) -> Self {
        Self::from_sorted_ranges(numbers.iter().map(|&number| number..number + 1))
    }

    /// Builds a set from ranges that are already sorted by their start.
    pub(super) fn from_sorted_ranges(sorted: impl IntoIterator<Item = Range<u64>>) -> Self {
        let mut ranges: Vec<Range<u64>> = Vec::new();
        for range in sorted.into_iter().filter(|range| !range.is_empty()) {
            match ranges.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
                _ => ranges.push(range),
            }
        }
        Self { ranges }
    }

    pub(super) fn ranges(&self) -> &[Range<u64>] {
        &self.ranges
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// The largest number, or 0.
    pub(super) fn newest(&self) -> u64 {
        self.ranges.last().map_or(0, |range| range.end - 1)
    }

    /// The numbers that are missing below the newest one.
    pub(super) fn gaps(&self) -> Self {
        Self::all_up_to(self.newest()).without(self)
    }

    pub(crate) fn contains(&self, number: u64) -> bool {
        let place = self.ranges.partition_point(|range| range.end <= number);
        let range = self.ranges.get(place);
        range.is_some_and(|range| range.contains(&number))
    }

    /// Whether this set contains every number in `other`.
    pub(super) fn covers(&self, other: &Self) -> bool {
        other.without(self).is_empty()
    }

    pub(super) fn union(&self, other: &Self) -> Self {
        let mut ranges = [&self.ranges[..], &other.ranges].concat();
        ranges.sort_by_key(|range| range.start);
        Self::from_sorted_ranges(ranges)
    }

    /// Returns the numbers in this set that are not in `other`.
    pub(super) fn without(&self, other: &Self) -> Self {
        let mut left = Vec::new();
        for range in &self.ranges {
            let mut start = range.start;
            let first = other.ranges.partition_point(|taken| taken.end <= start);
            let overlapping = other.ranges[first..].iter();
            for taken in overlapping.take_while(|taken| taken.start < range.end) {
                left.push(start..taken.start);
                start = taken.end;
            }
            left.push(start..range.end);
        }
        Self::from_sorted_ranges(left)
    }

    /// Returns the numbers in this set up to and including `last`.
    pub(super) fn up_to(&self, last: u64) -> Self {
        let ranges = self.ranges.iter();
        Self::from_sorted_ranges(ranges.map(|range| range.start..range.end.min(last + 1)))
    }
}

impl fmt::Display for ChangeCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.newest())?;
        for gap in self.gaps().ranges {
            write!(f, ",{}-{}", gap.start, gap.end - 1)?;
        }
        Ok(())
    }
}

fn parse_number(digits: &str) -> Option<u64> {
    let number = digits.parse().ok()?;
    (number <= MAX_INTEGER && !digits.starts_with('+')).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers from 1 to 6 whose bits are set.
    fn of_bits(bits: u64) -> ChangeCursor {
        let numbers: Vec<_> = (1..=6).filter(|n| bits & (1 << (n - 1)) != 0).collect();
        ChangeCursor::from_sorted_numbers(&numbers)
    }

    #[test]
    fn feed_cursors_behave_like_sets_of_log_entry_ids() {
        for a in 0..64 {
            let set = of_bits(a);
            assert_eq!(ChangeCursor::parse(&set.to_string()).unwrap(), set);
            for last in 1..=6 {
                assert_eq!(set.up_to(last), of_bits(a & ((1 << last) - 1)));
                assert_eq!(set.contains(last), a & (1 << (last - 1)) != 0);
            }
            for b in 0..64 {
                assert_eq!(set.union(&of_bits(b)), of_bits(a | b));
                assert_eq!(set.without(&of_bits(b)), of_bits(a & !b));
                assert_eq!(set.covers(&of_bits(b)), a & b == b);
            }
        }
    }

    #[test]
    fn a_feed_cursor_is_formatted_as_the_newest_id_and_the_gaps() {
        assert_eq!(ChangeCursor::from_sorted_numbers(&[]).to_string(), "0");
        assert_eq!(
            ChangeCursor::from_sorted_numbers(&[3, 4, 6]).to_string(),
            "6,1-2,5-5"
        );
    }
}
