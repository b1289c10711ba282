//! A process with the resident repository. It sells a record until it is stopped, and reports the
//! answers. The process is this test program, started again with only the test `process`.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::sys::signal::{SIGKILL, SIGSTOP};
use stock::domain::operation::{Operation, StockKey};
use stock::domain::request::{Change, Request, RequestId};
use stock::internals::repository::ResidentConfig;
use stock::internals::repository::{Resident, StockRepository};
use stock::internals::store::StoreOptions;
use testkit::{Child, PATIENCE};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio_util::task::AbortOnDropHandle;

use crate::support::backends::leased_with;
use crate::support::failpoints::signal_once_at;
use crate::support::records;
use crate::support::worker::{TTL, short_locks};

/// Variables of the process: the database and the Redis.
const DATABASE: &str = "STOCK_SELLER_DATABASE";

const REDIS: &str = "STOCK_SELLER_REDIS";

/// The prefixes of lines for the test.
const READY: &str = "seller: ready";

const ANSWERED: &str = "seller: answered ";

/// The number of concurrent requests.
pub(crate) const CLIENTS: usize = 8;

/// The servers of the instances. The Redis is also the lock node.
pub(crate) struct Place {
    pub(crate) database: String,
    pub(crate) redis: String,
}

impl Place {
    pub(crate) async fn open(&self) -> Resident {
        let store = leased_with(
            &self.database,
            StoreOptions {
                lease: TTL,
                ..StoreOptions::default()
            },
        )
        .await;
        let config = ResidentConfig::new(&*self.redis);
        let resident = Resident::open(store, short_locks(&self.redis), config);
        resident.await.unwrap()
    }
}

/// What happens to the process when it reaches a given point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Killed,
    Stopped,
}

/// The handle of the process. It is killed when dropped.
pub(crate) struct Seller {
    child: Arc<Child>,
    answered: AbortOnDropHandle<Vec<RequestId>>,
}

impl Seller {
    pub(crate) async fn start(place: &Place) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([
            "--exact",
            "support::seller::process",
            "--ignored",
            "--nocapture",
        ]);
        command
            .env(DATABASE, &place.database)
            .env(REDIS, &place.redis);
        let child = Arc::new(Child::spawn(&mut command).unwrap());
        child.line_after(READY, PATIENCE).await.unwrap();
        let answered = AbortOnDropHandle::new(tokio::spawn(answered_by(child.clone())));
        Self { child, answered }
    }

    /// Starts to sell single units.
    pub(crate) async fn sell(&self, key: StockKey) {
        let line = format!("sell {}", key.variant_id);
        self.child.say(&line).await.unwrap();
    }

    /// Waits until the process has been killed or paused at this point.
    pub(crate) async fn interrupt_at(&self, moment: &str, fate: Fate) {
        self.child.say(&format!("{fate:?} {moment}")).await.unwrap();
        let within = Duration::from_secs(20);
        match fate {
            Fate::Killed => assert!(!self.child.ended(within).await.unwrap().success()),
            Fate::Stopped => self.child.paused(within).await.unwrap(),
        }
    }

    pub(crate) fn resume(&self) {
        self.child.resume().unwrap();
    }

    /// Ends the sale, and returns the answered requests.
    pub(crate) async fn end(&mut self) -> Vec<RequestId> {
        self.child.close_input().await;
        self.child.ended(PATIENCE).await.unwrap();
        (&mut self.answered).await.unwrap()
    }
}

/// Reads the lines of the process until it ends.
async fn answered_by(child: Arc<Child>) -> Vec<RequestId> {
    let mut answered = Vec::new();
    while let Some(line) = child.line().await {
        if let Some(id) = line.strip_prefix(ANSWERED) {
            answered.push(RequestId::new(id).unwrap());
        }
    }
    answered
}

/// The process itself.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "no test: other tests start it as a process"]
async fn process() {
    let Ok(database) = std::env::var(DATABASE) else {
        return;
    };
    let place = Place {
        database,
        redis: std::env::var(REDIS).unwrap(),
    };
    let resident = Arc::new(place.open().await);
    println!("{READY}");
    let is_over = Arc::new(AtomicBool::new(false));
    let mut clients = tokio::task::JoinSet::new();
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await.unwrap() {
        match line.split_once(' ') {
            Some(("sell", variant)) => {
                let key = StockKey::new(variant.parse().unwrap(), 0).unwrap();
                (0..CLIENTS)
                    .for_each(|_| drop(clients.spawn(buy(resident.clone(), key, is_over.clone()))));
            }
            Some(("Killed", moment)) => drop(signal_once_at(moment, SIGKILL)),
            Some(("Stopped", moment)) => drop(signal_once_at(moment, SIGSTOP)),
            _ => panic!("unknown command: {line}"),
        }
    }
    is_over.store(true, Ordering::SeqCst);
    clients.join_all().await;
    resident.close(PATIENCE).await.unwrap();
}

async fn buy(resident: Arc<Resident>, key: StockKey, is_over: Arc<AtomicBool>) {
    while !is_over.load(Ordering::SeqCst) {
        let id = RequestId::generate();
        let request =
            Request::one(Change::new(key, Operation::Lock, records::quantity(1))).id(id.clone());
        // The database ends the connections of a paused process, so some requests must be repeated.
        while resident.apply(request.clone()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        println!("{ANSWERED}{id}");
        // A pause between requests, because the test reads every line.
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
