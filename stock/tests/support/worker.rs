//! A process with a repository, which pauses itself (SIGSTOP) at a given point. The process is this
//! test program, started again with only the test `process`.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use nix::sys::signal::SIGSTOP;
use redlock::{Redlock, RestartGuard};
use stock::domain::operation::{Operation, StockKey};
use stock::domain::request::{Change, Request};
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::{self, StoreOptions};
use testkit::{Child, PATIENCE, RedisServer};
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::support::backends::{leased, leased_with};
use crate::support::failpoints::signal_once_at;
use crate::support::records;

/// Variables of the process: the database, the lock nodes (none for row locks), and the planted
/// bug, if any.
const DATABASE: &str = "STOCK_WORKER_DATABASE";

const NODES: &str = "STOCK_WORKER_NODES";

const PLANTED: &str = "STOCK_WORKER_PLANTED";

/// If this variable is set, the database keeps silent sessions as long as in production.
const LONG_SESSIONS: &str = "STOCK_WORKER_LONG_SESSIONS";

/// The prefix of lines for the test.
const ANSWER: &str = "worker: ";

/// The lease time. It is short, so that tests need not wait long for its end.
pub(crate) const TTL: Duration = Duration::from_secs(2);

/// A lock manager on these servers, with short leases.
pub(crate) fn short_locks(nodes: &str) -> Redlock {
    let builder = Redlock::builder().nodes(nodes.split(',')).ttl(TTL);
    builder.restart_guard(RestartGuard::Off).build().unwrap()
}

pub(crate) fn urls(nodes: &[RedisServer]) -> String {
    nodes
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",")
}

/// The redlock repository of the process.
pub(crate) async fn repository(database: &str, nodes: &str) -> Engine {
    let store = leased_with(
        database,
        StoreOptions {
            lease: TTL,
            ..StoreOptions::default()
        },
    )
    .await;
    Engine::redlock(store, short_locks(nodes))
}

/// The handle of the process. It is killed when dropped.
pub(crate) struct Worker(Child);

impl Worker {
    /// Starts a process with row locks, and with the session settings of production.
    pub(crate) async fn with_row_locks(database: &str) -> Self {
        Self::start(database, "", None).await
    }

    pub(crate) async fn start(database: &str, nodes: &str, planted: Option<&str>) -> Self {
        Self::spawn(Self::command(database, nodes, planted)).await
    }

    /// Starts a process that keeps its rows locked long after its leases have ended.
    pub(crate) async fn with_long_sessions(
        database: &str,
        nodes: &str,
        planted: Option<&str>,
    ) -> Self {
        let mut command = Self::command(database, nodes, planted);
        command.env(LONG_SESSIONS, "on");
        Self::spawn(command).await
    }

    fn command(database: &str, nodes: &str, planted: Option<&str>) -> Command {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .args([
                "--exact",
                "support::worker::process",
                "--ignored",
                "--nocapture",
            ])
            .env(DATABASE, database)
            .env(NODES, nodes)
            .envs(planted.map(|planted| (PLANTED, planted)));
        command
    }

    async fn spawn(mut command: Command) -> Self {
        let worker = Self(Child::spawn(&mut command).unwrap());
        assert_eq!(worker.answer().await, "ready");
        worker
    }

    /// Tells the process to lock single units of these records until it was paused at this point,
    /// but `most` at most. The answer comes after that.
    pub(crate) async fn lock(&self, keys: &[StockKey], at: &str, most: u64) {
        let variants: Vec<_> = keys.iter().map(|key| key.variant_id.to_string()).collect();
        let line = format!("{} {at} {most}", variants.join(","));
        self.0.say(&line).await.unwrap();
    }

    /// Waits until the process is paused.
    pub(crate) async fn stopped(&self) {
        self.0.paused(PATIENCE).await.unwrap();
    }

    pub(crate) fn resume(&self) {
        self.0.resume().unwrap();
    }

    /// Waits for the answer: the number of locked units of each record.
    pub(crate) async fn locked(&self) -> u64 {
        self.answer().await.parse().unwrap()
    }

    async fn answer(&self) -> String {
        let answer = self.0.line_after(ANSWER, PATIENCE);
        answer.await.unwrap()
    }
}

/// The process itself.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "no test: other tests start it as a process"]
async fn process() {
    let Ok(database) = std::env::var(DATABASE) else {
        return;
    };
    if let Ok(planted) = std::env::var(PLANTED) {
        fail::cfg(planted, "return").unwrap();
    }
    let nodes = std::env::var(NODES).unwrap();
    let repository: Arc<dyn StockRepository> = match &*nodes {
        "" => Arc::new(Engine::row_lock(
            store::open(&database.parse().unwrap()).await.unwrap(),
        )),
        nodes if std::env::var_os(LONG_SESSIONS).is_some() => {
            Arc::new(Engine::redlock(leased(&database).await, short_locks(nodes)))
        }
        nodes => Arc::new(repository(&database, nodes).await),
    };
    println!("{ANSWER}ready");
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await.unwrap() {
        let words: Vec<_> = line.split(' ').collect();
        let keys = words[0]
            .split(',')
            .map(|variant| StockKey::new(variant.parse().unwrap(), 0).unwrap());
        let changes: Vec<_> = keys
            .map(|key| Change::new(key, Operation::Lock, records::quantity(1)))
            .collect();
        let stopped = signal_once_at(words[1], SIGSTOP);
        let (mut locked, most) = (0, words[2].parse::<u64>().unwrap());
        while locked < most && !stopped.load(Ordering::SeqCst) {
            repository
                .apply(Request::batch(changes.clone()))
                .await
                .unwrap();
            locked += 1;
        }
        println!("{ANSWER}{locked}");
    }
}
