//! Sends each call to the shard of its keys, for a `redis+cluster://` URL.
//!
//! We do not use the redis crate's cluster client, because it holds back all requests while it
//! waits for a frozen host, and does not reload the slots when a server has left the cluster.

mod checks;
mod discovery;
mod host;
mod hosts;
mod identity;
mod slots;
mod warnings;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{join_all, select_ok};
use futures_util::stream::FuturesUnordered;
use rand::seq::SliceRandom as _;
use redis::aio::MultiplexedConnection;
use redis::{Cmd, RedisError, RedisResult, Value};
use tokio::time::{Instant, sleep, timeout};

pub(super) use self::discovery::Cluster;
use self::discovery::EntryPoint;
use self::host::Host;
use self::hosts::Hosts;
use self::slots::SlotMap;
use super::cluster;
use super::dial::Dialer;
use super::hosts::{Address, HostFailure, combine_failures};
use super::script::Script;
use super::session::{GuardedCluster, RedisSession};
use super::shard::replies;
use crate::error::{Cause, NodeError};
use crate::mutex::Mutex;
use crate::node::connection::{CallError, ConnectProgress, ConnectStep};
use crate::node::shards::ShardGuard;

/// How long a nearby primary may take to connect before the client carries on without it. Calls to
/// that primary then fail until it has connected.
const PRIMARY_CONNECT_TIMEOUT: Duration = Duration::from_millis(250);
/// The minimum time between two reloads of the slot map.
const MIN_SLOT_RELOAD_INTERVAL: Duration = Duration::from_millis(250);
/// How long a reload waits for one host before it also asks the next. It gives up after
/// [`SLOT_RELOAD_TIMEOUT`].
const ASK_NEXT_HOST_DELAY: Duration = Duration::from_millis(20);
const SLOT_RELOAD_TIMEOUT: Duration = Duration::from_secs(1);
/// How often the known node ids are refreshed while no call fails. The client must learn about a
/// new replica before that replica takes over, and must forget a server that has left.
const NODE_ID_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

const ANNOUNCED_ADDRESS_ADVICE: &str = "if the server works, the cluster may announce an address that \
    clients cannot reach (cluster-announce-ip, cluster-announce-port)";

/// The connections to a cluster.
struct Router {
    cluster: Arc<Cluster>,
    dialer: Arc<Dialer>,
    /// The restart guard, which every call of the shard's script carries.
    guard: Option<ShardGuard>,
    connected_at: Instant,
    hosts: Hosts,
    /// The server that first reported the slots. It receives the commands that belong to no shard.
    home: Arc<Host>,
    slots: Mutex<SlotMap>,
    /// The result of the latest reload. The mutex is held while a reload is running.
    last_reload: tokio::sync::Mutex<Option<SlotReloadResult>>,
}

#[derive(Clone, Copy)]
struct SlotReloadResult {
    ended_at: Instant,
    /// Whether a server of the cluster reported the slots.
    has_succeeded: bool,
}

/// The response of a shard. The outer error means that the command was not sent.
type SendResult = Result<RedisResult<Value>, CallError>;

/// Asks `cluster` for its slots, and connects to the primaries.
pub(super) async fn connect(
    cluster: Arc<Cluster>,
    dialer: Arc<Dialer>,
    progress: &ConnectProgress,
) -> Result<RedisSession, NodeError> {
    progress.start_step(ConnectStep::Discovery);
    let started_at = Instant::now();
    let (hosts, EntryPoint { home, slots }) = cluster.discover(&dialer, progress).await?;
    let router = Arc::new(Router {
        cluster,
        guard: dialer.shard_guard(),
        connected_at: Instant::now(),
        dialer,
        hosts,
        home,
        slots: Mutex::new(slots),
        last_reload: tokio::sync::Mutex::new(None),
    });
    router.connect_to_primaries(started_at, progress).await?;
    let (for_calls, for_upkeep) = (Arc::clone(&router), Arc::clone(&router));
    let mut session = RedisSession::with_cluster_routing(
        move |command| Box::pin(Arc::clone(&for_calls).send(command)),
        |is_sharded| for_upkeep.refresh_node_ids_periodically(is_sharded),
    );
    if let Some(guard) = router.guard {
        let cluster = GuardedCluster {
            id: router.hosts.identity().id,
            check: Box::new(move || Box::pin(Arc::clone(&router).check_primaries(guard))),
        };
        session.guard_cluster(cluster);
    }
    Ok(session)
}

impl Router {
    /// Keeps the known ids fresh, even while no call fails.
    async fn refresh_node_ids_periodically(self: Arc<Self>, is_sharded: Arc<AtomicBool>) {
        loop {
            is_sharded.store(self.primaries().len() > 1, Ordering::Relaxed);
            sleep(NODE_ID_REFRESH_INTERVAL).await;
            // Commit to this cluster only now, because only a connection that is in use lives this
            // long. A spare connection that found another cluster may have been discarded, because
            // the known cluster came back in time.
            self.cluster
                .pin_to_identity(self.hosts.identity(), &self.dialer);
            // Discard the fetched slot map. Ours is working, and the server that responds may be
            // out of date.
            self.fetch_slots(Some(&self.home)).await;
        }
    }

    /// Connects to the primaries, and succeeds if at least one connects. After the first one, waits
    /// for the others for as long as has passed since `started_at`, plus
    /// [`PRIMARY_CONNECT_TIMEOUT`].
    async fn connect_to_primaries(
        &self,
        started_at: Instant,
        progress: &ConnectProgress,
    ) -> Result<(), NodeError> {
        let primaries = self.primaries();
        let names: Vec<_> = primaries
            .iter()
            .map(|primary| primary.address().to_string())
            .collect();
        progress.set_timeout_message(format!(
            "no primary responds at {}; {ANNOUNCED_ADDRESS_ADVICE}",
            names.join(", ")
        ));
        let connect = async |primary: &Arc<Host>| {
            let failed = |error| HostFailure::new("primary", primary.info(), error);
            primary.connection().await.map_err(failed)
        };
        let mut connecting: FuturesUnordered<_> = primaries.iter().map(connect).collect();
        let mut failures = Vec::new();
        while let Some(result) = connecting.next().await {
            match result {
                Ok(_) => {
                    let _ = timeout(
                        started_at.elapsed() + PRIMARY_CONNECT_TIMEOUT,
                        connecting.count(),
                    )
                    .await;
                    return Ok(());
                }
                Err(failure) => failures.push(failure),
            }
        }
        Err(self.with_announced_address_advice(combine_failures(&failures)))
    }

    async fn send(self: Arc<Self>, command: Cmd) -> Result<Value, CallError> {
        let response = match cluster::slot_of(&command) {
            Some(slot) => self.send_to_shard(slot, &command).await,
            None if cluster::is_script_load_command(&command) => {
                Box::pin(self.send_to_all_primaries(&command)).await
            }
            None => self.send_to_host(&self.home, &command).await,
        };
        response?.map_err(|error| cluster::classify_shard_error(&error, &command))
    }

    /// Sends `command` to the primary of `slot`. Retries once if the command did not run and the
    /// slot turns out to belong to another server.
    async fn send_to_shard(&self, slot: u16, command: &Cmd) -> SendResult {
        let first = self.slot_owner_or_home(slot);
        let attempt = self.send_to_host(&first, command).await;
        if matches!(&attempt, Ok(Ok(response)) if !replies::has_found_no_copy(response)) {
            return attempt;
        }
        // Box this rare case, so that it does not enlarge the future of every call.
        Box::pin(self.reroute(slot, command, first, attempt)).await
    }

    /// If `attempt` did not run, reloads the slots, and sends `command` again if its slot or the
    /// shard's marker may have moved. Returns any other result unchanged.
    async fn reroute(
        &self,
        slot: u16,
        command: &Cmd,
        first: Arc<Host>,
        attempt: SendResult,
    ) -> SendResult {
        let reload = match &attempt {
            Ok(Err(error)) if error.code() == Some("MOVED") => {
                let reload = self.reload_slots(Some(&first)).await;
                let Some(target) = redirect_target(error, &first) else {
                    let error = NodeError::unsent(Cause::NotReady, slots::NO_HOST_NAME_MESSAGE);
                    return Err(CallError::Rejected(error));
                };
                // The reload may have been skipped, or its host may be out of date.
                self.slots.lock().assign(slot, target);
                reload
            }
            Ok(Err(error)) if matches!(error.code(), Some("CLUSTERDOWN" | "CUTOFF")) => {
                self.reload_slots(None).await
            }
            Ok(Ok(_without_marker)) => self.reload_slots(Some(&first)).await,
            Err(CallError::Rejected(_)) => self.reload_slots(None).await,
            _ => return attempt,
        };
        let second = self.slot_owner_or_home(slot);
        match attempt {
            // The other requests of the call have run, so it must not be repeated.
            Ok(Ok(Value::Array(ref replies))) if matches!(replies[..], [Value::Int(2..), ..]) => {
                attempt
            }
            Ok(Ok(_without_marker)) => self.send_to_host(&second, command).await,
            _ if !Arc::ptr_eq(&first, &second) => self.send_to_host(&second, command).await,
            // The whole cluster may have been replaced. Report the shard as silent, which makes the
            // worker reconnect from the URL.
            Err(CallError::Rejected(error)) if !reload.has_succeeded => {
                Err(CallError::Silent(error))
            }
            attempt => attempt,
        }
    }

    /// Sends `command` to every primary, and returns the most successful response.
    async fn send_to_all_primaries(&self, command: &Cmd) -> SendResult {
        let primaries = self.primaries();
        let attempts = join_all(
            primaries
                .iter()
                .map(|primary| self.send_to_host(primary, command)),
        )
        .await;
        let rank = |attempt: &SendResult| attempt.as_ref().ok().map(Result::is_ok);
        let best = attempts.into_iter().max_by_key(rank);
        best.expect("a list of slots has a primary")
    }

    async fn send_to_host(&self, host: &Host, command: &Cmd) -> SendResult {
        let unreachable = |error| {
            let failure = HostFailure::new("primary", host.info(), error);
            self.with_announced_address_advice(combine_failures(&[failure]))
        };
        match host
            .connection_within(PRIMARY_CONNECT_TIMEOUT.max(self.dialer.node_timeout()))
            .await
        {
            Some(Ok(connection)) => {
                let closings = host.closings();
                match self.send_with_guard(host, connection, command).await {
                    // Only this shard has failed, so the connections to the others stay in use.
                    Err(error) if error.is_io_error() && host.closings() != closings => {
                        let error = NodeError::new(Cause::Timeout, "it does not respond");
                        Err(CallError::Silent(unreachable(error)))
                    }
                    response => Ok(response),
                }
            }
            Some(Err(error)) => Err(CallError::Rejected(unreachable(error))),
            None => {
                let error = NodeError::new(Cause::Refused, "it does not respond");
                Err(CallError::Silent(unreachable(error)))
            }
        }
    }

    /// Sends `command` over the `connection` to `host`, with the restart guard if its script has
    /// one.
    async fn send_with_guard(
        &self,
        host: &Host,
        mut connection: MultiplexedConnection,
        command: &Cmd,
    ) -> RedisResult<Value> {
        if let Some(guard) = self.guard
            && Script::is_shard_call(command)
            && let Some(slot) = cluster::slot_of(command)
        {
            let tags = self.slots.lock().tags_of_owner(slot);
            let mut command = command.clone();
            let call = host.shard.add_guard(&mut command, guard, tags);
            let response = cluster::send_loading_script_if_missing(&mut connection, &command).await;
            host.shard.note_response(call, response.as_ref().ok());
            return response;
        }
        cluster::send_loading_script_if_missing(&mut connection, command).await
    }

    /// Reloads the slot map after an error, unless it has just been reloaded.
    async fn reload_slots(&self, informed: Option<&Arc<Host>>) -> SlotReloadResult {
        let mut last_reload = self.last_reload.lock().await;
        if let Some(recent) =
            last_reload.filter(|reload| reload.ended_at.elapsed() < MIN_SLOT_RELOAD_INTERVAL)
        {
            return recent;
        }
        let fetched = self.fetch_slots(informed).await;
        let has_succeeded = fetched.is_some();
        if let Some(slots) = fetched {
            self.hosts.retain(slots.members());
            *self.slots.lock() = slots;
        }
        *last_reload.insert(SlotReloadResult {
            ended_at: Instant::now(),
            has_succeeded,
        })
    }

    /// Fetches the slot map from whichever server of the cluster provides it first, starting with
    /// the `informed` host.
    async fn fetch_slots(&self, informed: Option<&Arc<Host>>) -> Option<SlotMap> {
        let mut hosts = self.hosts.hosts_at_then_seeds(self.slots.lock().members());
        // Vary the order, so that one host that is out of date does not win each time.
        hosts.shuffle(&mut rand::rng());
        let in_turn = (0..)
            .zip(informed.into_iter().chain(&hosts))
            .map(|(turn, host)| {
                Box::pin(async move {
                    if turn > 0 {
                        sleep(ASK_NEXT_HOST_DELAY * turn).await;
                    }
                    host.fetch_slots().await
                })
            });
        let (slots, _) = timeout(SLOT_RELOAD_TIMEOUT, select_ok(in_turn))
            .await
            .ok()?
            .ok()?;
        Some(slots)
    }

    /// Returns the primary of `slot`. If the slot has none, returns the home server, because any
    /// server can report that error.
    fn slot_owner_or_home(&self, slot: u16) -> Arc<Host> {
        match self.slots.lock().owner(slot) {
            Some(address) => self.hosts.get_or_add(address),
            None => Arc::clone(&self.home),
        }
    }

    fn primaries(&self) -> Vec<Arc<Host>> {
        let primaries = self.slots.lock().primaries();
        primaries
            .iter()
            .map(|address| self.hosts.get_or_add(address))
            .collect()
    }

    /// Adds a hint about why a primary may be unreachable. Omits it if the cluster seems to have
    /// been replaced, because lock errors then give that reason instead.
    fn with_announced_address_advice(&self, error: NodeError) -> NodeError {
        if *error.cause() == Cause::Refused && !self.cluster.warnings.has_foreign_host() {
            error.with_advice(ANNOUNCED_ADDRESS_ADVICE)
        } else {
            error
        }
    }
}

/// Returns the server to which `sender` redirects with `MOVED`.
fn redirect_target(moved: &RedisError, sender: &Host) -> Option<Address> {
    let (host, port) = moved.redirect_node()?.0.rsplit_once(':')?;
    slots::announced_address(host, port.parse().ok()?, &sender.address())
}
