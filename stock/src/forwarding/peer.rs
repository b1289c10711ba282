//! Sends copies to one other instance, all waiting ones in one message.
//!
//! An instance that does not respond in time is *passed over*: copies for it come back at once, until it accepts a new
//! connection.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metrics::counter;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::Member;
use super::connection::Connection;
use super::wire::{Reply, WireCopy};

/// How long a connection or a response may take.
const TIME_LIMIT: Duration = Duration::from_secs(1);

/// The pause between two connections to an instance that is passed over.
const RETRY: Duration = Duration::from_secs(1);

/// How many messages may be under way. While one is in the writer's transaction, the next waits there.
const IN_FLIGHT: usize = 2;

/// A message takes no further copies once it has so many changes.
const CHANGES_PER_MESSAGE: usize = 1_000;

/// What has become of a copy.
#[derive(Debug)]
pub(super) enum Delivery {
    Replied(Reply),
    /// It was sent without a response, so it may still take effect.
    Silent,
    /// It was not sent, because the instance is passed over.
    Unsent,
    /// It was not sent, because the database knows no such instance.
    Unregistered,
}

/// The handle of the task that talks to an instance. The task ends with the last clone.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    parcels: mpsc::UnboundedSender<Parcel>,
    link: Arc<Link>,
}

/// A copy with its caller.
struct Parcel {
    copy: WireCopy,
    changes: usize,
    caller: oneshot::Sender<Delivery>,
}

/// The two ends of the connections.
#[derive(Debug)]
struct Link {
    member: Arc<Member>,
    name: String,
    address: OnceLock<String>,
}

/// The end of a message: the connection for the next one, or why the instance is passed over. `None` if it is not
/// registered.
type Sent = anyhow::Result<Option<Connection>>;

impl Peer {
    pub(super) fn new(member: Arc<Member>, name: &str) -> Self {
        let link = Arc::new(Link {
            member,
            name: name.to_owned(),
            address: OnceLock::new(),
        });
        let (parcels, arrivals) = mpsc::unbounded_channel();
        tokio::spawn(run(link.clone(), arrivals));
        Self { parcels, link }
    }

    /// Where the instance listens, once that is known.
    pub(super) fn address(&self) -> Option<&str> {
        self.link.address.get().map(String::as_str)
    }

    /// Sends a copy with this many changes.
    pub(super) async fn send(&self, copy: WireCopy, changes: usize) -> Delivery {
        let (caller, delivery) = oneshot::channel();
        // A parcel is dropped without a word only if a task has panicked.
        let _ = self.parcels.send(Parcel {
            copy,
            changes,
            caller,
        });
        delivery.await.unwrap_or(Delivery::Silent)
    }
}

async fn run(link: Arc<Link>, mut arrivals: mpsc::UnboundedReceiver<Parcel>) {
    let mut idle = Vec::new();
    let mut in_flight = JoinSet::<Sent>::new();
    // Set while the instance is passed over: when it is tried again.
    let mut retry_at: Option<Instant> = None;
    loop {
        tokio::select! {
            biased;
            Some(Ok(sent)) = in_flight.join_next() => match sent {
                Ok(connection) => {
                    idle.extend(connection);
                    if retry_at.take().is_some() {
                        tracing::info!(address = link.address.get(), "a writer responds again");
                    }
                }
                Err(error) => {
                    idle.clear();
                    if retry_at.replace(Instant::now() + RETRY).is_none() {
                        tracing::warn!(
                            address = link.address.get(),
                            "a writer is passed over, and its records are written under row locks: {error:#}. \
                             It may have ended or restarted. If not, check its STOCK_ADVERTISE"
                        );
                    }
                }
            },
            first = arrivals.recv(), if in_flight.len() < IN_FLIGHT || retry_at.is_some() => {
                let Some(first) = first else {
                    return;
                };
                let parcels = waiting(first, &mut arrivals);
                let Some(at) = retry_at else {
                    in_flight.spawn(link.clone().deliver(idle.pop(), parcels));
                    continue;
                };
                give_back(parcels, || Delivery::Unsent);
                if in_flight.is_empty() && Instant::now() >= at {
                    in_flight.spawn(link.clone().deliver(None, Vec::new()));
                }
            }
        }
    }
}

/// Takes the parcels for one message.
fn waiting(first: Parcel, arrivals: &mut mpsc::UnboundedReceiver<Parcel>) -> Vec<Parcel> {
    let mut changes = first.changes;
    let mut parcels = vec![first];
    while changes < CHANGES_PER_MESSAGE
        && let Ok(parcel) = arrivals.try_recv()
    {
        changes += parcel.changes;
        parcels.push(parcel);
    }
    parcels
}

fn give_back(parcels: Vec<Parcel>, delivery: fn() -> Delivery) {
    for parcel in parcels {
        let _ = parcel.caller.send(delivery());
    }
}

impl Link {
    /// Sends one message, and tells each caller what has become of its copy.
    async fn deliver(self: Arc<Self>, idle: Option<Connection>, parcels: Vec<Parcel>) -> Sent {
        let mut connection = match in_time(self.connect(idle)).await {
            Ok(Some(connection)) => connection,
            Ok(None) => {
                give_back(parcels, || Delivery::Unregistered);
                return Ok(None);
            }
            Err(error) => {
                give_back(parcels, || Delivery::Unsent);
                return Err(error);
            }
        };
        match in_time(exchange(&mut connection, &parcels)).await {
            Ok(replies) => {
                for (parcel, reply) in parcels.into_iter().zip(replies) {
                    let _ = parcel.caller.send(Delivery::Replied(reply));
                }
                Ok(Some(connection))
            }
            Err(error) => {
                give_back(parcels, || Delivery::Silent);
                Err(error)
            }
        }
    }

    /// Returns the idle connection if it is still open, and otherwise a new one. Only the database says where to.
    async fn connect(&self, idle: Option<Connection>) -> Sent {
        if let Some(mut connection) = idle
            && connection.is_usable().await
        {
            return Ok(Some(connection));
        }
        let Some(endpoint) = self.member.store.find_instance(&self.name).await? else {
            return Ok(None);
        };
        self.address.get_or_init(|| endpoint.address.clone());
        Ok(Some(
            Connection::open(&self.member, &self.name, &endpoint).await?,
        ))
    }
}

async fn exchange(connection: &mut Connection, parcels: &[Parcel]) -> anyhow::Result<Vec<Reply>> {
    let copies: Vec<_> = parcels.iter().map(|parcel| &parcel.copy).collect();
    let new = copies.iter().filter(|copy| !copy.again).count();
    counter!("stock_forwarded_total", "direction" => "sent").increment(new as u64);
    let response = connection.exchange(serde_json::to_vec(&copies)?).await?;
    let replies: Vec<Reply> = serde_json::from_slice(&response)?;
    ensure!(replies.len() == copies.len(), "a reply is missing");
    Ok(replies)
}

async fn in_time<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let done = timeout(TIME_LIMIT, work).await.ok();
    done.context("no response within a second")?
}
