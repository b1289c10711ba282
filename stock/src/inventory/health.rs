//! Checks whether the database, the lock nodes and the Redis of resident records work.
//!
//! The check acquires a real lock, because a node can respond and still reject every lock. A
//! failure of the lock nodes leaves the instance ready, since it affects all instances equally and
//! they keep selling. `/readyz` needs no token, so its response never includes addresses or
//! servers' error messages.

use std::fmt::Display;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use tokio::time::timeout;

use super::Inventory;
use super::error::{Error, ErrorKind};
use crate::domain::code::Code;
use crate::error_chain::chain;
use crate::instance::Instance;
use crate::repository::RepositoryError;
use crate::settings::RepositoryKind;
use crate::store::error::SQLITE_ACCESS_ADVICE;
use crate::store::grants::GRANTS_FOR_BACKGROUND_TASKS;
use crate::store::{DatabaseUrl, StoreError};

/// The timeout for checking the database and the lock nodes. Orchestrators allow one second for a
/// health check.
const CHECK_TIMEOUT: Duration = Duration::from_millis(800);

/// How long a result is reused.
const REPORT_CACHE_TTL: Duration = Duration::from_millis(250);

/// The key that is briefly locked to check that the lock nodes grant locks.
const TRIAL_LOCK_KEY: &str = "lock:product_stock:readiness";

/// The latest report, and when it was made.
#[derive(Debug, Default)]
pub(super) struct HealthCache(Mutex<Option<(Instant, ReadinessReport)>>);

/// The state of an inventory that can serve requests.
#[derive(Debug)]
pub(crate) struct Readiness {
    /// How many lock nodes vote, and how many are needed.
    pub(crate) votes: Option<(usize, usize)>,
    pub(crate) problems: Vec<String>,
}

/// The results of checking the instance's dependencies.
#[derive(Debug, Clone)]
struct ReadinessReport {
    votes: Option<(usize, usize)>,
    /// Whether a newer version has migrated the database.
    is_schema_newer: bool,
    faults: Vec<Fault>,
}

/// A problem with one of the instance's dependencies.
#[derive(Debug, Clone)]
struct Fault {
    /// Names the dependency and its state. Safe to include in the response.
    summary: String,
    /// The full cause, for the log.
    cause: String,
    retry_after: Duration,
    effect: FaultImpact,
}

/// What a fault means for clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FaultImpact {
    /// Requests should go to other instances.
    Fatal,
    NoWrites,
    /// Changes still succeed, but under row locks alone.
    NoLeases,
    /// Orders work, but forwarding or the change feed may not.
    Limited,
}

impl Inventory {
    /// Checks the database, and any lock nodes, within a second. Use it for your readiness probe.
    ///
    /// Returns the problems despite which the inventory works, such as lock nodes without a quorum,
    /// or a database that serves only reads. They name no addresses.
    ///
    /// # Errors
    ///
    /// Fails with `not_ready` if the inventory cannot serve requests.
    ///
    /// # Examples
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// let problems = inventory.health().await?;
    /// assert!(problems.is_empty());
    /// # Ok(())
    /// # }
    /// ```
    pub async fn health(&self) -> Result<Vec<String>, Error> {
        Ok(self.readiness().await?.problems)
    }

    /// Like [`health`](Self::health), and also returns the votes of the lock nodes.
    pub(crate) async fn readiness(&self) -> Result<Readiness, Error> {
        if self.instance.is_closed() {
            return Err(ErrorKind::Closed.into());
        }
        let report = self.recent_report().await;
        let faults = report.faults.iter();
        let mut problems: Vec<_> = faults.clone().map(Fault::problem).collect();
        if faults
            .clone()
            .any(|fault| fault.effect == FaultImpact::Fatal)
        {
            let retry_after = faults.map(|fault| fault.retry_after).max();
            return Err(Error::from(ErrorKind::NotReady {
                problems: problems.join("; "),
                retry_after: retry_after.unwrap_or_default(),
            }));
        }
        if report.is_schema_newer {
            let problem = "a newer version has migrated the database; upgrade this instance";
            problems.push(problem.to_owned());
        }
        let votes = report.votes;
        Ok(Readiness { votes, problems })
    }

    /// Checks the dependencies, unless that was just done. Concurrent calls share one check.
    async fn recent_report(&self) -> ReadinessReport {
        let mut last = self.shared.health.0.lock().await;
        if let Some((at, report)) = &*last
            && at.elapsed() < REPORT_CACHE_TTL
        {
            return report.clone();
        }
        let previous_fault_count = last.as_ref().map_or(0, |(_, report)| report.faults.len());
        let report = check_all_dependencies(&self.instance).await;
        if report.faults.len() > previous_fault_count {
            for Fault { cause, effect, .. } in &report.faults {
                tracing::warn!(
                    cause,
                    is_ready = *effect != FaultImpact::Fatal,
                    "a readiness check failed"
                );
            }
        }
        *last = Some((Instant::now(), report.clone()));
        report
    }
}

/// Checks all dependencies concurrently.
async fn check_all_dependencies(instance: &Instance) -> ReadinessReport {
    let mut is_schema_newer = false;
    let mut missing_grants = Vec::new();
    let schema = async {
        let schema = instance.store().check_migrations_and_detect_newer().await;
        // Check the grants even if the schema check has failed, because a missing grant may be the
        // cause.
        let grants = instance.store().missing_grants_for_orders().await;
        // If the query for the database privileges fails, assume that none is missing. A server
        // that has reached its limit of prepared statements rejects that query, but can still
        // process orders.
        missing_grants = grants.unwrap_or_default();
        is_schema_newer = schema?;
        Ok(())
    };
    let database = check_dependency("database", instance.store().url(), schema);
    let (database, writes, background, levels, locks) = tokio::join!(
        database,
        check_database_writable(instance),
        check_background_sql_grants(instance),
        check_resident_redis(instance),
        check_lock_nodes_if_used(instance)
    );
    let database = Fault::from_missing_grants(&missing_grants, FaultImpact::Fatal)
        .or(database)
        .or(writes);
    let (votes, missing) = locks.map_or((None, None), |(votes, fault)| (Some(votes), fault));
    let faults = [database, background, levels, missing]
        .into_iter()
        .flatten()
        .collect();
    ReadinessReport {
        votes,
        is_schema_newer,
        faults,
    }
}

/// Returns a fault if the database rejects writes, is full, or cannot complete commits. Reads may
/// still work in those cases.
async fn check_database_writable(instance: &Instance) -> Option<Fault> {
    let store = instance.store();
    let is_file = matches!(store.url(), DatabaseUrl::Sqlite(_));
    match timeout(CHECK_TIMEOUT, store.check_writable()).await {
        Ok(Err(error)) => {
            let is_read_only_file = is_file && matches!(error, StoreError::ReadOnly(_));
            let mut fault = Fault::from_error("database", store.url(), &error.into());
            if is_read_only_file {
                fault.summary +=
                    &format!(" ({SQLITE_ACCESS_ADVICE}; if it already can, restart the instance)");
            }
            return Some(fault);
        }
        Ok(Ok(())) if store.is_disk_full() => {
            return Some(Fault {
                summary: format!("database: {}", Code::StoreFull.name()),
                cause: format!("{}: the latest write failed for lack of space", store.url()),
                retry_after: Duration::from_secs(1),
                effect: FaultImpact::NoWrites,
            });
        }
        Ok(Ok(())) if !store.commits_hang() => return None,
        // A read-only file fails at once, so the trial is only waiting for another writer.
        Err(_) if is_file => return None,
        Ok(Ok(())) | Err(_) => {}
    }
    Some(Fault {
        summary: "database: commits do not finish".to_owned(),
        cause: format!(
            "{}: commits do not finish in time; the server's disk may be full, the server may have lost its replica or \
             most of its cluster, or a backup may have locked the tables",
            store.url()
        ),
        retry_after: Duration::from_secs(1),
        effect: FaultImpact::NoWrites,
    })
}

/// Checks the grants that background work needs but orders do not. Errors are ignored, because the
/// schema check reports them.
async fn check_background_sql_grants(instance: &Instance) -> Option<Fault> {
    let missing = timeout(
        CHECK_TIMEOUT,
        instance.store().missing_grants(GRANTS_FOR_BACKGROUND_TASKS),
    );
    Fault::from_missing_grants(&missing.await.ok()?.ok()?, FaultImpact::Limited)
}

/// Checks the Redis for resident records, if this instance uses one.
async fn check_resident_redis(instance: &Instance) -> Option<Fault> {
    let resident = instance.resident()?;
    let mut is_full = false;
    let response = async {
        resident.ping().await?;
        is_full = resident.is_redis_out_of_memory().await;
        Ok(())
    };
    let ping_fault = check_dependency("levels", &"their Redis", response).await;
    // If Redis is out of memory, report only that writes fail, and not that this instance is
    // unusable. Reads still work. All instances share this Redis, so sending clients to another
    // instance would not help.
    let full = is_full.then(|| Fault {
        summary: "levels: Redis is full".to_owned(),
        cause: "the Redis of resident records has reached maxmemory and is rejecting orders"
            .to_owned(),
        retry_after: Duration::from_secs(1),
        effect: FaultImpact::NoWrites,
    });
    ping_fault.or(full)
}

/// Waits for `response`, and returns a fault if it fails or times out.
async fn check_dependency(
    part: &str,
    address: &(dyn Display + Sync),
    response: impl Future<Output = Result<(), RepositoryError>>,
) -> Option<Fault> {
    match timeout(CHECK_TIMEOUT, response).await {
        Ok(response) => Some(Fault::from_error(part, address, &response.err()?)),
        Err(_) => Some(Fault {
            summary: format!("{part}: no response"),
            cause: format!("{address}: no response"),
            retry_after: Duration::from_secs(1),
            effect: FaultImpact::Fatal,
        }),
    }
}

/// Returns the number of voting lock nodes and the quorum, plus a fault if too few vote. Returns
/// `None` if this instance needs no locks.
async fn check_lock_nodes_if_used(instance: &Instance) -> Option<((usize, usize), Option<Fault>)> {
    if instance.kind() == RepositoryKind::RowLock {
        return None;
    }
    let redlock = instance.redlock()?;
    let quorum = redlock.votes().quorum();
    let Some(votes) = redlock.try_votes(TRIAL_LOCK_KEY, CHECK_TIMEOUT).await else {
        let summary = "too few lock nodes voted in time".to_owned();
        return Some(((0, quorum), Some(Fault::no_quorum(summary, None))));
    };
    let voting = votes.voting();
    if votes.has_quorum() {
        return Some(((voting, quorum), None));
    }
    let mut summary = format!(
        "{voting} of {} lock nodes vote, the quorum is {quorum}; not responding: {}",
        votes.nodes(),
        votes.silent()
    );
    if votes.rejecting() > 0 {
        summary += &format!("; rejecting locks: {}", votes.rejecting());
    }
    let wait = votes.quorum_in();
    if let Some(wait) = wait {
        summary += &format!("; enough will vote in {:.0} s", wait.as_secs_f64().ceil());
    }
    Some(((voting, quorum), Some(Fault::no_quorum(summary, wait))))
}

impl Fault {
    /// Describes the fault and what it means for clients.
    fn problem(&self) -> String {
        let summary = &self.summary;
        match self.effect {
            FaultImpact::Fatal | FaultImpact::Limited => summary.clone(),
            FaultImpact::NoWrites => format!("writes are failing: {summary}"),
            FaultImpact::NoLeases => format!("changes run without leases: {summary}"),
        }
    }

    fn from_error(part: &str, address: &dyn Display, error: &RepositoryError) -> Self {
        let code = error.code();
        let leaves_reads_working = [Code::StoreReadOnly, Code::StoreFull].contains(&code);
        Self {
            summary: format!("{part}: {}", code.name()),
            cause: format!("{address}: {}", chain(error)),
            retry_after: Duration::from_secs(1),
            effect: if leaves_reads_working {
                FaultImpact::NoWrites
            } else {
                FaultImpact::Fatal
            },
        }
    }

    /// `None` if no grant is missing.
    fn from_missing_grants(missing: &[String], effect: FaultImpact) -> Option<Self> {
        let summary = format!("the database user lacks {}", missing.join(" and "));
        (!missing.is_empty()).then(|| Self {
            cause: summary.clone(),
            summary,
            retry_after: Duration::from_secs(1),
            effect,
        })
    }

    fn no_quorum(summary: String, wait: Option<Duration>) -> Self {
        Self {
            cause: summary.clone(),
            summary,
            retry_after: wait.unwrap_or(Duration::from_secs(1)),
            effect: FaultImpact::NoLeases,
        }
    }
}
