//! A set of log numbers: everything up to the newest one, except for some gaps. Its string form is
//! the newest number followed by the gaps, such as `1200,1187-1190`.

use std::fmt;
use std::ops::Range;

use crate::domain::operation::MAX_INTEGER;

/// The maximum number of gaps in a parsed set. No version of this program writes that many.
const MAX_PARSED_GAPS: usize = 2_000;

/// A set of log numbers. The default is empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct LogNumbers {
    /// The ranges are sorted and non-empty, with a gap between any two. Numbers start at 1.
    ranges: Vec<Range<u64>>,
}

impl LogNumbers {
    /// Parses a set. Returns `None` if this program could not have written the string.
    pub(super) fn parse(text: &str) -> Option<Self> {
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

    /// How many numbers the set has.
    pub(super) fn len(&self) -> u64 {
        let lengths = self.ranges.iter().map(|range| range.end - range.start);
        lengths.sum()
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

    /// The `FROM` and `WHERE` of a query for the entries with these numbers, on MySQL and MariaDB.
    /// The set must not be empty. Its ranges are inlined, so that the server scans only them.
    pub(super) fn entries_sql(&self) -> String {
        let between =
            |range: &Range<u64>| format!("id BETWEEN {} AND {}", range.start, range.end - 1);
        let ranges = Vec::from_iter(self.ranges.iter().map(between)).join(" OR ");
        format!("FROM product_stock_logs FORCE INDEX (PRIMARY) WHERE {ranges}")
    }
}

impl fmt::Display for LogNumbers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.newest())?;
        for gap in self.gaps().ranges {
            write!(f, ",{}-{}", gap.start, gap.end - 1)?;
        }
        Ok(())
    }
}

pub(super) fn parse_number(digits: &str) -> Option<u64> {
    let number = digits.parse().ok()?;
    (number <= MAX_INTEGER && !digits.starts_with('+')).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers from 1 to 6 whose bits are set.
    fn of_bits(bits: u64) -> LogNumbers {
        let numbers: Vec<_> = (1..=6).filter(|n| bits & (1 << (n - 1)) != 0).collect();
        LogNumbers::from_sorted_numbers(&numbers)
    }

    #[test]
    fn log_numbers_behave_like_sets() {
        for a in 0..64 {
            let set = of_bits(a);
            assert_eq!(LogNumbers::parse(&set.to_string()).unwrap(), set);
            assert_eq!(set.len(), u64::from(a.count_ones()));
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
    fn log_numbers_are_written_as_the_newest_one_and_the_gaps() {
        assert_eq!(LogNumbers::from_sorted_numbers(&[]).to_string(), "0");
        assert_eq!(
            LogNumbers::from_sorted_numbers(&[3, 4, 6]).to_string(),
            "6,1-2,5-5"
        );
    }
}
