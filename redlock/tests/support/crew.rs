//! Workers that distribute names, each with a manager of its own, and a record of their tasks. The
//! bench uses this file too.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use redlock::internals::{NodeError, NodeStatus, Peers, Request, Responder};
use redlock::{Assignment, Builder, Cause, Node};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

/// How long a task takes to stop.
const STOPPING: Duration = Duration::from_millis(200);

/// Returns the settings and the nodes of the worker with this number.
type Manager = dyn Fn(u64, &Wire) -> Builder + Send + Sync;

pub(crate) struct Crew {
    names: Vec<String>,
    manager: Box<Manager>,
    workers: BTreeMap<u64, Worker>,
    started: u64,
    board: Board,
    requests: Arc<AtomicU32>,
}

struct Worker {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
    wire: Wire,
}

/// What has happened since the last look.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// How many tasks have started.
    pub(crate) count: usize,
    /// The longest time between two tasks of a name.
    pub(crate) longest_gap: Duration,
}

#[derive(Clone, Default)]
struct Board(Arc<Mutex<Tasks>>);

#[derive(Default)]
struct Tasks {
    /// The worker that runs the task of each name.
    running: BTreeMap<String, u64>,
    ended: BTreeMap<String, Instant>,
    moves: Moves,
    overlaps: Vec<String>,
}

impl Crew {
    pub(crate) fn new(
        names: impl IntoIterator<Item = String>,
        manager: impl Fn(u64, &Wire) -> Builder + Send + Sync + 'static,
    ) -> Self {
        Self {
            names: names.into_iter().collect(),
            manager: Box::new(manager),
            workers: BTreeMap::new(),
            started: 0,
            board: Board::default(),
            requests: Arc::default(),
        }
    }

    /// Starts a worker, and returns its number.
    pub(crate) fn start(&mut self) -> u64 {
        let number = self.started;
        self.started += 1;
        let wire = Wire {
            requests: Arc::clone(&self.requests),
            ..Wire::default()
        };
        let redlock = (self.manager)(number, &wire).build();
        let distribution = redlock.expect("valid settings").distribute(&self.names);
        let (stop, stopped) = oneshot::channel();
        let board = self.board.clone();
        let task = tokio::spawn(async move {
            let working = distribution.until(stopped).run(async |name| {
                let _running = board.start(name, number);
                name.stopping().await;
                sleep(STOPPING).await;
                Ok::<_, std::convert::Infallible>(())
            });
            let Ok(()) = working.await.expect("the worker can join");
        });
        self.workers.insert(number, Worker { stop, task, wire });
        number
    }

    /// Stops a worker gracefully, and waits for its end.
    pub(crate) async fn stop(&mut self, number: u64) {
        let Worker { stop, task, .. } = self.workers.remove(&number).expect("it runs");
        drop(stop);
        task.await.expect("it ends without a panic");
    }

    /// Ends a worker at once. The nodes hear nothing more from it.
    pub(crate) async fn crash(&mut self, number: u64) {
        let worker = self.workers.remove(&number).expect("it runs");
        worker.wire.is_dead.store(true, Ordering::Relaxed);
        worker.task.abort();
        let _ = worker.task.await;
    }

    /// Sets whether a worker fails to lock names, although it stays a member.
    pub(crate) fn set_unable_to_lock(&self, number: u64, is_unable: bool) {
        let wire = &self.workers[&number].wire;
        wire.cannot_lock.store(is_unable, Ordering::Relaxed);
    }

    /// Returns the numbers of the workers, oldest first.
    pub(crate) fn workers(&self) -> Vec<u64> {
        self.workers.keys().copied().collect()
    }

    /// Returns how many tasks each worker runs, oldest first.
    pub(crate) fn counts(&self) -> Vec<usize> {
        let tasks = self.board.lock();
        assert!(tasks.overlaps.is_empty(), "{:?}", tasks.overlaps);
        let count = |worker| tasks.running.values().filter(|by| *by == worker).count();
        self.workers.keys().map(count).collect()
    }

    /// Waits until every name has a task and the counts differ by at most one, and returns how long
    /// that took.
    pub(crate) async fn balanced(&self) -> Duration {
        let start = Instant::now();
        loop {
            let counts = self.counts();
            let least = counts.iter().min().copied().unwrap_or_default();
            let is_even = counts.iter().all(|count| *count <= least + 1);
            if is_even && counts.iter().sum::<usize>() == self.names.len() {
                return start.elapsed();
            }
            assert!(start.elapsed() < Duration::from_secs(90), "{counts:?}");
            sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) fn take_moves(&self) -> Moves {
        std::mem::take(&mut self.board.lock().moves)
    }

    /// Returns how many requests all nodes together have got since the last call.
    pub(crate) fn take_requests(&self) -> u32 {
        self.requests.swap(0, Ordering::Relaxed)
    }
}

impl Board {
    fn lock(&self) -> MutexGuard<'_, Tasks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn start<'a>(&'a self, name: &'a Assignment, worker: u64) -> Running<'a> {
        let (mut tasks, name) = (self.lock(), name.name());
        if let Some(other) = tasks.running.insert(name.to_owned(), worker) {
            tasks
                .overlaps
                .push(format!("{other} and {worker} run {name}"));
        }
        let gap = tasks.ended.get(name).map(Instant::elapsed);
        tasks.moves.count += 1;
        tasks.moves.longest_gap = tasks.moves.longest_gap.max(gap.unwrap_or_default());
        Running { board: self, name }
    }
}

struct Running<'a> {
    board: &'a Board,
    name: &'a str,
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let mut tasks = self.board.lock();
        tasks.running.remove(self.name);
        tasks.ended.insert(self.name.to_owned(), Instant::now());
    }
}

/// Lies between one worker and its nodes, where it counts requests and makes them fail.
#[derive(Clone, Debug, Default)]
pub(crate) struct Wire {
    requests: Arc<AtomicU32>,
    is_dead: Arc<AtomicBool>,
    cannot_lock: Arc<AtomicBool>,
}

impl Wire {
    /// Adds `nodes` to `builder`, behind this wire.
    pub(crate) fn connect(
        &self,
        builder: Builder,
        nodes: impl IntoIterator<Item = impl Node>,
    ) -> Builder {
        let wired = nodes.into_iter().map(|node| Wired(node, self.clone()));
        wired.fold(builder, Builder::node)
    }
}

#[derive(Debug)]
struct Wired<N>(N, Wire);

impl<N: Node> Node for Wired<N> {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn join(&self, peers: &Peers) {
        self.0.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        let Self(node, wire) = self;
        let locks_name = matches!(&request, Request::Acquire { claim, .. } if !claim.is_shared());
        if wire.is_dead.load(Ordering::Relaxed)
            || locks_name && wire.cannot_lock.load(Ordering::Relaxed)
        {
            return responder.send(Err(NodeError::unsent(Cause::Refused, "cut off")));
        }
        wire.requests.fetch_add(1, Ordering::Relaxed);
        node.send(request, responder);
    }

    fn status(&self) -> NodeStatus {
        self.0.status()
    }

    fn is_simulated(&self) -> bool {
        self.0.is_simulated()
    }
}
