//! Decides whether a task can take over a lease from another task in the same process, without
//! asking the nodes.

use std::time::Duration;

use crate::clock::Moment;
use crate::failpoint::planted;
use crate::protocol::fencing::{FencingToken, TokenRange};
use crate::protocol::limits::{Access, LockOptions};

/// The existing lease that a task would take over, or share with other readers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Predecessor {
    pub(crate) access: Access,
    pub(crate) token: FencingToken,
    pub(crate) range: TokenRange,
    /// The lease time that its renewals ask for.
    pub(crate) ttl: Duration,
    /// How long its keys must stay on the nodes.
    pub(crate) at_least: Duration,
    /// Whether its value has an owner label other than the manager's.
    pub(crate) has_own_owner: bool,
    pub(crate) deadline: Moment,
    /// Its initial validity, or `None` if it has been extended since.
    pub(crate) first_validity: Option<Duration>,
}

impl Predecessor {
    /// Returns the token for a task that asks with `options`. A writer gets the next token, and a
    /// reader gets the same one. Returns `None` if the task has to ask the nodes.
    pub(crate) fn token_for_successor(
        &self,
        options: &LockOptions,
        now: Moment,
    ) -> Option<FencingToken> {
        // Do not pass the lease on if it began with half of its ttl or less and was never extended.
        // The next task would have to extend so short a lease before using it. No extension has
        // succeeded so far, so that one would most likely fail.
        let is_stuck = self
            .first_validity
            .is_some_and(|validity| validity <= options.ttl / 2);
        let fits = options.ttl == self.ttl && options.at_least.is_zero();
        // Do not pass the lease on if either task has set its own owner name. A handover does not
        // rewrite the lock's value on the nodes, so that value would name the wrong owner.
        let changes_owner = self.has_own_owner || options.has_own_owner;
        if is_stuck || !fits || changes_owner || now >= self.deadline {
            return None;
        }
        let shared = (self.range.is_handover_window_open(now) && self.at_least.is_zero())
            .then_some(self.token);
        let token = match (self.access, options.access) {
            (Access::Exclusive, Access::Exclusive) => {
                self.range.next_handover_token(self.token, now)
            }
            (Access::Shared, Access::Shared) => shared,
            (Access::Shared, Access::Exclusive) if planted("readers-hand-over") => shared,
            _ => None,
        };
        token.filter(|token| token.get() > options.floor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    const TTL: Duration = Duration::from_secs(10);

    fn pair(held: Access, wanted: Access, now: Moment) -> (Predecessor, LockOptions) {
        let predecessor = Predecessor {
            access: held,
            token: FencingToken::new(7).unwrap(),
            range: TokenRange::new(FencingToken::new(9).unwrap(), now, false),
            ttl: TTL,
            at_least: Duration::ZERO,
            has_own_owner: false,
            deadline: now.after(TTL),
            first_validity: Some(TTL),
        };
        let mut options = LockOptions::plain(wanted, TTL);
        options.floor = 6;
        (predecessor, options)
    }

    #[test]
    fn a_lease_is_handed_over_only_from_writer_to_writer_or_reader_to_reader() {
        let now = Clock::System.now();
        for (held, wanted, expected) in [
            (Access::Exclusive, Access::Exclusive, Some(8)),
            (Access::Shared, Access::Shared, Some(7)),
            (Access::Exclusive, Access::Shared, None),
            (Access::Shared, Access::Exclusive, None),
        ] {
            let (predecessor, options) = pair(held, wanted, now);
            let token = predecessor.token_for_successor(&options, now);
            assert_eq!(
                token.map(FencingToken::get),
                expected,
                "{held:?} {wanted:?}"
            );
        }
    }

    #[test]
    fn a_lease_that_does_not_fit_the_request_is_not_handed_over() {
        let now = Clock::System.now();
        let changes: [fn(&mut Predecessor, &mut LockOptions, Moment); 7] = [
            |_, options, _| options.has_own_owner = true,
            |predecessor, _, _| predecessor.has_own_owner = true,
            |_, options, _| options.ttl = TTL / 2,
            |_, options, _| options.at_least = TTL,
            |_, options, _| options.floor = 8,
            |predecessor, _, _| predecessor.first_validity = Some(TTL / 2),
            |predecessor, _, now| predecessor.deadline = now,
        ];
        for change in changes {
            let (mut predecessor, mut options) = pair(Access::Exclusive, Access::Exclusive, now);
            change(&mut predecessor, &mut options, now);
            let token = predecessor.token_for_successor(&options, now);
            assert_eq!(token, None, "{predecessor:?} {options:?}");
        }
    }
}
