//! Liveness, readiness, and metrics.

use std::fmt::Display;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use metrics::gauge;
use redlock::{Cause, LockError, NodeState};
use serde::Serialize;
use tokio::sync::Mutex;
use tokio::time::timeout;
use utoipa::ToSchema;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::App;
use super::problem::{Code, Problem};
use crate::instance::Instance;
use crate::repository::RepositoryError;
use crate::settings::RepositoryKind;

/// Time limit for the database and the lock nodes. Orchestrators give a health check one second.
const PATIENCE: Duration = Duration::from_millis(800);

/// How long a result is reused.
const FRESH: Duration = Duration::from_millis(250);

/// How long a new instance stays unready while no quorum of lock nodes has voted.
const FIRST_VOTE: Duration = Duration::from_secs(30);

/// Locked for a moment, to check whether the lock nodes grant locks.
const PROBE: &str = "lock:product_stock:readiness";

pub(super) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(is_alive))
        .routes(routes!(is_ready))
        .routes(routes!(figures))
}

/// The last result.
#[derive(Debug)]
pub(super) struct Readiness {
    opened: Instant,
    last: Mutex<Option<(Instant, Found)>>,
}

/// The process runs.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Alive {
    /// Always `ok`.
    #[schema(example = "ok")]
    status: &'static str,
}

/// The instance can serve requests. The path needs no token, so the answer has only parts and states, without
/// addresses.
#[derive(Debug, Serialize, ToSchema)]
pub(super) struct Ready {
    /// `ready`, or `degraded` if there are problems.
    #[schema(example = "ready")]
    status: &'static str,
    /// Always `up`.
    database: &'static str,
    /// The number of lock nodes that are known to vote. Null if the instance needs none.
    #[schema(example = 3)]
    voting: Option<usize>,
    /// The number of lock nodes that are needed. Null if the instance needs none.
    #[schema(example = 2)]
    quorum: Option<usize>,
    /// What does not work.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    problems: Vec<String>,
}

/// The state of the parts.
#[derive(Debug, Clone)]
struct Found {
    /// How many lock nodes vote, and how many are needed.
    votes: Option<(usize, usize)>,
    /// Whether a quorum has voted now or before.
    has_voted: bool,
    /// Whether a newer version has migrated the database.
    is_schema_newer: bool,
    faults: Vec<Fault>,
}

/// A part that does not work.
#[derive(Debug, Clone)]
struct Fault {
    /// The part and its state, for the answer.
    why: String,
    /// The full cause, for the log.
    cause: String,
    retry_after: Duration,
    /// Whether requests should go to other instances. If not, only writes do not work.
    is_fatal: bool,
}

impl Default for Readiness {
    fn default() -> Self {
        Self {
            opened: Instant::now(),
            last: Mutex::default(),
        }
    }
}

impl Readiness {
    /// The present state of the instance. Concurrent requests share one check.
    async fn of(&self, instance: &Instance) -> Found {
        let mut last = self.last.lock().await;
        if let Some((at, found)) = &*last
            && at.elapsed() < FRESH
        {
            return found.clone();
        }
        let (had_voted, had_faults) = last.as_ref().map_or((false, 0), |(_, found)| {
            (found.has_voted, found.faults.len())
        });
        let found = look(instance, had_voted, self.opened.elapsed() < FIRST_VOTE).await;
        if found.faults.len() > had_faults {
            for Fault {
                cause, is_fatal, ..
            } in &found.faults
            {
                tracing::warn!(
                    cause,
                    is_ready = !is_fatal,
                    "a part of the service does not work"
                );
            }
        }
        *last = Some((Instant::now(), found.clone()));
        found
    }
}

/// Liveness
#[utoipa::path(get, path = "/healthz", tag = "service", security(()),
    responses((status = 200, description = "The process runs", body = Alive)))]
async fn is_alive() -> Json<Alive> {
    Json(Alive { status: "ok" })
}

/// Readiness
///
/// Checks the database and, if needed, the lock nodes, for a second at most. Without a quorum of lock nodes the
/// instance can still answer reads. So it stays ready, and reports that writes do not work. It also reports if a newer
/// version has migrated the database.
#[utoipa::path(get, path = "/readyz", tag = "service", security(()),
    responses(
        (status = 200, description = "The service is ready", body = Ready),
        (status = 503, description = "`not_ready`, with the reason", body = super::problem::ProblemBody,
            content_type = "application/problem+json", headers(("retry-after" = u64, description = "Seconds until the next try")),
            example = json!({"type": "about:blank", "title": "Service Unavailable", "status": 503, "code": "not_ready", "detail": "database: no answer"})),
    ))]
async fn is_ready(State(app): State<App>) -> Result<Json<Ready>, Problem> {
    if app.is_leaving() {
        return Err(Problem::unavailable(
            Code::NotReady,
            "the instance is shutting down",
            Duration::from_secs(5),
        ));
    }
    let Found {
        votes,
        is_schema_newer,
        faults,
        ..
    } = app.readiness.of(app.inventory.instance()).await;
    let problem = |Fault { why, is_fatal, .. }: &Fault| {
        if *is_fatal {
            why.clone()
        } else {
            format!("writes do not work: {why}")
        }
    };
    let mut problems: Vec<_> = faults.iter().map(problem).collect();
    if faults.iter().any(|fault| fault.is_fatal) {
        let retry_after = faults
            .iter()
            .map(|fault| fault.retry_after)
            .max()
            .unwrap_or_default();
        return Err(Problem::unavailable(
            Code::NotReady,
            problems.join("; "),
            retry_after,
        ));
    }
    if is_schema_newer {
        problems.push("a newer version has migrated the database: update this instance".to_owned());
    }
    let status = if problems.is_empty() {
        "ready"
    } else {
        "degraded"
    };
    let (voting, quorum) = votes.unzip();
    Ok(Json(Ready {
        status,
        database: "up",
        voting,
        quorum,
        problems,
    }))
}

/// Metrics for Prometheus
#[utoipa::path(get, path = "/metrics", tag = "service",
    responses((status = 200, description = "Prometheus' text format", body = String, content_type = "text/plain")))]
async fn figures(State(app): State<App>) -> Response {
    let tasks = tokio::runtime::Handle::current()
        .metrics()
        .num_alive_tasks();
    for (name, count) in [
        ("stock_tasks", tasks),
        ("stock_requests_under_way", app.tasks.len()),
    ] {
        gauge!(name).set(f64::from(u32::try_from(count).unwrap_or(u32::MAX)));
    }
    (
        [(CONTENT_TYPE, "text/plain; version=0.0.4")],
        crate::metrics::rendered(),
    )
        .into_response()
}

/// Checks all parts at the same time.
async fn look(instance: &Instance, had_voted: bool, is_new: bool) -> Found {
    let mut is_schema_newer = false;
    let schema = async {
        is_schema_newer = instance.store().check_schema().await?;
        Ok(())
    };
    let database = answers("database", instance.store().url(), schema);
    let (database, levels, locks) = tokio::join!(database, levels(instance), locks(instance));
    let (votes, missing) = locks.map_or((None, None), |(votes, fault)| (Some(votes), fault));
    let has_voted = had_voted || missing.is_none();
    let missing = missing.map(|fault| Fault {
        is_fatal: is_new && !has_voted,
        ..fault
    });
    let faults = database.into_iter().chain(levels).chain(missing).collect();
    Found {
        votes,
        has_voted,
        is_schema_newer,
        faults,
    }
}

/// The problem of the Redis of resident records, if it has one.
async fn levels(instance: &Instance) -> Option<Fault> {
    let resident = instance.resident()?;
    let mut is_full = false;
    let answer = async {
        resident.ping().await?;
        is_full = resident.is_full().await;
        Ok(())
    };
    let silent = answers("levels", &"their Redis", answer).await;
    // Reads still work, and other instances have the same Redis.
    let full = is_full.then(|| Fault {
        why: "levels: Redis is full".to_owned(),
        cause: "the Redis of resident records has reached maxmemory, and refuses orders".to_owned(),
        retry_after: Duration::from_secs(1),
        is_fatal: false,
    });
    silent.or(full)
}

/// The problem of a part, if it has one.
async fn answers(
    part: &str,
    place: &(dyn Display + Sync),
    answer: impl Future<Output = Result<(), RepositoryError>>,
) -> Option<Fault> {
    let (state, cause) = match timeout(PATIENCE, answer).await {
        Ok(Ok(())) => return None,
        Ok(Err(error)) => (
            error.code().name(),
            format!("{place}: {:#}", anyhow::Error::from(error)),
        ),
        Err(_) => ("no answer", format!("{place}: no answer")),
    };
    // Reads still work.
    let is_fatal = ![Code::StoreReadOnly, Code::StoreFull]
        .iter()
        .any(|code| code.name() == state);
    Some(Fault {
        why: format!("{part}: {state}"),
        cause,
        retry_after: Duration::from_secs(1),
        is_fatal,
    })
}

/// How many lock nodes vote, how many are needed, and the problem if they are too few. `None` if no lock is needed.
async fn locks(instance: &Instance) -> Option<((usize, usize), Option<Fault>)> {
    if instance.kind() != RepositoryKind::Redlock {
        return None;
    }
    let redlock = &instance.locks().redlock;
    let status = redlock.node_status();
    let (nodes, quorum) = (status.len(), status.len() / 2 + 1);
    let asked = tokio::join!(
        timeout(PATIENCE, redlock.inspect(PROBE)),
        timeout(PATIENCE, redlock.try_lock(PROBE))
    );
    let (inspection, lock) = match asked {
        (Ok(inspection), Ok(lock)) => (inspection, lock),
        // The inspection waits for a node that is still connecting. A lock with a holder shows that a quorum votes.
        (
            _,
            Ok(
                Ok(_)
                | Err(LockError::Contended {
                    holder: Some(_), ..
                }),
            ),
        ) => return Some(((quorum, quorum), None)),
        _ => {
            return Some((
                (0, quorum),
                Some(Fault::of_locks(
                    "too few lock nodes vote in time".to_owned(),
                    None,
                )),
            ));
        }
    };
    // A node can answer and still refuse every lock, for example because its memory is full.
    let refusing = match &lock {
        Err(LockError::Unavailable { nodes, .. }) => {
            nodes.iter().map(|failure| &failure.node).collect()
        }
        _ => Vec::new(),
    };
    let (mut waits, mut silent, mut refused): (Vec<Duration>, _, _) = (Vec::new(), 0, 0);
    for ((_, ineligible), node) in status.iter().zip(&inspection.nodes) {
        match (&node.state, ineligible) {
            (NodeState::Error(_), _) => silent += 1,
            (_, Some(Cause::Quarantined { remaining })) => waits.push(*remaining),
            (_, None) if refusing.contains(&&node.node) => refused += 1,
            (_, None) => waits.push(Duration::ZERO),
            _ => {}
        }
    }
    waits.sort_unstable();
    let voting = waits.iter().filter(|wait| wait.is_zero()).count();
    let wait = waits.get(quorum - 1).copied();
    if wait == Some(Duration::ZERO) {
        return Some(((voting, quorum), None));
    }
    let mut why = format!(
        "{voting} of {nodes} lock nodes vote, the quorum is {quorum}; without an answer: {silent}"
    );
    if refused > 0 {
        why += &format!("; {refused} grant no locks");
    }
    if let Some(wait) = wait {
        why += &format!("; enough will vote in {:.0} s", wait.as_secs_f64().ceil());
    }
    Some(((voting, quorum), Some(Fault::of_locks(why, wait))))
}

impl Fault {
    fn of_locks(why: String, wait: Option<Duration>) -> Self {
        Self {
            cause: why.clone(),
            why,
            retry_after: wait.unwrap_or(Duration::from_secs(1)),
            is_fatal: false,
        }
    }
}
