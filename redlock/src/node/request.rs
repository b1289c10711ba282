//! Requests to a node, and its replies.

use std::sync::Arc;
use std::time::Duration;

use crate::failpoint::planted;
use crate::node::{Marker, NodeInfo, ShardReport};
use crate::protocol::fencing::FencingToken;
use crate::protocol::resource::Claim;
use crate::protocol::waiters::Place;

/// A request to a node. If claims are [shared](Claim::is_shared), any number of them can hold a key
/// together.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Request {
    /// Set all of the claim's keys to its value for `ttl`, unless one of them already exists. Also
    /// raise their counters to a common number that is at least `proposal`, and at least `span`
    /// above each counter. That number is the top of a range of tokens that no other client will
    /// get.
    ///
    /// A claim with a [place](Claim::place) is also refused if an older waiter is listed, and a
    /// refusal lists it.
    Acquire {
        /// Keys and value.
        claim: Arc<Claim>,
        /// Lease time, rounded up to whole milliseconds.
        ttl: Duration,
        /// The smallest acceptable top of the range.
        proposal: FencingToken,
        /// How many tokens to reserve, at least one.
        span: u32,
    },
    /// If every key holds the claim's value, raise their counters to at least `token`.
    Raise {
        /// Keys and value.
        claim: Arc<Claim>,
        /// The token to record.
        token: FencingToken,
    },
    /// If every key holds the claim's value, extend each to at least `ttl` from now, and keep its
    /// counter.
    Extend {
        /// Keys and value.
        claim: Arc<Claim>,
        /// Lease time, rounded up to whole milliseconds.
        ttl: Duration,
        /// The lease's token, to restore a counter that is gone.
        token: FencingToken,
    },
    /// If every key is either free or holds the claim's value, set the free ones for `ttl` and
    /// raise the counters to at least `token`. Otherwise, change nothing.
    Heal {
        /// Keys and value.
        claim: Arc<Claim>,
        /// Lease time, rounded up to whole milliseconds.
        ttl: Duration,
        /// The lease's token.
        token: FencingToken,
    },
    /// Delete every key that holds the claim's value, or let it expire.
    ///
    /// If the claim has a [place](Claim::place), a release that notifies gives it up, and a quiet
    /// one restores it.
    Release {
        /// Keys and value.
        claim: Arc<Claim>,
        /// Whether to notify subscribers, which is unnecessary if the lock was never won.
        notify: bool,
        /// If this is zero, the keys are deleted. Otherwise they expire after this time, or at the
        /// end of their ttl if that comes first.
        keep: Duration,
        /// How long the keys can live. An undelivered release is retried for this long.
        ttl: Duration,
    },
    /// Return the holder of each key.
    Inspect {
        /// The lock keys, prefix included.
        keys: Arc<[String]>,
    },
    /// Return information about the server.
    Info {
        /// The client's own `max_ttl`. The node records the longest one it receives, so that other
        /// clients know how long to wait after a restart.
        max_ttl: Option<Duration>,
    },
    /// Return the node's marker, after replacing it if the node may have lost keys.
    CheckMarker {
        /// The marker that the client has last seen on this node. Any other one gets the age zero.
        known: Option<Arc<[u8]>>,
    },
}

/// A node's reply to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reply {
    /// The reply to `Acquire` when the claim now holds every key.
    Granted {
        /// The new value of the counters, which is the top of the token range.
        token: FencingToken,
    },
    /// The reply to `Acquire` when another client holds one of the keys, or has reserved it.
    Held {
        /// The holder's value.
        value: Vec<u8>,
        /// The key's remaining time to live, or `None` if it never expires.
        remaining: Option<Duration>,
    },
    /// The reply to a successful `Raise`, `Extend` or `Heal`.
    Done,
    /// The reply to `Raise`, `Extend`, `Heal` or `Release` when some key did not hold the claim's
    /// value.
    NotHeld,
    /// The reply to `Release` when every key held the claim's value, and is now deleted or about to
    /// expire.
    Released {
        /// How many other processes are subscribed to releases of the key on this node. With
        /// several keys, this is the largest such number.
        listeners: usize,
        /// The list of waiters, if the claim has a place. With several keys, this is the longest.
        waiters: Vec<Place>,
    },
    /// The reply to `Inspect`, with one state per key in the order requested.
    Keys(Vec<KeyState>),
    /// The reply to `Info`.
    Info(Box<NodeInfo>),
    /// The reply to `CheckMarker`.
    Marker(Box<Marker>),
    /// The reply to `CheckMarker` from a node with hash slots.
    Shards(Box<ShardReport>),
}

/// The state of one key on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyState {
    /// No client holds the key.
    Free,
    /// A client holds it.
    Held {
        /// The holder's value. Values written by this crate start with the owner label, but other
        /// clients may write any bytes.
        value: Vec<u8>,
        /// The key's remaining time to live, or `None` if it never expires.
        remaining: Option<Duration>,
    },
}

impl Reply {
    /// The reply to a release for which no other process waits.
    pub const RELEASED: Self = Self::Released {
        listeners: 0,
        waiters: Vec::new(),
    };
}

impl Request {
    /// Returns the request that sets the keys of `claim` for `ttl` without making them a lease. It
    /// touches no counter, and also reaches a node that does not vote yet. The node sees it as a
    /// heal with token zero.
    pub(crate) fn set_keys_without_lease(claim: &Arc<Claim>, ttl: Duration) -> Self {
        Self::Heal {
            claim: Arc::clone(claim),
            ttl,
            token: FencingToken::ZERO,
        }
    }

    /// Returns the requests that give a [mark](Self::set_keys_without_lease) its full `ttl` again:
    /// a release, and the mark.
    pub(crate) fn refresh_keys_without_lease(claim: &Arc<Claim>, ttl: Duration) -> [Self; 2] {
        let release = Self::Release {
            claim: Arc::clone(claim),
            notify: false,
            keep: Duration::ZERO,
            // If this release fails, it must not be retried, because it would delete the new mark.
            ttl: if planted("mark-release-retried") {
                ttl
            } else {
                Duration::ZERO
            },
        };
        [release, Self::set_keys_without_lease(claim, ttl)]
    }

    /// Returns the request that checks whether the keys still hold `claim`, without extending them.
    /// The node sees it as an extension by zero.
    pub(crate) fn check_held(claim: &Arc<Claim>, token: FencingToken) -> Self {
        Self::Extend {
            claim: Arc::clone(claim),
            ttl: Duration::ZERO,
            token,
        }
    }

    /// Whether the request grants tokens, or keeps a token in the counters.
    pub(crate) fn uses_counters(&self) -> bool {
        match self {
            Self::Acquire { .. } | Self::Raise { .. } | Self::Extend { .. } => true,
            Self::Heal { claim, token, .. } => claim.is_shared() || *token != FencingToken::ZERO,
            Self::Release { .. }
            | Self::Inspect { .. }
            | Self::Info { .. }
            | Self::CheckMarker { .. } => false,
        }
    }

    /// Whether the request can give a lease a key that it does not have. A node that has lost keys
    /// must not run it, so its call carries the marker.
    pub(crate) fn needs_marker(&self) -> bool {
        matches!(self, Self::Acquire { .. } | Self::Heal { .. }) && self.uses_counters()
    }

    /// Returns the claim of the request, if it has one.
    pub(crate) fn claim(&self) -> Option<&Arc<Claim>> {
        match self {
            Self::Acquire { claim, .. }
            | Self::Raise { claim, .. }
            | Self::Extend { claim, .. }
            | Self::Heal { claim, .. }
            | Self::Release { claim, .. } => Some(claim),
            Self::Inspect { .. } | Self::Info { .. } | Self::CheckMarker { .. } => None,
        }
    }

    /// Returns the place of the request's claim, if the request uses the lists of waiters.
    #[cfg(any(feature = "redis", feature = "sim"))]
    pub(crate) fn place(&self) -> Option<Place> {
        match self {
            Self::Acquire { claim, .. } | Self::Release { claim, .. } => claim.place(),
            _ => None,
        }
    }

    /// Returns the lock keys of the request.
    pub(crate) fn lock_keys(&self) -> &[String] {
        match self {
            Self::Inspect { keys } => keys,
            request => request.claim().map_or(&[], |claim| claim.keys()),
        }
    }
}
