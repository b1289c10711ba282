//! The orders to a lock client, and its events: lines of JSON.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::Nanos;

/// The first line that a client reads.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Orders {
    /// The name of the client in the record.
    pub(crate) name: String,
    pub(crate) nodes: Vec<String>,
    pub(crate) ledger: String,
    pub(crate) seed: u64,
    pub(crate) tasks: u64,
    pub(crate) keys: Vec<String>,
    pub(crate) prefix: String,
    pub(crate) ttl_ms: u64,
    pub(crate) node_timeout_ms: u64,
    /// The longest pause between two sections of a task.
    pub(crate) pause_ms: u64,
    /// Whether restarted nodes do not vote at first.
    pub(crate) quarantine: bool,
    /// Whether the client reports that it is ready only after a first lock.
    pub(crate) warms_up: bool,
    /// Whether the clients distribute the keys, instead of competing with these `habits`.
    pub(crate) distributes: bool,
    pub(crate) habits: Habits,
    pub(crate) bug: Option<String>,
}

impl Orders {
    /// The lease time.
    pub(crate) fn ttl(&self) -> Duration {
        Duration::from_millis(self.ttl_ms)
    }
}

/// How many sections of a thousand are special. The others are short.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Habits {
    /// The longest time of a writer's short section.
    pub(crate) short_ms: u64,
    /// Sections that are longer than the lease, which is renewed.
    pub(crate) long: u32,
    /// Sections until the end of the lease, without renewal.
    pub(crate) to_the_end: u32,
    /// Sections whose future is dropped while it waits for the lock.
    pub(crate) dropped: u32,
    /// Sections with all keys at once.
    pub(crate) several: u32,
    /// Sections of a reader, which shares the lock with others.
    pub(crate) reads: u32,
}

/// An event of a section, with its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub(crate) enum Event {
    /// The client requests these keys, as a reader or a writer.
    Asked {
        at: Nanos,
        section: u64,
        keys: Vec<String>,
        reads: bool,
    },
    /// The client has the keys. Its lease is valid until then.
    Entered {
        at: Nanos,
        section: u64,
        token: Option<u64>,
        until: Nanos,
    },
    /// The client has checked its lease again.
    Still {
        at: Nanos,
        section: u64,
        until: Nanos,
    },
    /// A write was accepted or refused.
    Wrote {
        at: Nanos,
        section: u64,
        accepted: bool,
    },
    /// The section is over. The release comes after this.
    Left { at: Nanos, section: u64 },
    /// The lock was not granted, for this reason.
    Refused {
        at: Nanos,
        section: u64,
        why: String,
    },
}
