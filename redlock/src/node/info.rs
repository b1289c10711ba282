use std::time::Duration;

use crate::protocol::restart::StartReport;

/// The largest clock difference that is not reported as a problem. The restart guard is extended by
/// twice the difference.
const CLOCK_DIFFERENCE_WARNING_MS: u64 = 1_000;

/// The percentage of `maxmemory` at which a server's memory use is reported as a problem.
const MEMORY_WARNING_PERCENT: u64 = 80;

/// The warning for a node whose URL ends in `#insecure`.
pub(crate) const UNVERIFIED_CERTIFICATE_WARNING: &str = "the node's certificate is not checked (#insecure), so any \
    server on the network path can impersonate the node";

/// The warning for a whole cluster without a restart guard.
pub(crate) const UNGUARDED_CLUSTER_WARNING: &str = "the restart guard is off, so the shards are \
    not checked, and a restart, a flush, an eviction or a failover can give a lock two holders";

/// What a server reports about itself. A field is `None` if the server does not report it, which
/// happens with some Redis-compatible services.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeInfo {
    /// An id that changes every time the server starts.
    pub run_id: Option<String>,
    /// The server's version.
    pub version: Option<String>,
    /// The server's role in replication.
    pub role: Role,
    /// Whether the server is part of a Redis Cluster.
    pub cluster: bool,
    /// Whole seconds since the server started, by its wall clock. This can be negative if that
    /// clock was set back.
    pub uptime_seconds: Option<i64>,
    /// Whether the append-only file (AOF) is on. Without it a server may forget locks when it
    /// stops.
    pub append_only: bool,
    /// The `maxmemory-policy`. Any policy other than `noeviction` can drop locks.
    pub eviction: Option<String>,
    /// How many bytes of memory the server uses.
    pub used_memory: Option<u64>,
    /// The `maxmemory` in bytes, if one is set. A full server grants no new locks.
    pub max_memory: Option<u64>,
    /// How many milliseconds the server's wall clock is ahead of the client's, or a negative
    /// number if it is behind.
    pub clock_ahead_ms: Option<i64>,
    /// The longest `max_ttl` that any client has reported to the server, or zero if none has. This
    /// is `None` if the user may not access the key `redlock:max_ttl`.
    pub max_ttl: Option<Duration>,
    /// The server's time of day, in microseconds since 1970.
    pub(crate) unix_micros: Option<u64>,
    /// The facts of the marker that the server's `INFO` lacks.
    pub(crate) missing_facts: Vec<Fact>,
    /// Whether the server did not respond to `INFO`, so that only `max_ttl` comes from it.
    pub(crate) is_withheld: bool,
}

/// A line of `INFO` without which the marker misses some losses of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fact {
    pub(crate) name: &'static str,
    /// The event that changes the line.
    reveals: &'static str,
}

impl Fact {
    /// The marker also has the `run_id`, but the uptime stands in for that one.
    #[cfg(feature = "redis")]
    pub(crate) const ALL: [Self; 2] = [
        Self {
            name: "master_replid2",
            reveals: "a failover",
        },
        Self {
            name: "evicted_keys",
            reveals: "an eviction",
        },
    ];
}

/// A server's role in replication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    /// The server accepts writes.
    #[default]
    Primary,
    /// The server replicates another server.
    Replica,
}

impl NodeInfo {
    /// Returns the report of a server that does not respond to `INFO`.
    #[cfg(any(test, feature = "redis"))]
    pub(crate) fn withheld() -> Self {
        Self {
            is_withheld: true,
            ..Self::default()
        }
    }

    /// Returns what the server reports about when it started.
    pub(crate) fn start_report(&self) -> StartReport {
        let clock_difference =
            Duration::from_millis(self.clock_ahead_ms.unwrap_or_default().unsigned_abs());
        StartReport {
            run_id: self.run_id.clone(),
            uptime: self.uptime_seconds,
            clock_difference,
        }
    }

    /// Returns what an operator should change. `max_ttl` is the client's own. A node that
    /// `has_marker` gets the marker's warning if it has no uptime.
    pub(crate) fn problems(&self, max_ttl: Duration, has_marker: bool) -> Vec<String> {
        let mut problems = Vec::new();
        if has_marker {
            problems.extend(self.missing_facts.iter().map(|Fact { name, reveals }| {
                format!("INFO has no {name}, so {reveals} can give a lock two holders")
            }));
        } else if self.uptime_seconds.is_none() {
            let reason = if self.is_withheld {
                "is not permitted"
            } else {
                "has no uptime"
            };
            problems.push(format!(
                "INFO {reason}, so restarts of the node cannot be detected"
            ));
        }
        problems.extend(self.eviction_problem());
        problems.extend(self.memory_problem());
        if let Some(ahead) = self
            .clock_ahead_ms
            .filter(|ahead| ahead.unsigned_abs() > CLOCK_DIFFERENCE_WARNING_MS)
        {
            let seconds = ahead / 1_000;
            problems.push(format!(
                "the node's clock differs from this client's by {seconds:+} s, so the node waits \
                 longer to vote after a restart"
            ));
        }
        match self.max_ttl {
            // Do not warn on a server that may be part of a cluster, because only one shard can
            // read the key `redlock:max_ttl`.
            None if self.cluster || self.is_withheld => {}
            None => problems.push(
                "the key redlock:max_ttl is not permitted, so this client cannot learn whether \
                 other clients use longer leases"
                    .to_owned(),
            ),
            Some(other) if !other.is_zero() && other != max_ttl => problems.push(format!(
                "another client has a max_ttl of {other:?}, but this client has {max_ttl:?}; use \
                 the same value in every client"
            )),
            Some(_) => {}
        }
        problems
    }

    /// Returns what to change if the server evicts keys when it is full.
    pub(crate) fn eviction_problem(&self) -> Option<String> {
        eviction_problem(self.eviction.as_deref()?)
    }

    /// Returns a warning if the server is nearly full. The percentage is rounded down to a multiple
    /// of ten, because each distinct text is logged once.
    fn memory_problem(&self) -> Option<String> {
        let limit = self.max_memory?;
        let percent = self.used_memory?.saturating_mul(100).checked_div(limit)?;
        (percent >= MEMORY_WARNING_PERCENT).then(|| {
            format!(
                "the node uses {} % or more of its maxmemory of {limit} bytes, and cannot grant \
                 locks once it is full; raise maxmemory, or set a short remember_tokens if the \
                 node keeps long counters",
                percent.min(100) / 10 * 10
            )
        })
    }
}

/// Returns what to change if `policy`, a `maxmemory-policy`, evicts keys.
pub(super) fn eviction_problem(policy: &str) -> Option<String> {
    (policy != "noeviction")
        .then(|| format!("maxmemory-policy {policy} can drop locks; use noeviction"))
}
