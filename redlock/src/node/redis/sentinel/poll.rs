//! Asks one Sentinel which server is the primary, twice a second.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use redis::{ConnectionInfo, FromRedisValue as _, Value};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::board::{PrimaryDetails, SENTINEL_POLL_INTERVAL, SentinelBoard, Vote};
use crate::clock::Clock;
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::ConnectProgress;
use crate::node::redis::advice::{ServerRole, plain_scheme};
use crate::node::redis::hosts::Address;
use crate::node::redis::introspect;
use crate::node::redis::session::RedisSession;
use crate::node::redis::url::sentinel::SentinelUrl;

/// How long connecting may take, unless the node timeout is longer. This leaves time for a second
/// lookup of the host name.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a Sentinel may be silent before its connection is replaced, unless the node timeout is
/// longer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a query may go without a response before it may be repeated over a spare connection.
const SPARE_CONNECTION_DELAY: Duration = Duration::from_millis(250);

/// Keeps the report of Sentinel number `number` up to date.
pub(super) async fn poll_forever(board: Arc<SentinelBoard>, number: usize) {
    let mut details_wanted = board.details_wanted.subscribe();
    let mut connecting = board.connecting.subscribe();
    let mut sentinel = SentinelClient {
        board: &board,
        info: &board.url.sentinels[number],
        session: None,
        last: None,
        knew_the_service: false,
    };
    let mut query = Query::Details;
    loop {
        let next_at = Instant::now() + SENTINEL_POLL_INTERVAL;
        let mut spare = SentinelClient {
            session: None,
            last: None,
            ..sentinel
        };
        let report = tokio::select! {
            biased;
            report = sentinel.fetch_vote(query) => report,
            report = spare.fetch_vote_over_spare_connection(&mut connecting) => {
                sentinel = spare;
                report
            }
        };
        let report = report.map_err(|error| with_plain_server_advice(error, sentinel.info));
        board.reports.send_modify(|all| all[number] = Some(report));
        query = match timeout_at(next_at, details_wanted.changed()).await {
            Ok(_) => Query::Details,
            Err(_) => Query::Address,
        };
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Query {
    Address,
    /// The address, and `SENTINEL MASTER`.
    Details,
}

struct SentinelClient<'a> {
    board: &'a SentinelBoard,
    info: &'a ConnectionInfo,
    session: Option<RedisSession>,
    /// The vote from the previous query. `None` if that query failed.
    last: Option<Vote>,
    knew_the_service: bool,
}

impl SentinelClient<'_> {
    /// Fetches the Sentinel's current vote. If it names a different server than the previous vote,
    /// the details are fetched again too.
    async fn fetch_vote(&mut self, query: Query) -> Result<Vote, NodeError> {
        let last = self.last.take();
        let mut vote = self.query_or_reconnect(query).await?;
        if query == Query::Address {
            vote = match last.filter(|last| last.address == vote.address) {
                Some(last) => Vote {
                    asked_at: vote.asked_at,
                    ..last
                },
                None => self.query_or_reconnect(Query::Details).await?,
            };
        }
        self.knew_the_service = true;
        self.last = Some(vote.clone());
        Ok(vote)
    }

    /// Repeats a late query over a new connection, because the network may have dropped the old
    /// one.
    ///
    /// This is only worthwhile while locks are stopped, that is, while the client is connecting to
    /// the primary or finds it cut off. Each further attempt replaces the previous one, which may
    /// have started during an outage that has since ended.
    async fn fetch_vote_over_spare_connection(
        &mut self,
        connecting: &mut watch::Receiver<()>,
    ) -> Result<Vote, NodeError> {
        let mut is_due = async || {
            sleep(SPARE_CONNECTION_DELAY).await;
            // Ignore the result. This cannot fail, because the board outlives this task.
            let _ = connecting.changed().await;
        };
        is_due().await;
        loop {
            tokio::select! {
                biased;
                report = self.fetch_vote(Query::Details) => return report,
                () = is_due() => {}
            }
        }
    }

    /// Asks over the open connection, or over a new one if that was closed.
    async fn query_or_reconnect(&mut self, query: Query) -> Result<Vote, NodeError> {
        if let Some(session) = self.session.take() {
            match self.query_with_timeout(session, query).await {
                Err(error) if *error.cause() == Cause::Refused => {}
                result => return result,
            }
        }
        let (dialer, progress) = (&self.board.dialer, ConnectProgress::new());
        let limit = CONNECT_TIMEOUT.max(dialer.node_timeout());
        let opening = timeout(
            limit,
            RedisSession::open(dialer, self.info, ServerRole::Sentinel, &progress),
        );
        let is_slow = |_| NodeError::new(Cause::Timeout, progress.describe_slowest());
        let session = opening.await.map_err(is_slow)??;
        self.query_with_timeout(session, query).await
    }

    /// Sends `query` with a timeout. Keeps `session` for the next query, unless it timed out or was
    /// closed.
    async fn query_with_timeout(
        &mut self,
        mut session: RedisSession,
        query: Query,
    ) -> Result<Vote, NodeError> {
        let limit = RESPONSE_TIMEOUT.max(self.board.dialer.node_timeout());
        let is_silent = |_| NodeError::new(Cause::Timeout, "no response");
        let asking = send_query(&mut session, &self.board.url, query, self.knew_the_service);
        let result = timeout(limit, asking).await.map_err(is_silent)?;
        if !matches!(&result, Err(error) if *error.cause() == Cause::Refused) {
            self.session = Some(session);
        }
        result
    }
}

/// Sends the commands of `query` in one round trip.
async fn send_query(
    session: &mut RedisSession,
    url: &SentinelUrl,
    query: Query,
    knew_the_service: bool,
) -> Result<Vote, NodeError> {
    let command = |name| redis::cmd("SENTINEL").arg(name).arg(&url.service).clone();
    let asked_at = Clock::System.now();
    // Ask for the details first. If the Sentinel switches between the two commands, the old address
    // must not get the new epoch.
    let details = (query == Query::Details).then(|| session.query(command("MASTER")));
    let address = session.query(command("GET-MASTER-ADDR-BY-NAME"));
    let (details, address) = join(OptionFuture::from(details), address).await;
    let address = Option::<(String, u16)>::from_redis_value(address?)
        .map_err(|error| NodeError::new(Cause::Protocol, error.to_string()))?;
    let Some((host, port)) = address else {
        let service = if url.name.is_masked() {
            "***"
        } else {
            &url.service
        };
        let error = NodeError::new(
            Cause::Protocol,
            format!("the service `{service}` is unknown"),
        );
        // If the Sentinel knew the service before, it is probably between `SENTINEL REMOVE` and
        // `SENTINEL MONITOR`, so the error is temporary.
        if knew_the_service {
            return Err(error);
        }
        let asking = session.query(redis::cmd("INFO"));
        let known = asking
            .await
            .map(|info| introspect::sentinel_service_names(&info));
        return Err(error
            .with_advice(&unknown_service_advice(&known.unwrap_or_default()))
            .into_lasting());
    };
    let address = Address { host, port };
    let details = match details {
        Some(Ok(details)) => parse_details(&address, details),
        Some(Err(error)) if error.kind() == FailureKind::UnknownService => return Err(error),
        Some(Err(_)) | None => None,
    };
    Ok(Vote {
        address,
        asked_at,
        details_asked_at: asked_at,
        details,
    })
}

/// Parses the response to `SENTINEL MASTER` from a Sentinel that names `address`.
fn parse_details(address: &Address, response: Value) -> Option<PrimaryDetails> {
    let fields = HashMap::<String, String>::from_redis_value(response).ok()?;
    let number = |name: &str| fields.get(name)?.parse::<i64>().ok();
    // The time is negative if the Sentinel's clock was set back.
    let age = u64::try_from(number("role-reported-time")?).unwrap_or_default();
    // The leader of a failover still describes the old primary here, until all replicas follow the
    // new one.
    let is_about_address =
        fields.get("ip") == Some(&address.host) && number("port") == Some(address.port.into());
    let count = |name| {
        number(name)
            .and_then(|number| u32::try_from(number).ok())
            .unwrap_or_default()
    };
    Some(PrimaryDetails {
        epoch: count("config-epoch").into(),
        age: Duration::from_millis(if is_about_address { age } else { 0 }),
        received_at: Clock::System.now(),
        sentinels: count("num-other-sentinels") as usize + 1,
        down_after: number("down-after-milliseconds")
            .map(|millis| Duration::from_millis(millis.unsigned_abs())),
    })
}

/// Adds advice to `error` if it shows that `server` is not a Sentinel.
fn with_plain_server_advice(error: NodeError, server: &ConnectionInfo) -> NodeError {
    if error.kind() != FailureKind::UnknownCommand {
        return error;
    }
    let scheme = plain_scheme(server.addr());
    error.with_advice(&format!(
        "the server is not a Sentinel; for a plain server write {scheme}://"
    ))
}

/// Returns the advice for an unknown service name, given the services `known` to the Sentinel.
fn unknown_service_advice(known: &[String]) -> String {
    if known.is_empty() {
        "write the name from `sentinel monitor` after the hosts".to_owned()
    } else {
        format!("expected `{}` after the hosts", known.join("` or `"))
    }
}

#[cfg(test)]
mod tests {
    use redis::IntoConnectionInfo as _;

    use super::super::fakes::{board, session};
    use super::*;
    use crate::node::connection::CallError;
    use crate::node::redis::errors;

    /// Returns a Sentinel that names the host `named`, and describes the host `described` with an
    /// age of 9 s. An empty name means that it does not know the service at that command.
    fn responding(named: &'static str, described: &'static str) -> RedisSession {
        let list = |words: &str| {
            let words = words.split(' ').map(|it| Value::BulkString(it.into()));
            Value::Array(words.collect())
        };
        session(move |command| {
            let wants_details = command
                .args_iter()
                .any(|it| it == redis::Arg::Simple(&b"MASTER"[..]));
            match (wants_details, named, described) {
                (true, _, "") => Err(CallError::Rejected(errors::classify_operation_error(
                    "ERR No such master with that name",
                ))),
                (true, ..) => Ok(list(&format!(
                    "ip {described} port 1 role-reported-time 9000"
                ))),
                (false, "", _) => Ok(Value::Nil),
                (false, ..) => Ok(list(&format!("{named} 1"))),
            }
        })
    }

    #[tokio::test]
    async fn a_vote_never_has_the_age_of_another_server_or_loses_its_age_to_a_removed_service() {
        let (board, port) = (board(1), testkit::Port::draw().unwrap());
        let info = format!("redis://{}", port.addr())
            .into_connection_info()
            .unwrap();
        let mut sentinel = SentinelClient {
            board: &board,
            info: &info,
            session: None,
            last: None,
            knew_the_service: false,
        };
        for (query, named, described, age) in [
            (Query::Details, "a", "a", Some(9)),
            (Query::Address, "a", "a", Some(9)),
            (Query::Address, "b", "a", Some(0)),
            (Query::Details, "b", "b", Some(9)),
            (Query::Address, "", "", None),
            (Query::Details, "b", "", None),
        ] {
            sentinel.session = Some(responding(named, described));
            let vote = sentinel.fetch_vote(query).await;
            assert!(!vote.as_ref().is_err_and(NodeError::is_lasting), "{vote:?}");
            let told = vote.ok().map(|it| it.details.unwrap().age.as_secs());
            assert_eq!(told, age, "{named}, {described}");
        }
    }
}
