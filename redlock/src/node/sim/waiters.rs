//! The simulated node's lists of waiters, under the rules of `waiters.lua`.

use std::sync::Arc;
use std::time::Duration;

use super::server::{Caller, Server};
use crate::node::{Reply, Request, Response};
use crate::protocol::lock_value::SHARED_LOCK_PREFIX;
use crate::protocol::resource::Claim;
use crate::protocol::waiters::{Place, RESERVED_PREFIX, WaiterKind};

const MAX_PLACES: usize = 256;
const LIST_TTL: Duration = Duration::from_secs(2);

/// The list of one lock key, as one request finds it.
struct List<'a> {
    key: &'a String,
    ahead: Vec<Place>,
    behind: Vec<Place>,
    is_listed: bool,
    was_held: bool,
    ttl: Duration,
}

/// A request that has a place, and the server that runs it.
struct ListedRequest<'a> {
    server: &'a mut Server,
    claim: &'a Arc<Claim>,
    place: Place,
    now: Duration,
    caller: Caller,
}

impl Server {
    /// Applies `request` at the node's time `now`, if it has a place.
    pub(super) fn apply_if_listed(
        &mut self,
        request: &Request,
        now: Duration,
        caller: Caller,
    ) -> Option<Response> {
        let (claim, place) = request.claim().zip(request.place())?;
        let mut listed = ListedRequest {
            server: self,
            claim,
            place,
            now,
            caller,
        };
        Some(match request {
            Request::Release {
                notify: true, keep, ..
            } => listed.finish(*keep),
            Request::Release { .. } => listed.undo(request),
            _ => listed.ask(request),
        })
    }
}

impl List<'_> {
    fn others(&self) -> Vec<Place> {
        [&*self.ahead, &*self.behind].concat()
    }

    fn with(&self, place: Place) -> Vec<Place> {
        [&*self.ahead, &[place], &*self.behind].concat()
    }

    fn is_behind_rival(&self, place: Place) -> bool {
        let is_reader = |place: &Place| place.kind == WaiterKind::Reader;
        let is_rival = |other| !(is_reader(&place) && is_reader(other));
        self.ahead.iter().any(is_rival)
    }

    fn has_younger_writer(&self) -> bool {
        self.behind
            .iter()
            .any(|other| other.kind != WaiterKind::Reader)
    }

    fn blocks(&self, place: Place) -> bool {
        self.was_held || self.is_behind_rival(place)
    }
}

impl<'a> ListedRequest<'a> {
    /// Runs the `acquire`, unless an older waiter goes first.
    fn ask(&mut self, acquire: &Request) -> Response {
        let place = self.place;
        let mut lists = self.read_all();
        let mut refusal = None;
        for (number, list) in lists.iter_mut().enumerate() {
            let mark = self.claim.marks().get(number);
            let can_join = self.is_shared(list.key) && mark.is_some_and(|mark| !self.is_held(mark));
            if list.is_behind_rival(place) && (can_join || !list.was_held) {
                let first = list.ahead[0];
                if !can_join && list.ttl > first.reservation {
                    list.ttl = first.reservation;
                    self.call_first(list.key, &list.ahead, "");
                }
                refusal.get_or_insert(Reply::Held {
                    value: format!("{RESERVED_PREFIX}{first}").into_bytes(),
                    remaining: Some(list.ttl),
                });
            }
        }
        let goes_first = lists.iter().any(List::has_younger_writer)
            && !lists.iter().any(|list| list.is_behind_rival(place));
        let reply = match refusal {
            Some(refusal) => refusal,
            None if goes_first => self.run_despite_marks(acquire)?,
            None => self.run(acquire)?,
        };
        let is_granted = matches!(reply, Reply::Granted { .. });
        let keeps_a_place = lists
            .iter()
            .any(|list| list.is_listed && list.blocks(place));
        for list in lists {
            if !is_granted && list.blocks(place) && (list.is_listed || !keeps_a_place) {
                let is_first = list.ahead.is_empty();
                let ttl = if is_first { LIST_TTL } else { list.ttl };
                self.write(list.key, list.with(place), ttl);
            } else if is_granted && place.kind != WaiterKind::Reader {
                self.write(list.key, list.behind, LIST_TTL);
            } else {
                self.leave(&list, None);
            }
        }
        Ok(reply)
    }

    /// Runs the quiet `release` of an attempt that has lost, and restores its place.
    fn undo(&mut self, release: &Request) -> Response {
        let reply = self.run(release)?;
        if reply != Reply::NotHeld {
            for list in self.read_all() {
                self.write(list.key, list.with(self.place), list.ttl);
                if !list.ahead.is_empty() {
                    self.call_first(list.key, &list.ahead, "");
                }
            }
        }
        Ok(reply)
    }

    /// Releases the keys or lets them expire after `keep`, and gives up the place.
    fn finish(&mut self, keep: Duration) -> Response {
        let lists = self.read_all();
        let reply = self.run(&Request::Release {
            claim: Arc::clone(self.claim),
            notify: false,
            keep,
            ttl: Duration::ZERO,
        })?;
        let (mut listeners, mut waiters) = (0, Vec::new());
        for list in lists {
            let has_freed = list.was_held && !self.is_held(list.key);
            listeners = listeners.max(self.leave(&list, has_freed.then(|| self.claim.value())));
            if list.others().len() > waiters.len() {
                waiters = list.others();
            }
        }
        Ok(match reply {
            Reply::NotHeld => reply,
            _ => Reply::Released { listeners, waiters },
        })
    }

    fn run(&mut self, request: &Request) -> Response {
        self.server.apply_to_keys(request, self.now, self.caller)
    }

    /// Runs the `acquire` as if no waiting writer had set a mark.
    fn run_despite_marks(&mut self, acquire: &Request) -> Response {
        let take = |mark| self.server.keys.remove_entry(mark);
        let marks: Vec<_> = self.claim.marks().iter().filter_map(take).collect();
        let response = self.run(acquire);
        self.server.keys.extend(marks);
        response
    }

    fn is_held(&self, key: &str) -> bool {
        self.server.keys.contains_key(key)
    }

    fn is_shared(&self, key: &str) -> bool {
        let held = self.server.keys.get(key);
        held.is_some_and(|(value, _)| value.starts_with(SHARED_LOCK_PREFIX))
    }

    fn read_all(&self) -> Vec<List<'a>> {
        let rank = self.place.rank;
        let read = |key: &'a String| {
            let (places, ttl) = match self.server.waiters.lists.get(key) {
                Some((places, expires)) => (&**places, *expires - self.now),
                None => (&[][..], LIST_TTL),
            };
            let places = || places.iter().copied();
            List {
                key,
                ahead: places().filter(|other| other.rank < rank).collect(),
                behind: places().filter(|other| other.rank > rank).collect(),
                is_listed: places().any(|other| other.rank == rank),
                was_held: self.is_held(key),
                ttl,
            }
        };
        self.claim.keys().iter().map(read).collect()
    }

    fn write(&mut self, key: &str, mut places: Vec<Place>, ttl: Duration) {
        let waiters = &mut self.server.waiters;
        if waiters.rejects_writes {
            return;
        }
        places.truncate(MAX_PLACES);
        if places.is_empty() {
            waiters.lists.remove(key);
        } else {
            waiters
                .lists
                .insert(key.to_owned(), (places, self.now + ttl));
        }
    }

    /// Removes the request's place, and calls the next waiter if it is that one's turn. `released`
    /// is the value that has left the lock key, if any. Returns the number of subscribers.
    fn leave(&mut self, list: &List<'_>, released: Option<&str>) -> usize {
        let has_freed = released.is_some();
        let rest = list.others();
        let was_first = list.is_listed && list.ahead.is_empty();
        let called = rest.first().filter(|_| was_first || has_freed);
        let mut ttl = if was_first { LIST_TTL } else { list.ttl };
        if let Some(next) = called
            && !self.is_held(list.key)
        {
            ttl = ttl.min(next.reservation);
        }
        self.write(list.key, rest.clone(), ttl);
        if called.is_some() || has_freed {
            self.call_first(list.key, &rest, released.unwrap_or_default())
        } else {
            0
        }
    }

    fn call_first(&mut self, key: &String, places: &[Place], value: &str) -> usize {
        let notice = match places.first() {
            Some(first) => format!("{value}\n{first}"),
            None => value.to_owned(),
        };
        self.server
            .publish_release(self.caller.handle, key, self.claim, &notice)
    }
}
