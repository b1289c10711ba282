//! Sends jobs to the writer. Jobs that are waiting at the same time are batched into one message.
//!
//! A writer that does not respond in time is skipped: jobs are immediately returned unsent until
//! the writer responds to an empty message on a new connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use metrics::counter;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::connection::Connection;
use super::member::Member;
use super::wire::{Reply, WireJob};
use crate::store::instances::Endpoint;
use crate::timing::WRITER_RESPONSE_TIMEOUT;

/// The pause before reconnecting to a writer after an error or a timeout. Meanwhile jobs run in
/// this instance.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// How many messages may be in flight. Each has a connection of its own.
const MAX_MESSAGES_IN_FLIGHT: usize = 4;

/// How long to collect jobs before sending a message while one is already in flight. The delay
/// doubles with each further message in flight.
///
/// Without these pauses, the first few jobs after a response would take all connections. The others
/// would wait here, and miss the writer's next transaction.
const BASE_BATCHING_DELAY: Duration = Duration::from_millis(2);

/// No more jobs are added to a message once it contains this many changes.
const MAX_CHANGES_PER_MESSAGE: usize = 1_000;

/// The result of sending a job to the writer.
#[derive(Debug)]
pub(super) enum SendOutcome {
    Replied(Reply),
    /// The job was sent but got no response, so it may still take effect.
    NoReply,
    /// The job was not sent, because connecting to the writer or an earlier message has failed.
    Unsent,
}

/// A handle to the task that sends jobs to another instance. The task ends when the last clone is
/// dropped.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    queue: mpsc::UnboundedSender<QueuedJob>,
    link: Arc<WriterLink>,
}

/// A job that is waiting to be sent, and the channel on which its caller gets the result.
struct QueuedJob {
    job: WireJob,
    changes: usize,
    caller: oneshot::Sender<SendOutcome>,
}

/// This instance's identity and the writer's address, which all connections to the writer share.
#[derive(Debug)]
struct WriterLink {
    member: Arc<Member>,
    name: String,
    endpoint: Endpoint,
    /// Whether the latest message got its response.
    is_responding: AtomicBool,
}

/// The result of sending a message: the connection to reuse, or the error that suspends forwarding.
type ConnectionResult = anyhow::Result<Connection>;

impl Peer {
    pub(super) fn new(member: Arc<Member>, name: &str, endpoint: Endpoint) -> Self {
        let link = Arc::new(WriterLink {
            member,
            name: name.to_owned(),
            endpoint,
            is_responding: AtomicBool::new(false),
        });
        let (queue, arrivals) = mpsc::unbounded_channel();
        tokio::spawn(send_queued_jobs(link.clone(), arrivals));
        Self { queue, link }
    }

    pub(super) fn name(&self) -> &str {
        &self.link.name
    }

    pub(super) fn address(&self) -> &str {
        &self.link.endpoint.address
    }

    pub(super) fn is_responding(&self) -> bool {
        self.link.is_responding.load(Ordering::Relaxed)
    }

    /// Sends a job in the next message, and waits for the result. `changes` counts towards
    /// `MAX_CHANGES_PER_MESSAGE`.
    pub(super) async fn send(&self, job: WireJob, changes: usize) -> SendOutcome {
        let (caller, delivery) = oneshot::channel();
        // Ignore a failed send. The channel for the result then closes, which counts below as "the
        // other instance did not respond". That is the safe reading: a channel closes only if a
        // task has panicked, and the job may have been sent before the panic.
        let _ = self.queue.send(QueuedJob {
            job,
            changes,
            caller,
        });
        delivery.await.unwrap_or(SendOutcome::NoReply)
    }
}

async fn send_queued_jobs(link: Arc<WriterLink>, mut arrivals: mpsc::UnboundedReceiver<QueuedJob>) {
    let mut idle = Vec::new();
    let mut in_flight = JoinSet::<ConnectionResult>::new();
    // `retry_at` is the time of the next attempt to reconnect. It is set while forwarding is
    // suspended after a failure.
    let mut retry_at: Option<Instant> = None;
    loop {
        tokio::select! {
            biased;
            Some(Ok(sent)) = in_flight.join_next() => match sent {
                Ok(connection) => {
                    idle.push(connection);
                    link.is_responding.store(true, Ordering::Relaxed);
                    if retry_at.take().is_some() {
                        tracing::info!(address = link.endpoint.address, "the writer is responding again");
                    }
                }
                Err(error) => {
                    idle.clear();
                    link.is_responding.store(false, Ordering::Relaxed);
                    if retry_at.replace(Instant::now() + RECONNECT_DELAY).is_none() {
                        tracing::warn!(
                            address = link.endpoint.address,
                            "skipping the writer, so this instance will commit its own requests: \
                             {error:#}. The writer may have stopped or restarted; if not, check \
                             its link to the database and its STOCK_ADVERTISE"
                        );
                    }
                }
            },
            first = arrivals.recv(), if in_flight.len() < MAX_MESSAGES_IN_FLIGHT || retry_at.is_some() => {
                let Some(first) = first else {
                    // End the task when the channel closes. That cuts off no message, because each
                    // caller keeps the channel open while it waits.
                    return;
                };
                if retry_at.is_none() && !in_flight.is_empty() {
                    tokio::time::sleep(BASE_BATCHING_DELAY * (1 << (in_flight.len() - 1))).await;
                }
                let batch = take_batch(first, &mut arrivals);
                let Some(at) = retry_at else {
                    in_flight.spawn(link.clone().deliver(idle.pop(), batch));
                    continue;
                };
                notify_callers_of_failure(batch, || SendOutcome::Unsent);
                if in_flight.is_empty() && Instant::now() >= at {
                    in_flight.spawn(link.clone().deliver(None, Vec::new()));
                }
            }
        }
    }
}

/// Takes `first`, and as many other queued jobs as fit into one message.
fn take_batch(
    first: QueuedJob,
    arrivals: &mut mpsc::UnboundedReceiver<QueuedJob>,
) -> Vec<QueuedJob> {
    let mut changes = first.changes;
    let mut batch = vec![first];
    while changes < MAX_CHANGES_PER_MESSAGE
        && let Ok(queued) = arrivals.try_recv()
    {
        changes += queued.changes;
        batch.push(queued);
    }
    batch
}

fn notify_callers_of_failure(batch: Vec<QueuedJob>, delivery: fn() -> SendOutcome) {
    for queued in batch {
        let _ = queued.caller.send(delivery());
    }
}

impl WriterLink {
    /// Sends one message, and gives each caller the result for its job.
    async fn deliver(
        self: Arc<Self>,
        idle: Option<Connection>,
        batch: Vec<QueuedJob>,
    ) -> ConnectionResult {
        let mut connection = match with_writer_timeout(self.reuse_or_connect(idle)).await {
            Ok(connection) => connection,
            Err(error) => {
                notify_callers_of_failure(batch, || SendOutcome::Unsent);
                return Err(error);
            }
        };
        match with_writer_timeout(exchange(&mut connection, &batch)).await {
            Ok(replies) => {
                for (queued, reply) in batch.into_iter().zip(replies) {
                    let _ = queued.caller.send(SendOutcome::Replied(reply));
                }
                Ok(connection)
            }
            Err(error) => {
                notify_callers_of_failure(batch, || SendOutcome::NoReply);
                Err(error)
            }
        }
    }

    /// Returns the idle connection if it is still open, and otherwise a new one.
    async fn reuse_or_connect(&self, idle: Option<Connection>) -> ConnectionResult {
        if let Some(mut connection) = idle
            && connection.is_usable().await
        {
            return Ok(connection);
        }
        Connection::open(&self.member, &self.name, &self.endpoint).await
    }
}

async fn exchange(connection: &mut Connection, batch: &[QueuedJob]) -> anyhow::Result<Vec<Reply>> {
    let jobs: Vec<_> = batch.iter().map(|queued| &queued.job).collect();
    counter!("stock_forwarded_total", "direction" => "sent").increment(jobs.len() as u64);
    let response = connection.post_jobs(serde_json::to_vec(&jobs)?).await?;
    let replies: Vec<Reply> = serde_json::from_slice(&response)?;
    ensure!(
        replies.len() == jobs.len(),
        "the writer returned the wrong number of replies"
    );
    Ok(replies)
}

async fn with_writer_timeout<T>(
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let done = timeout(WRITER_RESPONSE_TIMEOUT, work).await.ok();
    done.context("no response within a second")?
}
