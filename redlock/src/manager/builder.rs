//! The builder, with the default settings and their validation.

use std::sync::Arc;
use std::time::Duration;

use crate::clock::Clock;
use crate::error::ConfigError;
use crate::manager::Redlock;
use crate::manager::into_nodes::IntoNodes;
use crate::node::{Node, Peers};
use crate::protocol::limits::{DEFAULT_TTL, Limits};
use crate::protocol::lock_value::{default_owner, format_owner_if_invalid};
use crate::protocol::resource::{MAX_NAME_BYTES, reserved_key_error};
use crate::protocol::restart::RestartGuard;
use crate::protocol::truncation::truncate_for_message;
use crate::rng::Rng;
use crate::round::nodes::Nodes;
use crate::shared::Shared;

/// The default `wait` is at least `MIN_DEFAULT_WAIT`, and outlasts the restart guard by at least
/// `WAIT_AFTER_RESTART_GUARD`.
const MIN_DEFAULT_WAIT: Duration = Duration::from_secs(15);
const WAIT_AFTER_RESTART_GUARD: Duration = Duration::from_secs(5);

/// Longer durations are capped at a century, because they would overflow when Redis or this process
/// adds them to a clock.
const MAX_DURATION_SETTING: Duration = Duration::from_hours(36500 * 24);

/// Configures a [`Redlock`]. You do not need a runtime to build one, and it does not connect to the
/// nodes until you first use it.
///
/// ```
/// use std::time::Duration;
/// use redlock::{ConfigError, Redlock, SimNode};
///
/// let redlock = Redlock::builder()
///     .node(SimNode::new("one"))
///     .ttl(Duration::from_secs(10))
///     .wait(Duration::from_secs(15))
///     .build()?;
///
/// let rejected = Redlock::builder().node(SimNode::new("one")).ttl(Duration::ZERO).build();
/// assert!(matches!(rejected, Err(ConfigError::InvalidTtl { .. })));
/// # Ok::<(), ConfigError>(())
/// ```
#[derive(Debug)]
#[must_use = "a builder does nothing until `build`"]
pub struct Builder {
    nodes: Vec<Result<Arc<dyn Node>, ConfigError>>,
    limits: Limits,
    /// `None` selects the default, which depends on the length of the restart guard.
    wait: Option<Option<Duration>>,
    max_hold: Option<Duration>,
    key_prefix: String,
    owner: Option<String>,
    restart_guard: RestartGuard,
    ignores_lost_keys: bool,
    is_observer: bool,
    seed: Option<u64>,
    /// How many milliseconds ahead the wall clock runs in a simulation.
    clock_error: i64,
}

impl Redlock {
    /// Returns a builder with the default settings.
    pub fn builder() -> Builder {
        Builder {
            nodes: Vec::new(),
            limits: Limits {
                ttl: DEFAULT_TTL,
                max_ttl: DEFAULT_TTL,
                node_timeout: Duration::from_millis(50),
                longest_node_timeout: Duration::from_secs(1),
                drift_factor: 0.01,
                remember: None,
            },
            wait: None,
            max_hold: None,
            key_prefix: String::new(),
            owner: None,
            restart_guard: RestartGuard::MaxTtl,
            ignores_lost_keys: false,
            is_observer: false,
            seed: None,
            clock_error: 0,
        }
    }
}

impl Builder {
    /// Adds Redis nodes by URL, one node per URL. A single string may contain several URLs
    /// separated by commas. The list can also consist of `RedisNode`s or `SimNode`s.
    ///
    /// | node | URL | feature |
    /// |---|---|---|
    /// | a single server | `redis://[[user]:password@]host[:port][/db]` or `unix:///path` | |
    /// | a whole cluster | `redis+cluster://[[user]:password@]host[:port][,host[:port]…]` | `cluster` |
    /// | a primary managed by Sentinel | `redis+sentinel://[[user]:password@]host[:port][,host[:port]…]/service[/db][?sentinel_username=…&sentinel_password=…]` | `sentinel` |
    /// | any of these over TLS | `rediss` in place of `redis` | `tls` |
    ///
    /// In a user name or password, write `/` as `%2F`, `?` as `%3F`, `#` as `%23`, `@` as `%40` and
    /// `%` as `%25`. In a query parameter, also write `&` as `%26`. User names and passwords never
    /// appear in messages.
    pub fn nodes<I>(mut self, nodes: I) -> Self
    where
        I: IntoIterator,
        I::Item: IntoNodes,
    {
        self.nodes
            .extend(nodes.into_iter().flat_map(IntoNodes::into_nodes));
        self
    }

    /// Adds one node of any kind.
    pub fn node(mut self, node: impl Node) -> Self {
        self.nodes.push(Ok(Arc::new(node)));
        self
    }

    /// Sets the lease time for requests that do not set their own. The default is 10 s.
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.limits.ttl = ttl;
        self
    }

    /// Sets the longest lease that any client of these nodes may take. The default is 10 s.
    ///
    /// No ttl may exceed this value, and a node that has restarted or lost keys is kept from voting
    /// for this long. Use the same value in all your clients, because a client can only learn
    /// of another's longer value while the nodes remember it. Otherwise a restart can give a
    /// lock two holders.
    pub fn max_ttl(mut self, max_ttl: Duration) -> Self {
        self.limits.max_ttl = max_ttl;
        self
    }

    /// Sets how long [`lock`](Redlock::lock) waits unless the request says otherwise. Pass `None`
    /// to wait forever. The default is 5 s longer than the [restart guard](RestartGuard), and at
    /// least 15 s.
    pub fn wait(mut self, wait: impl Into<Option<Duration>>) -> Self {
        self.wait = Some(wait.into());
        self
    }

    /// Sets the [`max_hold`](crate::LockRequest::max_hold) for requests that do not set their own.
    /// A request can lift the limit by passing `Duration::MAX`. By default there is no limit.
    pub fn max_hold(mut self, max_hold: Duration) -> Self {
        self.max_hold = Some(max_hold);
        self
    }

    /// Sets how long a round waits for slow nodes. A round ends sooner once a quorum has decided
    /// the outcome. It may wait up to two seconds longer while connections are being established,
    /// on first use or after a disconnect.
    ///
    /// By default, the timeout adapts to each node: it is three times the node's latest response
    /// time, but at least 50 ms and at most 1 s. A timeout that you set here stays fixed.
    pub fn node_timeout(mut self, timeout: Duration) -> Self {
        self.limits.node_timeout = timeout.min(MAX_DURATION_SETTING);
        self.limits.longest_node_timeout = self.limits.node_timeout;
        self
    }

    /// Sets how much clock drift to allow for during a lease, as a fraction of its ttl. A fixed
    /// 2 ms is added on top. The default is 0.01. If clocks drift further, a lock can briefly have
    /// two holders.
    pub fn drift_factor(mut self, factor: f64) -> Self {
        self.limits.drift_factor = factor;
        self
    }

    /// Sets how long the nodes keep a name's token counter after its last use. This must be at
    /// least as long as any client's `max_ttl`.
    ///
    /// Each name takes up memory on every node for this long. If its counter has expired or been
    /// lost, tokens still increase as long as the clients' clocks differ by less than the time
    /// since the last lease.
    ///
    /// By default, a counter lives for about a minute, after which the node's
    /// [floor](crate::safety) stands in for it. Where that is not possible, such as on a cluster,
    /// the counter lives for 24 hours. [`Redlock::preflight`] tells you which nodes this applies
    /// to.
    pub fn remember_tokens(mut self, time: Duration) -> Self {
        self.limits.remember = Some(time.min(MAX_DURATION_SETTING));
        self
    }

    /// Sets the prefix that turns a resource name into its key. Redlock clients in other languages
    /// use `""` (the default) or `"redlock:"`.
    pub fn key_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.key_prefix = prefix.into();
        self
    }

    /// Sets the readable label at the start of every lock value, which
    /// [`inspect`](Redlock::inspect) shows as the holder. A request can set [its
    /// own](crate::LockRequest::owner). The default is `host:pid`.
    pub fn owner(mut self, owner: impl Into<String>) -> Self {
        self.owner = Some(owner.into());
        self
    }

    /// Sets how long a node is kept from voting after it has restarted or lost keys, so that it
    /// cannot grant a lock whose holder it has forgotten. The default is [`RestartGuard::MaxTtl`].
    /// With a shorter restart guard, or none, a restart, a flush or a failover can give a lock two
    /// holders.
    ///
    /// While this leaves too few nodes for a quorum, `lock` waits, and `try_lock` returns an error
    /// that says how much time is left.
    pub fn restart_guard(mut self, guard: RestartGuard) -> Self {
        self.restart_guard = guard;
        self
    }

    /// Sets whether a node keeps voting although it may have lost keys. By default, a flush, an
    /// eviction or a failover starts the [restart guard](Self::restart_guard), so a node that keeps
    /// evicting never votes.
    ///
    /// If you pass `true`, each of these can give a lock two holders, so check fencing tokens.
    /// Restarts that `INFO` shows and failovers behind Sentinels still start the restart guard.
    pub fn ignore_lost_keys(mut self, ignore: bool) -> Self {
        self.ignores_lost_keys = ignore;
        self
    }

    /// Makes the manager an observer, for tools and monitors that only look at locks. An observer
    /// does not report its [`max_ttl`](Self::max_ttl) to the nodes, so it cannot lengthen the
    /// restart guard for other clients. In return, it cannot take locks: every ttl is rejected as
    /// too long.
    pub fn observer(mut self) -> Self {
        self.is_observer = true;
        self
    }

    /// Derives all random choices and the time of day from `seed`, so that you can replay a
    /// simulation on a paused clock. Never use this with real nodes, because managers with the same
    /// seed generate the same lock values, and can release each other's locks.
    #[cfg(feature = "sim")]
    pub fn simulation(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Sets how many milliseconds this manager's clock is ahead of the nodes' clocks in a
    /// [simulation](Self::simulation).
    #[cfg(feature = "sim")]
    #[doc(hidden)]
    pub fn wrong_clock(mut self, millis_ahead: i64) -> Self {
        self.clock_error = millis_ahead;
        self
    }

    /// Checks the settings and builds the manager. This does no I/O and does not need a runtime.
    ///
    /// # Errors
    ///
    /// Returns a [`ConfigError`] for the first invalid setting it finds, including the offending
    /// value.
    pub fn build(self) -> Result<Redlock, ConfigError> {
        let limits = self.limits;
        let guard = self.restart_guard;
        let count = self.nodes.len();
        let nodes = self.nodes.into_iter().enumerate();
        let nodes = nodes.map(|(index, node)| node.map_err(|error| error.at_index(index, count)));
        let nodes: Box<[Arc<dyn Node>]> = nodes.collect::<Result<_, _>>()?;
        check_nodes(&nodes, guard)?;
        limits.validate()?;
        if self.max_hold == Some(Duration::ZERO) {
            return Err(ConfigError::InvalidMaxHold);
        }
        check_prefix(&self.key_prefix)?;
        let owner = self.owner.unwrap_or_else(default_owner);
        if let Some(owner) = format_owner_if_invalid(&owner) {
            return Err(ConfigError::InvalidOwner { owner });
        }
        let guard_period = limits
            .restart_guard_period(guard, Duration::ZERO)
            .unwrap_or_default();
        let wait = self.wait.unwrap_or_else(|| {
            Some(MIN_DEFAULT_WAIT.max(guard_period.saturating_add(WAIT_AFTER_RESTART_GUARD)))
        });
        let is_simulated = nodes.iter().any(|node| node.is_simulated());
        let (clock, rng) = match self.seed {
            Some(seed) => (
                Clock::tokio_with_fixed_epoch().skewed_by_millis(self.clock_error),
                Rng::seeded(seed),
            ),
            None if is_simulated => (Clock::tokio(), Rng::System),
            None => (Clock::System, Rng::System),
        };
        let peers = Peers::new(limits, guard, clock)
            .with_observer(self.is_observer)
            .ignoring_lost_keys(self.ignores_lost_keys)
            .with_node_count(nodes.len());
        nodes.iter().for_each(|node| node.join(&peers));
        let mut nodes = Nodes::new(nodes, limits, clock, rng);
        // Limit leases to the `max_ttl` that this client reports to the nodes. A restarted node is
        // kept from voting only for about the reported time, so a longer lease would be unsafe. An
        // observer reports zero, and so can take no locks.
        nodes.limits.max_ttl = peers.max_ttl();
        crate::metrics::describe();
        let shared = Shared::new(nodes, peers, self.key_prefix, owner, wait);
        Ok(Redlock {
            shared: Arc::new(shared),
            max_hold: self.max_hold,
        })
    }
}

impl Limits {
    fn validate(&self) -> Result<(), ConfigError> {
        let &Self {
            ttl,
            max_ttl,
            node_timeout: timeout,
            drift_factor: factor,
            ..
        } = self;
        let allowed = self.long_counter_ttl();
        if !(0.0..=0.5).contains(&factor) {
            return Err(ConfigError::InvalidDriftFactor { factor });
        }
        if timeout.is_zero() {
            return Err(ConfigError::InvalidNodeTimeout { timeout });
        }
        if max_ttl < ttl {
            return Err(ConfigError::MaxTtlBelowTtl { max_ttl, ttl });
        }
        if max_ttl > allowed {
            return Err(ConfigError::MaxTtlTooLong { max_ttl, allowed });
        }
        self.check_ttl(ttl)
            .map_err(|problem| ConfigError::InvalidTtl { ttl, problem })
    }
}

fn check_nodes(nodes: &[Arc<dyn Node>], guard: RestartGuard) -> Result<(), ConfigError> {
    if nodes.is_empty() {
        return Err(ConfigError::NoNodes);
    }
    for (index, node) in nodes.iter().enumerate() {
        if let Some(first) = nodes[..index]
            .iter()
            .find(|first| first.unmasked_name() == node.unmasked_name())
        {
            let (first, second) = (first.name().to_owned(), node.name().to_owned());
            return Err(ConfigError::DuplicateNode { first, second });
        }
        if guard != RestartGuard::Off && node.status().hides_restarts {
            return Err(ConfigError::HiddenRestarts {
                node: node.name().to_owned(),
            });
        }
    }
    Ok(())
}

fn check_prefix(prefix: &str) -> Result<(), ConfigError> {
    let reject = |reason: String| {
        Err(ConfigError::InvalidKeyPrefix {
            prefix: truncate_for_message(prefix),
            reason,
        })
    };
    if prefix.len() > MAX_NAME_BYTES {
        return reject(format!(
            "{} bytes long, at most {MAX_NAME_BYTES} are allowed",
            prefix.len()
        ));
    }
    reserved_key_error(prefix).map_or(Ok(()), reject)
}
