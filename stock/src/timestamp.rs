//! Times for output.

use std::time::SystemTime;

use jiff::Timestamp;

/// Returns a value that displays `time` as RFC 3339 in UTC. A precision, as in `{:.6}`, sets the
/// digits after the second.
pub(crate) fn timestamp(time: SystemTime) -> Timestamp {
    Timestamp::try_from(time).unwrap_or(Timestamp::MAX)
}
