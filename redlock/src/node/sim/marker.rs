//! The marker of a simulated node, under the rules of `lock.lua`.

use std::time::Duration;

use crate::node::marker::{Comparison, EvictionPolicy, ExpectedMarker, Marker};

/// A node's marker, and the facts that it is compared with.
#[derive(Default)]
pub(super) struct SimMarker {
    stored: Option<StoredMarker>,
    /// How many markers have been written, which gives each a value of its own.
    written: u64,
    /// Whether the node has set a key since it started.
    is_used: bool,
    starts: u64,
    evictions: u64,
}

struct StoredMarker {
    marker: Marker,
    /// The node's time at which the marker had its `age`.
    written_at: Duration,
    starts: u64,
    evictions: u64,
}

impl SimMarker {
    pub(super) fn note_start(&mut self) {
        self.starts += 1;
        self.is_used = false;
    }

    pub(super) fn note_use(&mut self) {
        self.is_used = true;
    }

    pub(super) fn note_flush(&mut self) {
        self.stored = None;
    }

    pub(super) fn note_eviction(&mut self) {
        self.evictions += 1;
    }

    /// Whether a call that expects this marker may run.
    pub(super) fn matches(&self, expected: &ExpectedMarker) -> bool {
        self.stored.as_ref().is_some_and(|stored| {
            let has_evicted = stored.evictions != self.evictions;
            stored.marker.value == expected.value
                && (expected.comparison == Comparison::Value || !has_evicted)
        })
    }

    /// Returns the marker, after replacing it if it is stale. `now` is the node's time.
    pub(super) fn check(
        &mut self,
        now: Duration,
        uptime: Duration,
        known: Option<&[u8]>,
    ) -> Marker {
        let mut age = uptime;
        if let Some(stored) = &mut self.stored {
            if known.is_some_and(|known| *known != *stored.marker.value) {
                (stored.marker.age, stored.written_at) = (Duration::ZERO, now);
            }
            let stored_age = stored.marker.age.saturating_add(now - stored.written_at);
            if stored.starts == self.starts && stored.evictions == self.evictions {
                return Marker {
                    age: stored_age,
                    ..stored.marker.clone()
                };
            }
            age = age.min(stored_age);
        }
        if known.is_some() || self.is_used {
            age = Duration::ZERO;
        }
        self.note_use();
        self.written += 1;
        let marker = Marker {
            value: self.written.to_be_bytes().into(),
            age,
            // A test may evict a key at any time.
            policy: EvictionPolicy::MayEvict,
        };
        self.stored = Some(StoredMarker {
            marker: marker.clone(),
            written_at: now,
            starts: self.starts,
            evictions: self.evictions,
        });
        marker
    }
}
