//! The latest response of each Sentinel.

use std::sync::Arc;
use std::time::Duration;

use redis::ConnectionInfo;
use tokio::sync::watch;

use crate::clock::Moment;
use crate::error::NodeError;
use crate::mutex::Mutex;
use crate::node::Warning;
use crate::node::primary::PrimaryStatus;
use crate::node::redis::dial::Dialer;
use crate::node::redis::hosts::Address;
use crate::node::redis::url::sentinel::SentinelUrl;

/// How often each Sentinel is polled. A confirmation is valid for twice as long, so the next one
/// usually arrives in time.
pub(super) const SENTINEL_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The state shared by a node's polling tasks and its connections.
pub(super) struct SentinelBoard {
    pub(super) url: SentinelUrl,
    pub(super) dialer: Arc<Dialer>,
    /// One for each Sentinel, in the order of the URL.
    pub(super) reports: watch::Sender<Vec<Report>>,
    /// Marked as changed at each attempt to connect to the primary, and while it seems cut off.
    pub(super) connecting: watch::Sender<()>,
    /// Marked as changed when a new connection needs fresh [`PrimaryDetails`].
    pub(super) details_wanted: watch::Sender<()>,
    pub(super) warnings: Mutex<Option<Arc<[Warning]>>>,
    /// The primary's status, as last updated by any connection.
    pub(super) status: Mutex<PrimaryStatus>,
}

/// The result of the latest query to a Sentinel. `None` until the first query has finished.
pub(super) type Report = Option<Result<Vote, NodeError>>;

/// The server that a Sentinel names.
#[derive(Clone, Debug)]
pub(super) struct Vote {
    pub(super) address: Address,
    /// When the client sent the query.
    pub(super) asked_at: Moment,
    /// When the client last asked for the details.
    pub(super) details_asked_at: Moment,
    /// `None` if the user may only ask for the address.
    pub(super) details: Option<PrimaryDetails>,
}

/// The details that `SENTINEL MASTER` reports about the primary.
#[derive(Clone, Copy, Debug)]
pub(super) struct PrimaryDetails {
    /// The `config-epoch`, which rises with each failover.
    pub(super) epoch: u64,
    /// How long the Sentinel had been naming the server, as of `received_at`.
    pub(super) age: Duration,
    pub(super) received_at: Moment,
    /// How many Sentinels the Sentinel knows, itself included.
    pub(super) sentinels: usize,
    /// The setting `down-after-milliseconds`.
    pub(super) down_after: Option<Duration>,
}

impl SentinelBoard {
    pub(super) fn new(url: SentinelUrl, dialer: Arc<Dialer>) -> Self {
        Self {
            reports: watch::Sender::new(vec![None; url.sentinels.len()]),
            connecting: watch::Sender::new(()),
            details_wanted: watch::Sender::new(()),
            warnings: Mutex::new(None),
            status: Mutex::default(),
            url,
            dialer,
        }
    }

    /// Returns how to reach the primary at `address`.
    pub(super) fn primary_connection_info(&self, address: &Address) -> ConnectionInfo {
        let server = address.to_connection_info(&self.url.sentinels[0]);
        server.set_redis_settings(self.url.primary.clone())
    }
}
