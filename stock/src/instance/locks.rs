//! The lock manager that the service and the commands build from their settings.

use std::time::Duration;

use redlock::{Builder, ConfigError, Redlock, RestartGuard, SimNode};

use super::config::{Config, LockSource, Mode};
use super::local_node::LocalNode;
use crate::settings::SettingsError;
use crate::timing::DEFAULT_LEASE_TTL;

/// The number of in-process nodes, if no URLs are set.
const LOCAL_NODE_COUNT: usize = 5;

/// Short lease times for the demo, so that a restarted node votes again after about two seconds.
/// With the usual ten seconds, only two nodes could fail during a sale.
const DEMO_LEASE_TIMES: LeaseTimes = LeaseTimes {
    ttl: Duration::from_secs(1),
    max_ttl: Duration::from_secs(1),
};

/// The lock manager and its in-process nodes.
#[derive(Debug)]
pub struct Locks {
    /// The lock manager.
    pub redlock: Redlock,
    /// The in-process nodes. Empty if URLs are set.
    pub local: Vec<LocalNode>,
    urls: Vec<String>,
    lease: LeaseTimes,
}

/// The TTL of this instance's leases, and the longest TTL that it expects any instance to use.
#[derive(Debug, Clone, Copy)]
struct LeaseTimes {
    ttl: Duration,
    /// A restarted lock node does not vote for this long.
    max_ttl: Duration,
}

impl LeaseTimes {
    /// Keeps `max_ttl` at or above the default TTL, because other instances may still use the
    /// default. If an instance uses a longer TTL, the others learn of it from the lock nodes.
    fn new(ttl: Duration) -> Self {
        let max_ttl = ttl.max(DEFAULT_LEASE_TTL);
        Self { ttl, max_ttl }
    }

    fn redlock_builder(self) -> Builder {
        let builder = Redlock::builder().ttl(self.ttl).max_ttl(self.max_ttl);
        // The database keeps the stock correct even if a lease has two holders, so a node that
        // evicts keys is more useful than one that does not vote.
        builder.ignore_lost_keys(true)
    }
}

impl Locks {
    /// Creates the lock manager, without connecting yet.
    pub(super) fn new(config: &Config) -> Result<Self, SettingsError> {
        if let LockSource::Caller(redlock) = &config.locks {
            return Ok(Self::from_caller(redlock.clone()));
        }
        let mode = config.mode;
        let urls = config.node_urls();
        let local: Vec<_> = match urls.len() {
            0 => (1..=LOCAL_NODE_COUNT)
                .map(|number| LocalNode::new(number, mode))
                .collect(),
            _ => Vec::new(),
        };
        let lease = if mode == Mode::Demo && !local.is_empty() {
            DEMO_LEASE_TIMES
        } else {
            LeaseTimes::new(config.lock_ttl)
        };
        warn_of_short_restart_guard(config.restart_guard, lease.ttl);
        let handles = local.iter().map(LocalNode::connect).collect();
        Ok(Self {
            redlock: build_manager(config, handles, lease)?,
            local,
            urls,
            lease,
        })
    }

    /// Makes a lock manager on the same nodes, for another instance of the demo. Also returns its
    /// connections to the in-process nodes.
    pub(crate) fn manager_for_another_demo_instance(
        &self,
        config: &Config,
    ) -> Result<(Redlock, Vec<redlock::SimLink>), SettingsError> {
        let handles: Vec<_> = self.local.iter().map(LocalNode::connect).collect();
        let links = handles.iter().map(SimNode::link).collect();
        Ok((build_manager(config, handles, self.lease)?, links))
    }

    /// Wraps a lock manager that the caller supplied.
    fn from_caller(redlock: Redlock) -> Self {
        Self {
            redlock,
            local: Vec::new(),
            urls: Vec::new(),
            lease: LeaseTimes::new(DEFAULT_LEASE_TTL),
        }
    }

    /// Builds a separate lock manager for each node, for health checks, so that a slow node delays
    /// only its own check.
    pub(crate) fn health_check_manager_per_node(&self, node_timeout: Duration) -> Vec<Redlock> {
        let builder = || self.lease.redlock_builder().node_timeout(node_timeout);
        let builder = || builder().restart_guard(RestartGuard::Off);
        let named = self.urls.iter().map(|url| builder().nodes([url]));
        let local = self.local.iter().map(|node| builder().node(node.connect()));
        // Ignore build errors. None can occur, because the instance's own lock manager was built
        // from the same URLs.
        named
            .chain(local)
            .filter_map(|builder| builder.build().ok())
            .collect()
    }
}

/// Builds a lock manager for the configured servers, or for the given in-process nodes.
fn build_manager(
    config: &Config,
    local: Vec<SimNode>,
    lease: LeaseTimes,
) -> Result<Redlock, SettingsError> {
    let urls = config.node_urls();
    let mut builder = lease.redlock_builder().nodes(&urls);
    for node in local {
        builder = builder.node(node);
    }
    build_with_restart_guard(builder, config.restart_guard)
}

/// Checks that an instance could start with these lock nodes.
pub(crate) fn check_node_urls(
    urls: &[String],
    restart_guard: RestartGuard,
) -> Result<(), SettingsError> {
    build_with_restart_guard(Redlock::builder().nodes(urls), restart_guard).map(drop)
}

fn build_with_restart_guard(
    builder: Builder,
    restart_guard: RestartGuard,
) -> Result<Redlock, SettingsError> {
    let built = builder.restart_guard(restart_guard).build();
    built.map_err(node_setting_error)
}

/// Restates an error in terms of the settings, and names only the node that is at fault.
fn node_setting_error(error: ConfigError) -> SettingsError {
    let (node, reason) = match error {
        ConfigError::DuplicateNode { second, .. } => {
            let reason = "this server is listed twice, so it would vote twice; list each server \
                once, even if the URLs have different users or database numbers";
            (second, reason.to_owned())
        }
        error => return SettingsError::hidden("REDLOCK_NODES", error.to_string()),
    };
    SettingsError::new("REDLOCK_NODES", node, reason)
}

/// Warns if a fixed restart guard could end while a lease that the restarted node has forgotten is
/// still valid.
fn warn_of_short_restart_guard(restart_guard: RestartGuard, ttl: Duration) {
    if let RestartGuard::For(restart_guard) = restart_guard
        && restart_guard <= ttl
    {
        tracing::warn!(
            "REDLOCK_RESTART_GUARD is {} s, but leases last {} s (STOCK_LOCK_TTL), so two \
             instances could hold the same lease after lock nodes restart; set \
             REDLOCK_RESTART_GUARD=max-ttl",
            restart_guard.as_secs(),
            ttl.as_secs()
        );
    }
}
