//! Derives fencing tokens from the nodes' independent counters, without any I/O.
//!
//! Simply taking the largest of the nodes' counters does *not* make tokens grow, because the next
//! quorum may not include the node that has it. So the winner of a lock makes sure that a quorum of
//! nodes has recorded its token while they still hold its lock. Any later quorum shares a node with
//! that one, and that node grants a larger token.

use std::fmt;
use std::time::Duration;

use crate::clock::Moment;
use crate::failpoint::planted;

/// The largest token is 2^53 − 1, because Lua counts in doubles, which are only exact up to that
/// value.
pub(crate) const MAX_TOKEN: u64 = (1 << 53) - 1;

/// The largest floor that [`fence_floor`](crate::LockRequest::fence_floor) accepts. It leaves
/// enough tokens for centuries of acquisitions, so no floor can exhaust a resource's tokens.
pub const MAX_FENCE_FLOOR: u64 = MAX_TOKEN - (1 << 40);

/// A number that increases every time a resource is locked, across all clients and nodes.
///
/// To protect your data, *claim* it before you read it, by storing your token unless a larger one
/// is already there. Then write only if the stored token is still yours. If you stored the token
/// only with your write, a paused holder could still write after your read, and you would overwrite
/// its change. [The guide](crate::guide#fencing) has the SQL.
///
/// Tokens are below 2^53, so they fit in a `BIGINT` column or a JSON number.
///
/// ```
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
/// let first = redlock.lock("order:42").await?;
/// let token = first.fence();
/// first.release().await?;
///
/// let second = redlock.lock("order:42").await?;
/// assert!(second.fence() > token);
/// let column: i64 = second.fence().into();
/// assert_eq!(column.to_string(), second.fence().to_string());
/// # Ok(()) }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FencingToken(u64);

impl FencingToken {
    pub(crate) const ZERO: Self = Self(0);

    /// Creates a token from a number, or returns `None` if the number is above 2^53 − 1.
    pub const fn new(number: u64) -> Option<Self> {
        if number <= MAX_TOKEN {
            Some(Self(number))
        } else {
            None
        }
    }

    /// Returns the token as a number.
    pub const fn get(self) -> u64 {
        self.0
    }

    /// Adds `by` to the token. Returns `None` if the result would exceed [`MAX_TOKEN`].
    pub(crate) fn checked_add(self, by: u64) -> Option<Self> {
        Self::new(self.0.saturating_add(by))
    }

    /// Subtracts `by` from the token, stopping at zero.
    pub(crate) fn saturating_sub(self, by: u64) -> Self {
        Self(self.0.saturating_sub(by))
    }
}

impl fmt::Display for FencingToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<FencingToken> for u64 {
    fn from(token: FencingToken) -> Self {
        token.0
    }
}

impl From<FencingToken> for i64 {
    fn from(token: FencingToken) -> Self {
        // Cast without a check, because every token is below 2^53.
        token.0.cast_signed()
    }
}

impl TryFrom<i64> for FencingToken {
    type Error = InvalidToken;

    /// Reads a token from an SQL column, for [`fence_floor`](crate::LockRequest::fence_floor).
    fn try_from(number: i64) -> Result<Self, InvalidToken> {
        let token = u64::try_from(number).ok().and_then(Self::new);
        token.ok_or(InvalidToken { number })
    }
}

/// The error returned when a number is not a valid fencing token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{number} is not a valid fencing token: expected 0 to {}", MAX_TOKEN)]
#[non_exhaustive]
pub struct InvalidToken {
    /// The rejected number.
    pub number: i64,
}

/// Returns the token that a node grants when its counter is at `counter`. This is the highest of
/// `span` consecutive tokens that are all larger than any granted before, and it is at least
/// `proposal`. Returns `None` if the tokens have run out.
pub fn granted_token(
    counter: Option<FencingToken>,
    proposal: FencingToken,
    span: u32,
) -> Option<FencingToken> {
    match counter {
        Some(counter) => Some(counter.checked_add(span.into())?.max(proposal)),
        None => Some(proposal),
    }
}

/// Returns the value of a node's counter after `token` was written back.
pub fn raised_counter(counter: Option<FencingToken>, token: FencingToken) -> FencingToken {
    counter.map_or(token, |counter| counter.max(token))
}

/// A lock's token, as determined from the responses of the quorum that granted the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChosenToken {
    /// The largest token that was granted.
    pub token: FencingToken,
    /// How many nodes granted exactly this token, and so have recorded it.
    pub recorded: usize,
}

impl ChosenToken {
    /// Chooses the largest of the granted tokens. `None` if there is none.
    pub fn of(granted: impl Iterator<Item = FencingToken> + Clone) -> Option<Self> {
        let token = granted.clone().max()?;
        Some(Self {
            token,
            recorded: granted.filter(|other| *other == token).count(),
        })
    }

    /// Whether the token must be written back before it may be used: fewer than a quorum of nodes
    /// have recorded it.
    pub fn needs_write_back(&self, quorum: usize) -> bool {
        self.recorded < quorum
    }
}

/// How many tokens a lock reserves while other tasks in its process are waiting. This is enough
/// that hand-overs rarely need the nodes. It is no larger because proposals follow the wall clock
/// in microseconds, and tokens must not run ahead of that clock.
const RESERVED_TOKEN_COUNT: u32 = 256;

/// How long a process may keep handing a lock from task to task when no other process is known to
/// be waiting. The time is limited because another process may have arrived unnoticed.
const UNCONTENDED_HANDOVER_WINDOW: Duration = Duration::from_millis(100);

/// The same limit when other processes are waiting. It allows for a few short critical sections, so
/// that switching processes does not cost more than the work itself.
const CONTENDED_HANDOVER_WINDOW: Duration = Duration::from_millis(20);

/// The tokens that a lock reserved, for the leases that follow in the same process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TokenRange {
    /// The largest reserved token.
    pub(crate) top: FencingToken,
    /// When the lease can no longer be handed over.
    until: Moment,
}

impl TokenRange {
    /// How many tokens to reserve.
    pub(crate) fn size_to_reserve(has_followers: bool) -> u32 {
        if has_followers {
            RESERVED_TOKEN_COUNT
        } else {
            1
        }
    }

    /// Creates a range of tokens up to `top`, whose hand-over window opens `now`.
    pub(crate) fn new(top: FencingToken, now: Moment, is_contended: bool) -> Self {
        Self {
            top,
            until: now.after(if is_contended {
                CONTENDED_HANDOVER_WINDOW
            } else {
                UNCONTENDED_HANDOVER_WINDOW
            }),
        }
    }

    /// Returns the token that follows `token`, or `None` if the range is used up or its hand-over
    /// window has closed.
    pub(crate) fn next_handover_token(
        &self,
        token: FencingToken,
        now: Moment,
    ) -> Option<FencingToken> {
        let next = token.checked_add(u64::from(!planted("hand-over-repeats-token")))?;
        (next <= self.top && self.is_handover_window_open(now)).then_some(next)
    }

    /// Whether other tasks in this process may still take over or share the lock.
    pub(crate) fn is_handover_window_open(&self, now: Moment) -> bool {
        now < self.until
    }
}

/// Returns the key of the token counter for the lock `key`, in the same Redis Cluster slot if
/// possible.
pub(crate) fn counter_key(key: &str) -> String {
    companion_key("fence", key)
}

/// The prefix of every counter's key.
pub(crate) const COUNTER_KEY_PREFIX: &str = "redlock:fence:";

/// Returns the lock keys that use this `counter`. There can be two, because `a` and `{a}` share a
/// counter.
pub(crate) fn lock_keys_of(counter: &str) -> impl Iterator<Item = &str> {
    let tagged = counter.strip_prefix(COUNTER_KEY_PREFIX);
    let plain = tagged.and_then(|rest| rest.strip_circumfix('{', '}'));
    let tagged = tagged.filter(|key| has_hash_tag(key));
    tagged
        .into_iter()
        .chain(plain.filter(|key| !has_hash_tag(key)))
}

/// Returns the name of an internal key that belongs to the lock `key`, in the same cluster slot if
/// possible.
pub(crate) fn companion_key(kind: &str, key: &str) -> String {
    if has_hash_tag(key) {
        ["redlock:", kind, ":", key].concat()
    } else {
        ["redlock:", kind, ":{", key, "}"].concat()
    }
}

/// Returns the part of `key` that Redis Cluster hashes in place of the whole key: what is between
/// its first `{` and the next `}`, unless that is empty
/// (<https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#hash-tags>).
pub(crate) fn hash_tag(key: &str) -> Option<&str> {
    let (_, rest) = key.split_once('{')?;
    let (tag, _) = rest.split_once('}')?;
    (!tag.is_empty()).then_some(tag)
}

fn has_hash_tag(key: &str) -> bool {
    hash_tag(key).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;

    fn token(number: u64) -> FencingToken {
        FencingToken::new(number).unwrap()
    }

    #[test]
    fn a_reserved_token_range_yields_no_token_past_its_end() {
        let now = Clock::System.now();
        let range = TokenRange::new(token(10), now, false);
        assert_eq!(range.next_handover_token(token(8), now), Some(token(9)));
        assert_eq!(range.next_handover_token(token(9), now), Some(token(10)));
        assert_eq!(range.next_handover_token(token(10), now), None);
    }

    #[test]
    fn a_reserved_token_range_expires_and_does_so_sooner_under_contention() {
        let now = Clock::System.now();
        for (is_contended, limit) in [
            (false, UNCONTENDED_HANDOVER_WINDOW),
            (true, CONTENDED_HANDOVER_WINDOW),
        ] {
            let range = TokenRange::new(token(10), now, is_contended);
            assert!(
                range
                    .next_handover_token(token(1), now.after(limit - Duration::from_nanos(1)))
                    .is_some()
            );
            assert_eq!(range.next_handover_token(token(1), now.after(limit)), None);
        }
        assert!(CONTENDED_HANDOVER_WINDOW < UNCONTENDED_HANDOVER_WINDOW);
    }

    #[test]
    fn a_fencing_counter_key_has_the_hash_slot_of_its_lock() {
        assert_eq!(counter_key("order:42"), "redlock:fence:{order:42}");
        assert_eq!(counter_key("user:{7}"), "redlock:fence:user:{7}");
        assert_eq!(counter_key("{}x"), "redlock:fence:{{}x}");
    }

    #[test]
    fn a_granted_token_is_above_the_counter_and_at_least_the_proposed_token() {
        assert_eq!(granted_token(None, token(7), 1), Some(token(7)));
        assert_eq!(granted_token(Some(token(3)), token(7), 1), Some(token(7)));
        assert_eq!(granted_token(Some(token(7)), token(7), 1), Some(token(8)));
        assert_eq!(granted_token(Some(token(9)), token(7), 1), Some(token(10)));
        assert_eq!(granted_token(Some(token(MAX_TOKEN)), token(7), 1), None);
    }

    #[test]
    fn every_token_of_a_granted_range_is_above_the_fencing_counter() {
        assert_eq!(granted_token(Some(token(3)), token(7), 4), Some(token(7)));
        assert_eq!(granted_token(Some(token(4)), token(7), 4), Some(token(8)));
        assert_eq!(granted_token(Some(token(MAX_TOKEN - 3)), token(7), 4), None);
    }

    #[test]
    fn fencing_tokens_stay_below_two_to_the_power_of_53() {
        assert_eq!(FencingToken::new(1 << 53), None);
        assert_eq!(i64::from(token(MAX_TOKEN)), (1 << 53) - 1);
    }

    #[test]
    fn a_fencing_token_is_written_back_only_if_no_quorum_has_granted_it() {
        let settle = |numbers: &[u64]| ChosenToken::of(numbers.iter().map(|n| token(*n))).unwrap();
        assert!(!settle(&[5, 5, 5]).needs_write_back(3));
        assert!(settle(&[5, 5, 6]).needs_write_back(3));
        assert_eq!(settle(&[5, 5, 6]).token, token(6));
        assert!(!settle(&[5, 6, 6, 6]).needs_write_back(3));
        assert_eq!(ChosenToken::of(std::iter::empty()), None);
    }
}
