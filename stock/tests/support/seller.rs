//! A process with the resident repository. It sells a record until it is stopped, and reports the
//! answers. The process is this test program, started again with only the test `process`.

use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::sys::signal::raise;
use redlock::{Redlock, RestartGuard};
use rustix::process::{Pid, Signal, kill_process};
use stock::operation::{Operation, StockKey};
use stock::repository::resident::ResidentConfig;
use stock::repository::{Resident, StockRepository};
use stock::request::{Change, Request, RequestId};
use stock::store::Access;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::task::JoinHandle;

use crate::support::backends::leased_with;
use crate::support::records;

/// Variables of the process: the database and the Redis.
const DATABASE: &str = "STOCK_SELLER_DATABASE";

const REDIS: &str = "STOCK_SELLER_REDIS";

/// The prefixes of lines for the test.
const READY: &str = "seller: ready";

const ANSWERED: &str = "seller: answered ";

/// The lease time. It is short, so that tests need not wait long for its end.
pub(crate) const TTL: Duration = Duration::from_secs(2);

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
            Access {
                lease: TTL,
                ..Access::default()
            },
        )
        .await;
        let locks = Redlock::builder()
            .nodes([&*self.redis])
            .ttl(TTL)
            .restart_guard(RestartGuard::Off);
        Resident::open(
            store,
            locks.build().unwrap(),
            ResidentConfig::new(&*self.redis),
        )
        .await
        .unwrap()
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
    child: Child,
    input: ChildStdin,
    answered: Arc<Mutex<Vec<RequestId>>>,
    reading: JoinHandle<()>,
    fate: Option<Fate>,
}

impl Seller {
    pub(crate) async fn start(place: &Place) -> Self {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", "support::seller::process", "--nocapture"]);
        command
            .env(DATABASE, &place.database)
            .env(REDIS, &place.redis);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let input = child.stdin.take().unwrap();
        while !lines
            .next_line()
            .await
            .unwrap()
            .expect("the process has ended")
            .contains(READY)
        {}
        let answered = Arc::new(Mutex::new(Vec::new()));
        let told = answered.clone();
        let reading = tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                if let Some(id) = line.strip_prefix(ANSWERED) {
                    told.lock().unwrap().push(RequestId::new(id).unwrap());
                }
            }
        });
        Self {
            child,
            input,
            answered,
            reading,
            fate: None,
        }
    }

    /// Starts to sell single units.
    pub(crate) async fn sell(&mut self, key: StockKey) {
        self.say(&format!("sell {}", key.variant_id)).await;
    }

    /// Chooses the point at which the process is killed or paused.
    pub(crate) async fn meet(&mut self, moment: &str, fate: Fate) {
        self.say(&format!("{fate:?} {moment}")).await;
        self.fate = Some(fate);
    }

    /// Waits until the process has reached the point.
    pub(crate) async fn has_met(&mut self) {
        let wanted = if self.fate == Some(Fate::Killed) {
            ['Z', 'X']
        } else {
            ['T', 't']
        };
        let stat = format!("/proc/{}/stat", self.pid().as_raw_nonzero());
        let is_so = async || match tokio::fs::read_to_string(&stat).await {
            Ok(stat) => stat
                .rsplit(')')
                .next()
                .unwrap()
                .trim_start()
                .starts_with(wanted),
            Err(_) => true,
        };
        testkit::eventually(Duration::from_secs(20), is_so).await;
    }

    pub(crate) fn resume(&self) {
        kill_process(self.pid(), Signal::CONT).unwrap();
    }

    /// Stops the sale, if possible, and returns the answered requests.
    pub(crate) async fn end(&mut self) -> Vec<RequestId> {
        if self.fate != Some(Fate::Killed) {
            self.say("end").await;
        }
        tokio::time::timeout(Duration::from_secs(60), self.child.wait())
            .await
            .unwrap()
            .unwrap();
        (&mut self.reading).await.unwrap();
        std::mem::take(&mut self.answered.lock().unwrap())
    }

    async fn say(&mut self, line: &str) {
        self.input
            .write_all(format!("{line}\n").as_bytes())
            .await
            .unwrap();
    }

    fn pid(&self) -> Pid {
        let id = i32::try_from(self.child.id().expect("the process has not been awaited")).unwrap();
        Pid::from_raw(id).unwrap()
    }
}

/// The work of the process.
pub(crate) async fn work() {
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
            Some(("Killed", moment)) => once(moment, nix::sys::signal::SIGKILL),
            Some(("Stopped", moment)) => once(moment, nix::sys::signal::SIGSTOP),
            _ => break,
        }
    }
    is_over.store(true, Ordering::SeqCst);
    clients.join_all().await;
    resident.close(Duration::from_secs(30)).await.unwrap();
}

async fn buy(resident: Arc<Resident>, key: StockKey, is_over: Arc<AtomicBool>) {
    while !is_over.load(Ordering::SeqCst) {
        let id = RequestId::make();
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

/// Sends a signal to this thread when it first reaches a point. Another thread of the process could get the signal too
/// late.
fn once(moment: &str, signal: nix::sys::signal::Signal) {
    let done = AtomicBool::new(false);
    let send = move || {
        if !done.swap(true, Ordering::SeqCst) {
            raise(signal).unwrap();
        }
    };
    fail::cfg_callback(moment, send).unwrap();
}

/// The process itself. Does nothing in a normal test run.
#[tokio::test(flavor = "multi_thread")]
async fn process() {
    work().await;
}
