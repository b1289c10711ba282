//! Connects to the primary that the Sentinels of a `redis+sentinel://` URL name.
//!
//! The node follows <https://redis.io/docs/latest/develop/reference/sentinel-clients/>: it asks for
//! the address, connects, and checks the role. The redis crate has a client for this. But its errors
//! tell neither an unknown service from a dead primary, nor which of the two logins was rejected.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use redis::{ConnectionAddr, ConnectionInfo, FromRedisValue as _};

use super::dial::Dialer;
use super::errors::{self, Missing};
use super::introspect;
use super::session::RedisSession;
use super::url::{self, sentinel::SentinelUrl};
use crate::error::{Cause, NodeError, join_failures};
use crate::node::connection::{Progress, Step};

const LOGIN: &str = "the login of the Sentinels stands at the end of the URL: \
    ?sentinel_username=…&sentinel_password=…";
const NO_SENTINEL: &str = "the server is no Sentinel; for a plain server write redis://";

/// Asks all Sentinels at once, because some may hang, and some may still name the old primary. The
/// first server that turns out to be a primary wins.
pub(super) async fn connect(
    url: &SentinelUrl,
    dialer: &Dialer,
    progress: &Progress,
) -> Result<RedisSession, NodeError> {
    progress.begin(Step::Discovery);
    let mut asking = FuturesUnordered::new();
    for sentinel in &url.sentinels {
        asking.push(async move { (sentinel, find_primary(url, sentinel, dialer).await) });
    }
    let mut opening = FuturesUnordered::new();
    let mut named = Vec::new();
    let mut of_sentinels = Vec::new();
    let mut of_primaries = Vec::new();
    loop {
        tokio::select! {
            Some((sentinel, found)) = asking.next() => match found {
                Ok(primary) if named.contains(primary.addr()) => {}
                Ok(primary) => {
                    named.push(primary.addr().clone());
                    opening.push(async move { (open_primary(&primary, dialer).await, primary) });
                }
                Err(error) => of_sentinels.push(Failure::new("Sentinel", sentinel, error)),
            },
            Some((opened, primary)) = opening.next() => match opened {
                Ok(session) => return Ok(session),
                Err(error) => of_primaries.push(Failure::new("primary", &primary, error)),
            },
            else => break,
        }
    }
    Err(combined(if of_primaries.is_empty() {
        &of_sentinels
    } else {
        &of_primaries
    }))
}

/// Returns the primary that `sentinel` names, with the login of the URL.
async fn find_primary(
    url: &SentinelUrl,
    sentinel: &ConnectionInfo,
    dialer: &Dialer,
) -> Result<ConnectionInfo, NodeError> {
    let opening = RedisSession::open(dialer, sentinel, &Progress::new()).await;
    let session = opening.map_err(with_advice)?;
    let mut command = redis::cmd("SENTINEL");
    command.arg("GET-MASTER-ADDR-BY-NAME").arg(&url.service);
    let asking = session.query(command);
    let response = asking.await.map_err(with_advice)?;
    let found = Option::<(String, u16)>::from_redis_value(response)
        .map_err(|error| NodeError::new(Cause::Protocol, error.to_string()))?;
    let Some((host, port)) = found else {
        let asking = session.query(redis::cmd("INFO"));
        let services = asking.await.ok().map(|it| introspect::services(&it));
        return Err(unknown_service(&url.service, &services.unwrap_or_default()));
    };
    let address = match sentinel.addr() {
        &ConnectionAddr::TcpTls { insecure, .. } => ConnectionAddr::TcpTls {
            host,
            port,
            insecure,
            tls_params: None,
        },
        _ => ConnectionAddr::Tcp(host, port),
    };
    let primary = sentinel.clone().set_addr(address);
    Ok(primary.set_redis_settings(url.primary.clone()))
}

async fn open_primary(info: &ConnectionInfo, dialer: &Dialer) -> Result<RedisSession, NodeError> {
    let session = RedisSession::open(dialer, info, &Progress::new()).await?;
    for question in introspect::role_questions() {
        let asking = session.query(question);
        match asking.await {
            Ok(response) if introspect::is_replica(&response) => {
                return Err(NodeError::new(Cause::Replica, "it is a replica now"));
            }
            Ok(_) => break,
            Err(error) if error.is_lasting() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(session)
}

/// Adds to the error of a Sentinel which part of the URL to change.
fn with_advice(error: NodeError) -> NodeError {
    match errors::missing(&error) {
        Some(Missing::Command) => error.with_advice(NO_SENTINEL),
        None if *error.cause() == Cause::Auth => error.with_advice(LOGIN),
        _ => error,
    }
}

fn unknown_service(service: &str, known: &[String]) -> NodeError {
    let error = NodeError::new(
        Cause::Protocol,
        format!("the service `{service}` is unknown"),
    );
    let advice = if known.is_empty() {
        "write the name from `sentinel monitor` behind the hosts".to_owned()
    } else {
        format!("expected `{}` behind the hosts", known.join("` or `"))
    };
    error.with_advice(&advice).into_lasting()
}

/// The error of one Sentinel or primary.
struct Failure {
    line: String,
    error: NodeError,
}

impl Failure {
    fn new(role: &str, server: &ConnectionInfo, error: NodeError) -> Self {
        let line = format!("{role} {}: {}", url::name(server.addr()), error.detail());
        Self { line, error }
    }
}

/// Returns one error for `failures`. It is lasting only if all of them are.
fn combined(failures: &[Failure]) -> NodeError {
    let detail = join_failures(failures.iter().map(|it| &it.line));
    let errors = failures.iter().map(|it| &it.error);
    let mildest = errors.min_by_key(|error| error.is_lasting());
    let mildest = mildest.expect("a URL has at least one Sentinel");
    let error = NodeError::unsent(mildest.cause().clone(), detail);
    if mildest.is_lasting() {
        error.into_lasting()
    } else {
        error
    }
}
