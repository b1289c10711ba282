//! Sends each call to the shard of its keys, for a `redis+cluster://` URL.
//!
//! The redis crate has a client for clusters. But it holds back all requests while it waits for a
//! frozen host, and it does not reload the slots when a server has left the cluster.

mod host;
mod slots;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{join_all, select_ok};
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use rand::seq::SliceRandom as _;
use redis::{Cmd, ConnectionInfo, RedisError, RedisResult, Value};
use tokio::time::{Instant, sleep, timeout};

use self::host::Host;
use self::slots::Slots;
use super::cluster;
use super::dial::Dialer;
use super::hosts::{Address, Failure, combined};
use super::session::RedisSession;
use super::url::cluster::ClusterUrl;
use crate::error::{Cause, NodeError};
use crate::node::connection::{CallError, Progress, Step};

/// How long a near primary may take to connect before the client goes on without it. Its calls then
/// fail until it has connected.
const SLOW_PRIMARY: Duration = Duration::from_millis(250);
/// How long the other hosts may take to tell the slots, after one host has rejected the client for
/// good.
const OTHER_HOSTS: Duration = Duration::from_secs(1);
/// The least time between two reloads of the slots.
const RELOAD_PAUSE: Duration = Duration::from_millis(250);
/// A reload asks the next host after this time without success, and gives up after
/// [`RELOAD_LIMIT`].
const NEXT_HOST: Duration = Duration::from_millis(20);
const RELOAD_LIMIT: Duration = Duration::from_secs(1);

const ANNOUNCE: &str = "if the server works, the cluster may announce an address that clients cannot \
    reach (cluster-announce-ip, cluster-announce-port)";

/// The connections to a cluster.
struct Router {
    url: Arc<ClusterUrl>,
    dialer: Arc<Dialer>,
    /// The hosts of the URL.
    seeds: Vec<Arc<Host>>,
    /// The seed that has told the slots first. It gets the commands that have no shard.
    home: Arc<Host>,
    map: Mutex<Map>,
    /// When the last reload ended. It is locked during a reload.
    reloaded_at: tokio::sync::Mutex<Option<Instant>>,
}

struct Map {
    slots: Slots,
    /// The servers of the cluster that the client has used.
    hosts: HashMap<Address, Arc<Host>>,
}

/// The response of a shard. The outer error says that the command was not sent.
type Attempt = Result<RedisResult<Value>, CallError>;

/// Asks all hosts of `url` for the slots, and connects to the primaries.
pub(super) async fn connect(
    url: Arc<ClusterUrl>,
    dialer: Arc<Dialer>,
    progress: &Progress,
) -> Result<RedisSession, NodeError> {
    progress.begin(Step::Discovery);
    let began = Instant::now();
    let host = |info: &ConnectionInfo| Host::new(info.clone(), Arc::clone(&dialer));
    let seeds: Vec<_> = url.seeds.iter().map(host).collect();
    let (home, slots) = first_slots(&seeds).await?;
    let hosts = seeds
        .iter()
        .map(|it| (it.address(), Arc::clone(it)))
        .collect();
    let router = Arc::new(Router {
        url,
        dialer,
        seeds,
        home,
        map: Mutex::new(Map { slots, hosts }),
        reloaded_at: tokio::sync::Mutex::new(None),
    });
    router.connect_to_primaries(began, progress).await?;
    Ok(RedisSession::routed(move |command| {
        Box::pin(Arc::clone(&router).send(command))
    }))
}

/// Returns the first of `seeds` that knows the slots, with the slots.
async fn first_slots(seeds: &[Arc<Host>]) -> Result<(Arc<Host>, Slots), NodeError> {
    let ask = |number: usize| async move { (number, seeds[number].slots().await) };
    let mut asking: FuturesUnordered<_> = (0..seeds.len()).map(ask).collect();
    let silent = |seed: &Arc<Host>| Failure::silent("host", seed.info());
    let mut failures: Vec<_> = seeds.iter().map(silent).collect();
    let mut limit = Duration::MAX;
    while let Ok(Some((number, outcome))) = timeout(limit, asking.next()).await {
        let error = match outcome {
            Ok(slots) => return Ok((Arc::clone(&seeds[number]), slots)),
            Err(error) => error,
        };
        if error.is_lasting() {
            limit = OTHER_HOSTS;
        }
        failures[number] = Failure::new("host", seeds[number].info(), error);
    }
    Err(combined(&failures))
}

impl Router {
    /// Succeeds if one primary is connected. Then waits for the others as long again as it has
    /// taken since `began`, and [`SLOW_PRIMARY`] more.
    async fn connect_to_primaries(
        &self,
        began: Instant,
        progress: &Progress,
    ) -> Result<(), NodeError> {
        let primaries = self.primaries();
        let names: Vec<_> = primaries
            .iter()
            .map(|it| it.address().to_string())
            .collect();
        progress.explain(format!(
            "no primary responds at {}; {ANNOUNCE}",
            names.join(", ")
        ));
        let connect = async |primary: &Arc<Host>| {
            let failed = |error| Failure::new("primary", primary.info(), error);
            primary.connection().await.map_err(failed)
        };
        let mut connecting: FuturesUnordered<_> = primaries.iter().map(connect).collect();
        let mut failures = Vec::new();
        while let Some(outcome) = connecting.next().await {
            match outcome {
                Ok(_) => {
                    let _ = timeout(began.elapsed() + SLOW_PRIMARY, connecting.count()).await;
                    return Ok(());
                }
                Err(failure) => failures.push(failure),
            }
        }
        Err(with_advice(combined(&failures)))
    }

    async fn send(self: Arc<Self>, command: Cmd) -> Result<Value, CallError> {
        let response = match cluster::slot_of(&command) {
            Some(slot) => self.send_to_shard(slot, &command).await,
            None if cluster::loads_script(&command) => self.send_to_all(&command).await,
            None => self.ask(&self.home, &command).await,
        };
        response?.map_err(|error| cluster::call_error(&error, &command))
    }

    /// Retries the command once if it has not run, and its slot turns out to belong to another
    /// server.
    async fn send_to_shard(&self, slot: u16, command: &Cmd) -> Attempt {
        let first = self.owner(slot);
        let attempt = self.ask(&first, command).await;
        match &attempt {
            Ok(Err(error)) if error.code() == Some("MOVED") => {
                self.reload(Some(&first)).await;
                // The reload may have been skipped, or its host may be out of date.
                if let Some(target) = redirection(error, &first) {
                    self.map.lock().slots.assign(slot, target);
                }
            }
            Ok(Err(error)) if error.code() == Some("CLUSTERDOWN") => self.reload(None).await,
            Err(CallError::Rejected(_)) => self.reload(None).await,
            _ => return attempt,
        }
        let second = self.owner(slot);
        if Arc::ptr_eq(&first, &second) {
            return attempt;
        }
        self.ask(&second, command).await
    }

    /// Returns the best response of any primary.
    async fn send_to_all(&self, command: &Cmd) -> Attempt {
        let primaries = self.primaries();
        let attempts = join_all(primaries.iter().map(|it| self.ask(it, command))).await;
        let rank = |attempt: &Attempt| attempt.as_ref().ok().map(Result::is_ok);
        let best = attempts.into_iter().max_by_key(rank);
        best.expect("a list of slots has a primary")
    }

    async fn ask(&self, host: &Host, command: &Cmd) -> Attempt {
        let unreachable = |error| {
            let failure = Failure::new("primary", host.info(), error);
            with_advice(combined(&[failure]))
        };
        match host
            .connection_within(SLOW_PRIMARY.max(self.dialer.node_timeout()))
            .await
        {
            Some(Ok(mut connection)) => Ok(cluster::run(&mut connection, command).await),
            Some(Err(error)) => Err(CallError::Rejected(unreachable(error))),
            None => {
                let error = NodeError::new(Cause::Refused, "it does not respond");
                Err(CallError::Silent(unreachable(error)))
            }
        }
    }

    /// Reloads the slots, unless that has just been done. Asks the `informed` host first.
    async fn reload(&self, informed: Option<&Arc<Host>>) {
        let mut reloaded_at = self.reloaded_at.lock().await;
        if reloaded_at.is_some_and(|at| at.elapsed() < RELOAD_PAUSE) {
            return;
        }
        let members = self.map.lock().slots.members().to_vec();
        let mut hosts: Vec<_> = members.iter().map(|it| self.host(it)).collect();
        hosts.extend(self.seeds.iter().cloned());
        // Vary the order, so that one host that is out of date does not win each time.
        hosts.shuffle(&mut rand::rng());
        let in_turn = (0..)
            .zip(informed.into_iter().chain(&hosts))
            .map(|(turn, host)| {
                Box::pin(async move {
                    if turn > 0 {
                        sleep(NEXT_HOST * turn).await;
                    }
                    host.slots().await
                })
            });
        if let Ok(Ok((slots, _))) = timeout(RELOAD_LIMIT, select_ok(in_turn)).await {
            let mut map = self.map.lock();
            map.hosts
                .retain(|address, _| slots.members().contains(address));
            map.slots = slots;
        }
        *reloaded_at = Some(Instant::now());
    }

    /// Returns the primary of `slot`. If the slot has none, any server says so.
    fn owner(&self, slot: u16) -> Arc<Host> {
        let owner = self.map.lock().slots.owner(slot).cloned();
        owner.map_or_else(|| Arc::clone(&self.home), |address| self.host(&address))
    }

    fn primaries(&self) -> Vec<Arc<Host>> {
        let primaries = self.map.lock().slots.primaries();
        primaries.iter().map(|it| self.host(it)).collect()
    }

    fn host(&self, address: &Address) -> Arc<Host> {
        let mut map = self.map.lock();
        if let Some(host) = map.hosts.get(address) {
            return Arc::clone(host);
        }
        let host = Host::new(address.like(&self.url.seeds[0]), Arc::clone(&self.dialer));
        map.hosts.insert(address.clone(), Arc::clone(&host));
        host
    }
}

/// Returns the server to which `sender` redirects with `MOVED`.
fn redirection(moved: &RedisError, sender: &Host) -> Option<Address> {
    let (host, port) = moved.redirect_node()?.0.rsplit_once(':')?;
    slots::announced(host, port.parse().ok()?, &sender.address())
}

fn with_advice(error: NodeError) -> NodeError {
    if *error.cause() == Cause::Refused {
        error.with_advice(ANNOUNCE)
    } else {
        error
    }
}
