//! Shared locks on a simulated node, under the rules of `shared.lua`.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use super::server::Server;
use crate::error::{Cause, NodeError};
use crate::failpoint::planted;
use crate::node::Reply;
use crate::node::request::Reading;
use crate::protocol::fencing::{granted, raised};
use crate::protocol::limits::millis;
use crate::protocol::resource::{Claim, SHARED};

/// The readers of one lock key besides the one that asks, which comes last if it has the lock.
struct Lock<'a> {
    key: &'a String,
    others: Vec<(String, Duration)>,
    own: Duration,
}

impl Server {
    /// Carries out the request of a reader at the node's time `now`. `teller` is there if a release is to be published, and
    /// is the waiter that does not count as a subscriber.
    pub(super) fn share(
        &mut self,
        reading: &Reading<'_>,
        now: Duration,
        teller: Option<Option<usize>>,
    ) -> Answer {
        let Reading { claim, verb, .. } = *reading;
        let mut locks = Vec::new();
        for (key, mark) in claim.keys().iter().zip(claim.marks()) {
            let mark = self.keys.get(mark).filter(|_| verb == "join");
            let held = mark.or_else(|| self.keys.get(key));
            match held.map_or(Some(Vec::new()), |(value, expires)| {
                readers(value, *expires - now)
            }) {
                Some(mut others) => {
                    let place = others
                        .iter()
                        .position(|(reader, _)| reader == claim.value());
                    let own = place.map_or(Duration::ZERO, |place| others.remove(place).1);
                    locks.push(Lock { key, others, own });
                }
                None if verb == "join" => {
                    let held = held
                        .map(|(value, expires)| (value.clone().into_bytes(), Some(*expires - now)));
                    let (value, remaining) = held.unwrap_or_default();
                    return Ok(Reply::Held { value, remaining });
                }
                None => {}
            }
        }
        let is_present = |lock: &Lock<'_>| !lock.own.is_zero() || ["join", "heal"].contains(&verb);
        locks.retain(is_present);
        let has_all = locks.len() == claim.keys().len();
        if verb == "leave" {
            let listeners = locks
                .into_iter()
                .map(|lock| self.leave(reading, lock, now, teller))
                .max();
            return Ok(listeners
                .filter(|_| has_all)
                .map_or(Reply::NotHeld, |listeners| Reply::Released { listeners }));
        }
        if !has_all {
            return Ok(Reply::NotHeld);
        }
        self.stay(reading, locks, now)
    }

    /// Adds the reader to every lock, or keeps it there.
    fn stay(&mut self, reading: &Reading<'_>, locks: Vec<Lock<'_>>, now: Duration) -> Answer {
        let mut token = reading.token;
        for counter in reading.claim.counters() {
            let stored = self.counters.get(counter).copied();
            let next = if reading.verb == "join" {
                granted(stored, token, 1)
            } else {
                Some(raised(stored, token))
            };
            token = next
                .ok_or_else(|| NodeError::new(Cause::Protocol, "the fencing counter is used up"))?;
        }
        self.counters.extend(
            reading
                .claim
                .counters()
                .iter()
                .map(|counter| (counter.clone(), token)),
        );
        let is_healed = reading.verb == "heal" && locks.iter().any(|lock| lock.own.is_zero());
        self.counts.heals += u64::from(is_healed);
        for Lock { key, others, own } in locks {
            let time = Duration::from_millis(millis(reading.time));
            self.write(key, others, (reading.claim.value(), own.max(time)), now);
        }
        if reading.verb != "join" {
            return Ok(Reply::Done);
        }
        self.counts.grants += 1;
        Ok(Reply::Granted { token })
    }

    /// Removes the reader from one lock, or lets it stay for a shorter time. Returns the number of subscribers.
    fn leave(
        &mut self,
        reading: &Reading<'_>,
        lock: Lock<'_>,
        now: Duration,
        teller: Option<Option<usize>>,
    ) -> usize {
        let others = if planted("readers-leave-for-all") {
            Vec::new()
        } else {
            lock.others
        };
        let time = Duration::from_millis(millis(reading.time));
        self.write(
            lock.key,
            others,
            (reading.claim.value(), lock.own.min(time)),
            now,
        );
        let Some(own) = teller.filter(|_| !self.keys.contains_key(lock.key)) else {
            return 0;
        };
        // All readers are told of in the same way.
        let notice = Arc::new(Claim::new(Arc::clone(reading.claim.keys()), SHARED));
        self.publish(own, lock.key, &notice)
    }

    /// Writes the readers of `key`: `others`, and the one that asks with its time.
    fn write(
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
        let mut value = SHARED.to_owned();
        for (reader, rest) in others {
            // Not in milliseconds as on a server, because nothing here is rounded.
            let written = write!(value, "\n{reader}\n{}", (longest - rest).as_nanos());
            written.expect("a string takes any text");
        }
        self.keys.insert(key.to_owned(), (value, now + longest));
    }
}

/// Reads the value of a lock key that ends after `left`. `None` if a writer has set it.
fn readers(value: &str, left: Duration) -> Option<Vec<(String, Duration)>> {
    let mut lines = value.strip_prefix(SHARED)?.split('\n').skip(1);
    let mut readers = Vec::new();
    while let (Some(reader), Some(early)) = (lines.next(), lines.next()) {
        let early = early.parse().map(Duration::from_nanos).ok()?;
        readers.push((reader.to_owned(), left.saturating_sub(early)));
    }
    readers.retain(|(_, rest)| !rest.is_zero());
    Some(readers)
}

type Answer = Result<Reply, NodeError>;
