//! Work continues: an operation succeeded before, and another one succeeds within five seconds
//! after the last fault. `load` also measures the throughput.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use crate::clock::{nanos, now, seconds};
use crate::record::{History, Record};

/// Time limit after the last fault.
const SOON: Duration = Duration::from_secs(5);

/// How often this is checked.
const LOOK: Duration = Duration::from_millis(20);

/// Lets the clients work until then. If nothing has succeeded since the last fault, it waits for
/// the next success, for five seconds at most.
pub(crate) async fn work_until(until: Instant, record: &Record) {
    sleep_until(until).await;
    while record.waits_for_work() && now() <= record.hurt_until() + nanos(SOON) {
        sleep(LOOK).await;
    }
}

pub(super) fn check(history: &History) -> Vec<String> {
    if history.total() == 0 {
        return vec!["nothing was done at all".to_owned()];
    }
    let last = history
        .faults
        .iter()
        .map(|fault| fault.to)
        .max()
        .unwrap_or(history.started);
    let soon = last..=last + nanos(SOON);
    if history
        .done
        .iter()
        .any(|(at, done)| *done > 0 && soon.contains(at))
    {
        return Vec::new();
    }
    vec![format!(
        "nothing was done in the {SOON:?} after the last fault, at {:.1} s",
        seconds(history.started, last)
    )]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Span;

    /// An operation succeeds before a fault, and another one this long after it, unless `again` is
    /// `None`.
    fn record(again: Option<Duration>) -> Record {
        let record = Record::new();
        let to = now();
        record.counts(to - 1, 1);
        record.fault(Span {
            name: "a fault".to_owned(),
            from: to - 1,
            to,
        });
        again
            .into_iter()
            .for_each(|after| record.counts(to + nanos(after), 1));
        record
    }

    #[test]
    fn the_recovery_invariant_holds_if_work_resumes_within_five_seconds() {
        assert_eq!(
            check(&record(Some(Duration::from_secs(4))).finish()),
            [""; 0]
        );
    }

    #[test]
    fn the_recovery_invariant_fails_if_work_resumes_late_or_never() {
        assert_eq!(check(&record(None).finish()).len(), 1);
        assert_eq!(
            check(&record(Some(Duration::from_secs(6))).finish()).len(),
            1
        );
    }
}
