//! Clients with a steady rate of reads, single changes, and baskets.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::eventually;
use tokio::task::JoinHandle;

use crate::support::http::http_client;

/// The pause between two requests. Clients do not wait for answers.
const EVERY: Duration = Duration::from_millis(20);

/// The number of records.
const RECORDS: usize = 4;

/// The answers that the clients got.
#[derive(Debug, Default)]
pub(crate) struct Answered {
    /// The locked units of each record.
    locked: [u64; RECORDS],
    requests: usize,
    /// Units of failed requests, which may have been locked.
    unknown: u64,
    pub(crate) failures: Vec<String>,
    last_failure: Option<Instant>,
}

/// Clients that send requests until they are stopped.
pub(crate) struct Load {
    answered: Arc<Mutex<Answered>>,
    is_over: Arc<AtomicBool>,
    clients: JoinHandle<()>,
}

impl Load {
    /// Creates records with many units, and starts to send requests to `url`.
    pub(crate) async fn start(url: &str) -> Self {
        let http = http_client();
        for variant in 0..RECORDS {
            let record = json!({"product_id": 7, "stock": 1_000_000});
            let made = http
                .put(format!("{url}/v1/stocks/{}/0", variant + 1))
                .json(&record)
                .send()
                .await
                .unwrap();
            assert_eq!(made.status(), 201);
        }
        let (answered, is_over) = (
            Arc::<Mutex<Answered>>::default(),
            Arc::<AtomicBool>::default(),
        );
        let clients = tokio::spawn(ask(http, url.to_owned(), answered.clone(), is_over.clone()));
        Self {
            answered,
            is_over,
            clients,
        }
    }

    /// Waits for this many more successful requests.
    pub(crate) async fn until_answered(&self, requests: usize) {
        let wanted = self.answered.lock().unwrap().requests + requests;
        eventually(Duration::from_secs(30), async || {
            self.answered.lock().unwrap().requests >= wanted
        })
        .await;
    }

    /// Waits until no request has failed for the time `quiet`, for `within` at most.
    pub(crate) async fn until_well_for(&mut self, quiet: Duration, within: Duration) {
        let since = Instant::now();
        eventually(within + quiet, async || {
            let answered = self.answered.lock().unwrap();
            answered.last_failure.is_some_and(|at| at.elapsed() > quiet) || since.elapsed() > within
        })
        .await;
        let last = self.answered.lock().unwrap().last_failure;
        assert!(
            last.is_none_or(|at| at.elapsed() > quiet),
            "requests still fail"
        );
    }

    /// Stops the clients, and waits for their answers.
    pub(crate) async fn end(self) -> Answered {
        self.is_over.store(true, Ordering::SeqCst);
        self.clients.await.unwrap();
        std::mem::take(&mut *self.answered.lock().unwrap())
    }
}

async fn ask(
    http: reqwest::Client,
    url: String,
    answered: Arc<Mutex<Answered>>,
    is_over: Arc<AtomicBool>,
) {
    let mut clients = tokio::task::JoinSet::new();
    let mut ticks = tokio::time::interval(EVERY);
    for number in 0_usize.. {
        ticks.tick().await;
        if is_over.load(Ordering::SeqCst) {
            break;
        }
        clients.spawn(ask_once(
            http.clone(),
            url.clone(),
            number,
            answered.clone(),
        ));
    }
    clients.join_all().await;
}

/// Sends one read, change or basket.
async fn ask_once(
    http: reqwest::Client,
    url: String,
    number: usize,
    answered: Arc<Mutex<Answered>>,
) {
    let record = number % RECORDS;
    let change = |record: usize| json!({"variant_id": record + 1, "warehouse_id": 0, "operation": "lock", "quantity": 1});
    let (request, records) = match number % 3 {
        0 => (
            http.get(format!("{url}/v1/stocks/{}/0", record + 1)),
            vec![],
        ),
        1 => {
            let body = json!({"quantity": 1, "request_id": format!("single-{number}")});
            (
                http.post(format!("{url}/v1/stocks/{}/0/lock", record + 1))
                    .json(&body),
                vec![record],
            )
        }
        _ => {
            let records = vec![record, (record + 1) % RECORDS];
            let operations: Vec<Value> = records.iter().map(|record| change(*record)).collect();
            let body = json!({"request_id": format!("basket-{number}"), "operations": operations});
            (
                http.post(format!("{url}/v1/operations")).json(&body),
                records,
            )
        }
    };
    let answer = request.send().await;
    let mut answered = answered.lock().unwrap();
    match answer {
        Ok(answer) if answer.status() == 200 => {
            answered.requests += 1;
            records
                .iter()
                .for_each(|record| answered.locked[*record] += 1);
        }
        failed => {
            answered.unknown += records.len() as u64;
            answered.failures.push(format!("{number}: {failed:?}"));
            answered.last_failure = Some(Instant::now());
        }
    }
}

impl Answered {
    /// Checks that the records have every answered change, and no others than those that were requested.
    pub(crate) async fn is_all_there(&self, url: &str) {
        let mut locked = 0;
        for (number, answered) in self.locked.iter().enumerate() {
            let url = format!("{url}/v1/stocks/{}/0", number + 1);
            let found = async || {
                let record: Value = http_client()
                    .get(&url)
                    .send()
                    .await
                    .unwrap()
                    .json()
                    .await
                    .unwrap();
                record["locked_stock"].as_u64().unwrap()
            };
            // Another instance may have an older copy for a moment.
            eventually(Duration::from_secs(5), async || found().await >= *answered).await;
            locked += found().await;
        }
        let answered: u64 = self.locked.iter().sum();
        assert!(
            locked <= answered + self.unknown,
            "{locked} units are locked, {answered} were answered: {self:?}"
        );
    }
}
