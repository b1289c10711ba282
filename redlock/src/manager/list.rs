//! Lists the locks that are held. Each node reports the keys it has, and a quorum then decides
//! which of them count as held.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::Redlock;
use super::lock_state::LockState;
use crate::background::with_timers;
use crate::error::{ListError, NodeFailure};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::protocol::resource::MAX_NAME_BYTES;
use crate::protocol::truncation::truncate_for_message;
use crate::round::nodes::Nodes;

/// How many locks to read at a time. The reads are sent in one call, which a node handles in less
/// than a millisecond.
const MAX_LOCKS_PER_READ: usize = 128;

/// The locks that [`Redlock::list`] found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Listing {
    /// The locks that are held, sorted by name.
    pub locks: Vec<ListedLock>,
    /// The names that have a key on some node, but whose state is [unknown](LockState::Unknown).
    pub unknown: Vec<String>,
    /// The nodes that could not scan, each with its cause. These are always a minority.
    pub failures: Vec<NodeFailure>,
}

/// One lock in a [`Listing`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedLock {
    /// The name, without the key prefix. A lock on several names is listed once under each.
    pub name: String,
    /// The [owner](crate::LockRequest::owner), or `redlock:shared` if readers hold the lock.
    pub owner: String,
    /// How long a quorum of nodes will keep the lock, unless it is renewed or released.
    pub remaining: Duration,
}

impl Redlock {
    /// Lists the locks whose names start with `prefix` and that are currently held, by any client.
    ///
    /// This method finds names through their token counters, so it misses locks taken by clients in
    /// other languages, which have no counter. It runs `SCAN` in small steps over a separate
    /// connection, so it never blocks a server, but takes longer the more keys the server has. The
    /// list is not a snapshot: a lock that is taken or released during the scan may or may not
    /// appear.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let guard = redlock.lock("order:42").owner("job 17").await?;
    /// let held = redlock.list("order:").await?;
    /// assert_eq!((&*held.locks[0].name, &*held.locks[0].owner), ("order:42", "job 17"));
    ///
    /// guard.release().await?;
    /// assert!(redlock.list("order:").await?.locks.is_empty());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns [`ListError::Unavailable`] if fewer than a quorum of nodes can scan. A node cannot
    /// scan if it is down, if the user lacks `+scan`, or if it is a whole cluster or a proxy.
    /// Returns [`ListError::InvalidPrefix`], without sending a request, if the prefix is too long.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe. It only reads, and dropping the future ends the scans.
    pub async fn list(&self, prefix: &str) -> Result<Listing, ListError> {
        if prefix.len() > MAX_NAME_BYTES {
            let prefix = truncate_for_message(prefix);
            return Err(ListError::InvalidPrefix { prefix });
        }
        let nodes = &self.shared.nodes;
        let key_prefix = &self.shared.prefix;
        let (keys, failures) =
            with_timers(scan_lock_keys(nodes, &format!("{key_prefix}{prefix}"))).await;
        if nodes.len() - failures.len() < nodes.quorum() {
            return Err(ListError::Unavailable { nodes: failures });
        }
        let mut listing = Listing {
            failures,
            ..Listing::default()
        };
        for keys in keys.chunks(MAX_LOCKS_PER_READ) {
            let states =
                with_timers(join_all(keys.iter().map(|key| read_lock_state(nodes, key)))).await;
            for (key, state) in keys.iter().zip(states) {
                listing.add(key.trim_prefix(key_prefix), state);
            }
        }
        Ok(listing)
    }
}

impl Listing {
    fn add(&mut self, name: &str, state: LockState) {
        let name = name.to_owned();
        match state {
            LockState::Held { owner, remaining } => self.locks.push(ListedLock {
                name,
                owner,
                remaining,
            }),
            LockState::Unknown { .. } => self.unknown.push(name),
            LockState::Free => {}
        }
    }
}

/// Scans every node for lock keys that start with `prefix`. Returns the sorted union of the keys,
/// and the nodes that failed.
async fn scan_lock_keys(nodes: &Nodes, prefix: &str) -> (Vec<String>, Vec<NodeFailure>) {
    let mut keys = BTreeSet::new();
    let mut failures = Vec::new();
    for (node, found) in nodes.names().zip(nodes.held_keys(prefix).await) {
        match found {
            Ok(found) => keys.extend(found),
            Err(error) => failures.push(NodeFailure::new(node, &error)),
        }
    }
    (keys.into_iter().collect(), failures)
}

/// Reads one key in a separate request, because a cluster rejects a request whose keys are in
/// different slots.
async fn read_lock_state(nodes: &Nodes, key: &str) -> LockState {
    LockState::read(nodes, &Arc::from([key.to_owned()]), CONNECT_GRACE_PERIOD).await
}
