//! Keeps the requests for one key in order on a cluster, whose client may reorder calls in flight.
//!
//! A lane holds the requests whose keys have the same hash tag, and has at most one call in flight.
//! So a release is only sent after the response to its acquire, while other names wait for neither.
//! All keys of a lane are in one slot, so the waiting requests can share the next call.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use super::PendingRequest;
use crate::protocol::fencing::hash_tag;

/// The hash tag of a key, or the whole key if it has no tag.
pub(super) type Lane = Arc<str>;

/// The lanes that have a call in flight, each with the requests that wait behind that call.
#[derive(Default)]
pub(super) struct Lanes {
    busy: HashMap<Lane, VecDeque<PendingRequest>>,
}

impl Lanes {
    /// Adds `pending` to the end of its lane. Returns the lane if it has no call in flight.
    pub(super) fn enqueue(&mut self, pending: PendingRequest) -> Option<Lane> {
        let key = pending.request.lock_keys().first();
        let tag = key.map_or("", |key| hash_tag(key).unwrap_or(key));
        if let Some(waiting) = self.busy.get_mut(tag) {
            waiting.push_back(pending);
            return None;
        }
        let lane = Lane::from(tag);
        self.busy.insert(Arc::clone(&lane), [pending].into());
        Some(lane)
    }

    /// Takes the requests for the next call of `lane`, with about `max_keys` lock keys. If no
    /// request is waiting, removes the lane and returns `None`.
    pub(super) fn take_next_batch(
        &mut self,
        lane: &Lane,
        max_keys: usize,
    ) -> Option<Vec<PendingRequest>> {
        let waiting = self.busy.get_mut(lane)?;
        if waiting.is_empty() {
            self.busy.remove(lane);
            return None;
        }
        let mut keys = 0;
        let sharing = waiting.iter().take_while(|pending| {
            keys += pending.request.lock_keys().len();
            keys <= max_keys && !pending.needs_own_call
        });
        let count = sharing.count().max(1);
        Some(waiting.drain(..count).collect())
    }

    /// Puts `requests` back at the front of `lane`. Each of them gets a call of its own.
    pub(super) fn retry_singly(&mut self, lane: &Lane, requests: Vec<PendingRequest>) {
        let waiting = self.busy.entry(Arc::clone(lane)).or_default();
        for mut pending in requests.into_iter().rev() {
            pending.needs_own_call = true;
            waiting.push_front(pending);
        }
    }

    /// Forgets `lane`, and returns its waiting requests.
    pub(super) fn close(&mut self, lane: &Lane) -> VecDeque<PendingRequest> {
        self.busy.remove(lane).unwrap_or_default()
    }

    pub(super) fn into_requests(self) -> impl Iterator<Item = PendingRequest> {
        self.busy.into_values().flatten()
    }
}
