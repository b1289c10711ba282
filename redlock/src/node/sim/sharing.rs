//! Shared locks on a simulated node, under the rules of `lock.lua`.

use std::fmt::Write;
use std::time::Duration;

use super::server::{Server, counter_ttl};
use crate::failpoint::planted;
use crate::node::{KeyState, Reply, Request, Response};
use crate::protocol::fencing::{FencingToken, raised_counter};
use crate::protocol::limits::millis_rounded_up;
use crate::protocol::lock_value::SHARED_LOCK_PREFIX;
use crate::protocol::resource::{Claim, MAX_READERS, READERS_FULL_MARKER};

/// The request of a reader.
struct ReaderRequest<'a> {
    claim: &'a Claim,
    operation: Operation,
    /// The token that a joining reader proposes, or the token of an existing reader's lease.
    token: FencingToken,
    /// How long the reader stays from now. Only leaving makes this time shorter.
    time: Duration,
}

/// The operations of the script for readers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Join,
    Renew,
    Rejoin,
    Leave { notify: bool },
}

impl<'a> ReaderRequest<'a> {
    /// Returns what `request` means for a shared lock, if a reader makes it.
    fn of(request: &'a Request) -> Option<Self> {
        let claim = request.claim().filter(|claim| claim.is_shared())?;
        let (operation, token, time) = match *request {
            Request::Acquire { ttl, proposal, .. } => (Operation::Join, proposal, ttl),
            Request::Raise { token, .. } => (Operation::Renew, token, Duration::ZERO),
            Request::Extend { ttl, token, .. } => (Operation::Renew, token, ttl),
            Request::Heal { ttl, token, .. } => (Operation::Rejoin, token, ttl),
            Request::Release { keep, notify, .. } => {
                (Operation::Leave { notify }, FencingToken::ZERO, keep)
            }
            Request::Inspect { .. } | Request::Info { .. } | Request::CheckMarker { .. } => {
                return None;
            }
        };
        Some(Self {
            claim,
            operation,
            token,
            time,
        })
    }
}

/// The readers of one lock key: the remaining time of the requesting reader (zero if it is not
/// listed), and all the `others`.
struct SharedLock<'a> {
    key: &'a String,
    others: Vec<(String, Duration)>,
    own: Duration,
}

impl Server {
    /// Returns the state of `key` as a real server would report it, with the readers' times in
    /// milliseconds.
    pub(super) fn inspect(&self, key: &str, now: Duration) -> KeyState {
        let Some((value, expires)) = self.keys.get(key) else {
            return KeyState::Free;
        };
        let left = *expires - now;
        let lines =
            |(reader, early): (String, Duration)| format!("\n{reader}\n{}", early.as_millis());
        let value = match parse_readers(value) {
            Some(readers) => {
                SHARED_LOCK_PREFIX.to_owned() + &String::from_iter(readers.into_iter().map(lines))
            }
            None => value.clone(),
        };
        KeyState::Held {
            value: value.into_bytes(),
            remaining: Some(left),
        }
    }

    /// Applies `request` at the node's time `now`, if a reader makes it. The waiter `own` does not
    /// count as a subscriber.
    pub(super) fn apply_if_reader_request(
        &mut self,
        request: &Request,
        now: Duration,
        own: Option<usize>,
    ) -> Option<Response> {
        Some(self.apply_reader_request(&ReaderRequest::of(request)?, now, own))
    }

    fn apply_reader_request(
        &mut self,
        reading: &ReaderRequest<'_>,
        now: Duration,
        own: Option<usize>,
    ) -> Response {
        let ReaderRequest {
            claim, operation, ..
        } = *reading;
        let mut locks = Vec::new();
        for (key, mark) in claim.keys().iter().zip(claim.marks()) {
            let mark = self.keys.get(mark).filter(|_| operation == Operation::Join);
            let held = mark.or_else(|| self.keys.get(key));
            match held.map_or(Some(Vec::new()), |(value, expires)| {
                live_readers_if_shared(value, *expires - now)
            }) {
                Some(mut others) => {
                    let place = others
                        .iter()
                        .position(|(reader, _)| reader == claim.value());
                    let own = place.map_or(Duration::ZERO, |place| others.remove(place).1);
                    if operation == Operation::Join && others.len() >= MAX_READERS {
                        let value = READERS_FULL_MARKER.into();
                        let remaining = held.map(|(_, expires)| *expires - now);
                        return Ok(Reply::Held { value, remaining });
                    }
                    locks.push(SharedLock { key, others, own });
                }
                None if operation == Operation::Join => {
                    let held = held
                        .map(|(value, expires)| (value.clone().into_bytes(), Some(*expires - now)));
                    let (value, remaining) = held.unwrap_or_default();
                    return Ok(Reply::Held { value, remaining });
                }
                None => {}
            }
        }
        let is_present = |lock: &SharedLock<'_>| {
            !lock.own.is_zero() || matches!(operation, Operation::Join | Operation::Rejoin)
        };
        locks.retain(is_present);
        let has_all = locks.len() == claim.keys().len();
        if matches!(operation, Operation::Leave { .. }) {
            let listeners = locks
                .into_iter()
                .map(|lock| self.remove_reader(reading, lock, now, own))
                .max();
            return Ok(listeners
                .filter(|_| has_all)
                .map_or(Reply::NotHeld, |listeners| Reply::Released {
                    listeners,
                    waiters: Vec::new(),
                }));
        }
        if !has_all {
            return Ok(Reply::NotHeld);
        }
        self.add_or_renew_reader(reading, locks, now)
    }

    /// Adds the reader to every lock, or keeps it there.
    fn add_or_renew_reader(
        &mut self,
        reading: &ReaderRequest<'_>,
        locks: Vec<SharedLock<'_>>,
        now: Duration,
    ) -> Response {
        let mut token = reading.token;
        for counter in reading.claim.counters() {
            token = if reading.operation == Operation::Join {
                self.counters.top_token_to_grant(counter, token, 1)?
            } else {
                raised_counter(self.counters.get(counter), token)
            };
        }
        let is_healed =
            reading.operation == Operation::Rejoin && locks.iter().any(|lock| lock.own.is_zero());
        self.counts.heals += u64::from(is_healed);
        for (SharedLock { key, others, own }, counter) in
            locks.into_iter().zip(reading.claim.counters())
        {
            let time = Duration::from_millis(millis_rounded_up(reading.time));
            let rests = others.iter().map(|(_, rest)| *rest);
            let left = rests.fold(own.max(time), Duration::max);
            self.counters
                .set(counter, token, counter_ttl(reading.claim, left));
            self.write_readers(key, others, (reading.claim.value(), own.max(time)), now);
        }
        if reading.operation != Operation::Join {
            return Ok(Reply::Done);
        }
        self.counts.grants += 1;
        Ok(Reply::Granted { token })
    }

    /// Removes the reader from one lock, or lets it stay for a shorter time. Returns the number of
    /// subscribers.
    fn remove_reader(
        &mut self,
        reading: &ReaderRequest<'_>,
        lock: SharedLock<'_>,
        now: Duration,
        own: Option<usize>,
    ) -> usize {
        let others = if planted("readers-leave-for-all") {
            Vec::new()
        } else {
            lock.others
        };
        let time = Duration::from_millis(millis_rounded_up(reading.time));
        self.write_readers(
            lock.key,
            others,
            (reading.claim.value(), lock.own.min(time)),
            now,
        );
        if reading.operation != (Operation::Leave { notify: true })
            || self.keys.contains_key(lock.key)
        {
            return 0;
        }
        self.publish_release(own, lock.key, reading.claim, SHARED_LOCK_PREFIX)
    }

    /// Stores the readers of `key`: the `others`, followed by the requesting reader with its
    /// remaining time.
    fn write_readers(
        &mut self,
        key: &str,
        mut others: Vec<(String, Duration)>,
        (own, time): (&str, Duration),
        now: Duration,
    ) {
        if !time.is_zero() {
            others.push((own.to_owned(), time));
        }
        let Some(longest) = others.iter().map(|(_, rest)| *rest).max() else {
            self.keys.remove(key);
            return;
        };
        let mut value = SHARED_LOCK_PREFIX.to_owned();
        for (reader, rest) in others {
            // Store nanoseconds, where a real server stores milliseconds, because the simulated
            // clock is not rounded.
            let written = write!(value, "\n{reader}\n{}", (longest - rest).as_nanos());
            written.expect("a string takes any text");
        }
        self.keys.insert(key.to_owned(), (value, now + longest));
    }
}

/// Returns each unexpired reader and its remaining time, given the `value` of a lock key that
/// expires after `left`. Returns `None` if a writer holds the key.
fn live_readers_if_shared(value: &str, left: Duration) -> Option<Vec<(String, Duration)>> {
    let present = parse_readers(value)?
        .into_iter()
        .filter(|(_, early)| *early < left);
    Some(
        present
            .map(|(reader, early)| (reader, left - early))
            .collect(),
    )
}

/// Returns each reader listed in `value`, with how much earlier than the key it expires.
fn parse_readers(value: &str) -> Option<Vec<(String, Duration)>> {
    let mut lines = value
        .strip_prefix(SHARED_LOCK_PREFIX)?
        .strip_prefix('\n')?
        .split('\n');
    let mut readers = Vec::new();
    while let Some(reader) = lines.next() {
        let early = lines.next()?.parse().map(Duration::from_nanos).ok()?;
        readers.push((reader.to_owned(), early));
    }
    Some(readers)
}
