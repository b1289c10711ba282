//! A Redis that loses its data may lose only orders that were answered a moment before and not yet
//! written. All entries in the log must be there once and agree with the answers. All earlier and
//! later orders must be in the log.

use std::time::Duration;

use super::once::{self, Answers};
use crate::clock::nanos;
use crate::faults::node::FORGOTTEN;
use crate::record::History;

/// The usual lag of the database.
const BEHIND: Duration = Duration::from_secs(2);

pub(super) fn check(history: &History) -> Vec<String> {
    let forgotten: Vec<_> = history
        .faults
        .iter()
        .filter(|fault| fault.name.ends_with(FORGOTTEN))
        .collect();
    if forgotten.is_empty() {
        return vec!["nothing was forgotten, so nothing was shown".to_owned()];
    }
    // An order may have been accepted at any moment between its request and its answer.
    once::check_unless(history, Answers::Promised, |asked, told| {
        forgotten
            .iter()
            .any(|fault| asked <= fault.to && told >= fault.from.saturating_sub(nanos(BEHIND)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now;
    use crate::record::{Asked, Op, Record, Span, Told, Verdict};
    use crate::requests::Part;

    /// How long Redis is down, in milliseconds.
    const AWAY: i64 = 400;

    /// The violations for a lock that is missing in the log. Its request and its answer came this
    /// many milliseconds after Redis died.
    fn lost(asked_for: i64, answered: i64) -> usize {
        let (record, from) = (Record::new(), now());
        let after = |millis: i64| from.saturating_add_signed(millis * 1_000_000);
        let told = Some(Told {
            at: after(answered),
            verdict: Verdict::Done {
                records: Vec::new(),
            },
        });
        let asked = Asked::Change {
            id: "a".to_owned(),
            parts: vec![Part::new(1, "lock", 1)],
        };
        record.takes(Op {
            buyer: 0,
            asked,
            at: after(asked_for),
            attempts: 1,
            told,
        });
        record.fault(Span {
            name: format!("Redis {FORGOTTEN}"),
            from,
            to: after(AWAY),
        });
        check(&record.finish()).len()
    }

    #[test]
    fn the_loss_invariant_excuses_only_orders_confirmed_just_before_redis_lost_data() {
        assert_eq!((lost(-110, -100), lost(-3_010, -3_000)), (0, 1));
    }

    #[test]
    fn the_loss_invariant_excuses_a_late_response_but_not_a_request_after_recovery() {
        assert_eq!(lost(-10, AWAY + 10), 0);
        assert_eq!(
            lost(AWAY + 10, AWAY + 20),
            1,
            "it was asked for when all was forgotten already"
        );
    }
}
