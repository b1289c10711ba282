//! Which other instance writes a record, and under which token.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use moka::sync::Cache;
use parking_lot::Mutex;

use crate::domain::operation::StockKey;
use crate::engine::WRITER;
use crate::forwarding::Member;
use crate::forwarding::peer::Peer;

/// How long a route is used without a reply of its writer. Then the lock nodes are asked again.
const CONFIRMED: Duration = Duration::from_secs(1);

/// How long the connections to an instance are kept after a lease has last named it.
const PEER_UNUSED: Duration = Duration::from_secs(600);

/// The most instances that are remembered. A forged lease can name any.
const PEERS: u64 = 1_024;

/// The routes of all records that other instances write.
#[derive(Debug)]
pub(super) struct Routes {
    member: Arc<Member>,
    records: Cache<StockKey, Arc<Route>>,
    peers: Cache<String, Peer>,
}

/// The way to the writer of a record.
#[derive(Debug)]
pub(super) struct Route {
    pub(super) key: StockKey,
    pub(super) peer: Peer,
    /// 0 until the writer has told it.
    token: AtomicU64,
    confirmed_at: Mutex<Instant>,
}

/// A record, and the address of the other instance that writes it.
#[derive(Debug)]
pub(crate) struct Writer {
    pub(crate) key: StockKey,
    pub(crate) address: String,
}

impl Routes {
    pub(super) fn new(member: Arc<Member>) -> Self {
        Self {
            member,
            records: Cache::builder().time_to_idle(2 * CONFIRMED).build(),
            peers: Cache::builder()
                .max_capacity(PEERS)
                .time_to_idle(PEER_UNUSED)
                .build(),
        }
    }

    pub(super) fn get(&self, key: StockKey) -> Option<Arc<Route>> {
        self.records.get(&key).filter(|route| route.is_current())
    }

    /// Notes the owner of a record's lease, unless the record has a route.
    pub(super) fn add(&self, key: StockKey, owner: &str) {
        let name = owner.strip_prefix(WRITER).unwrap_or(owner);
        let route = || {
            let peer = || Peer::new(self.member.clone(), name);
            Arc::new(Route {
                key,
                peer: self.peers.get_with_by_ref(name, peer),
                token: AtomicU64::new(0),
                confirmed_at: Mutex::new(Instant::now()),
            })
        };
        self.records
            .entry(key)
            .or_insert_with_if(route, |route| !route.is_current());
    }

    /// The writer has another token, or no lease.
    pub(super) fn correct(&self, route: &Route, token: Option<u64>) {
        match token {
            Some(token) => {
                route.token.store(token, Ordering::Relaxed);
                route.confirm();
            }
            None => self.records.invalidate(&route.key),
        }
    }

    /// Sorted by record.
    pub(super) fn writers(&self) -> Vec<Writer> {
        let routes = self.records.iter().map(|(_, route)| route);
        let answered = routes.filter(|route| route.is_current() && route.token() > 0);
        let mut writers: Vec<_> = answered
            .filter_map(|route| {
                let address = route.peer.address()?.to_owned();
                Some(Writer {
                    key: route.key,
                    address,
                })
            })
            .collect();
        writers.sort_unstable_by_key(|writer| writer.key);
        writers
    }
}

impl Route {
    pub(super) fn token(&self) -> u64 {
        self.token.load(Ordering::Relaxed)
    }

    /// Notes that the writer has replied.
    pub(super) fn confirm(&self) {
        *self.confirmed_at.lock() = Instant::now();
    }

    fn is_current(&self) -> bool {
        self.confirmed_at.lock().elapsed() < CONFIRMED
    }
}
