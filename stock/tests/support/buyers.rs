//! Buyers who send requests to `stock serve` until they are stopped, and the tally of the
//! responses.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use testkit::eventually_within;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

use crate::support::cluster::ELECTION;
use crate::support::records::fresh_order;
use crate::support::service::{Answer, Client};

/// How often a hasty buyer sends a request whose outcome stays unknown.
const ATTEMPTS: usize = 20;

/// When a buyer sends requests, and what the buyer does after a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Buyer {
    /// Sends a request every 20 ms, and does not wait for responses. Never retries, so failures are
    /// in the tally.
    Steady,
    /// Pauses before each request, which leaves the processors to the servers. Retries after 503
    /// for the time of an election. Each request must succeed in the end.
    Patient,
    /// Sends one request after another. Accepts 503, and retries only while the outcome is unknown.
    Hasty,
}

/// A request for variants in warehouse 0. All but `Read` lock one unit of each variant.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Wish {
    Read(u64),
    Single(u64),
    Basket([u64; 2]),
    /// A basket with an order id, so that its units get holds.
    HeldBasket([u64; 2]),
    Order([u64; 2]),
}

/// The outcomes of all requests.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) successes: Vec<Success>,
    pub(crate) failures: Vec<Failure>,
}

#[derive(Debug)]
pub(crate) struct Success {
    /// The id of the request, and of its order.
    pub(crate) id: String,
    pub(crate) wish: Wish,
    pub(crate) response: Value,
}

/// A request that may have been applied.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) wish: Wish,
    pub(crate) reason: String,
    pub(crate) at: Instant,
}

/// Buyers with one tally.
#[derive(Default)]
pub(crate) struct Buyers {
    pub(crate) tally: Arc<Mutex<Tally>>,
    is_over: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Buyers {
    /// Starts a buyer. `wish` gets the number of each request.
    pub(crate) fn add(
        &mut self,
        buyer: Buyer,
        client: &Client,
        wish: impl Fn(u64) -> Wish + Send + 'static,
    ) {
        let client = client.clone();
        let tally = self.tally.clone();
        let is_over = self.is_over.clone();
        self.tasks.push(tokio::spawn(async move {
            let mut in_flight = JoinSet::new();
            let mut ticks = tokio::time::interval(Duration::from_millis(20));
            for number in (0..).take_while(|_| !is_over.load(SeqCst)) {
                let purchase = buy(buyer, client.clone(), wish(number), tally.clone());
                if buyer == Buyer::Steady {
                    in_flight.spawn(purchase);
                    ticks.tick().await;
                } else {
                    purchase.await;
                }
            }
            in_flight.join_all().await;
        }));
    }

    /// Waits for this many more successful requests.
    pub(crate) async fn until_served(&self, requests: usize, within: Duration) {
        let served = || self.tally.lock().unwrap().successes.len();
        let goal = served() + requests;
        eventually_within(within, async || {
            let has_failed = self.tasks.iter().any(JoinHandle::is_finished);
            assert!(!has_failed, "a buyer has failed");
            served() >= goal
        })
        .await;
    }

    /// Stops the buyers, and waits for their last responses.
    pub(crate) async fn end(self) -> Tally {
        self.is_over.store(true, SeqCst);
        for task in self.tasks {
            task.await.unwrap();
        }
        std::mem::take(&mut *self.tally.lock().unwrap())
    }
}

impl Tally {
    /// The successful requests that have locked a unit of this variant.
    pub(crate) fn sold(&self, variant: u64) -> impl Iterator<Item = &Success> {
        let has_variant = move |success: &&Success| success.wish.locks().contains(&variant);
        self.successes.iter().filter(has_variant)
    }
}

impl Wish {
    /// The variants of which it locks a unit.
    pub(crate) fn locks(&self) -> &[u64] {
        match self {
            Self::Read(_) => &[],
            Self::Single(variant) => std::slice::from_ref(variant),
            Self::Basket(variants) | Self::HeldBasket(variants) | Self::Order(variants) => variants,
        }
    }

    fn request(self, client: &Client, id: &str) -> RequestBuilder {
        let post = |path: &str, body: Value| client.ask(Method::POST, path).json(&body);
        match self {
            Self::Read(variant) => client.ask(Method::GET, &format!("/v1/stocks/{variant}/0")),
            Self::Single(variant) => {
                let body = json!({"request_id": id, "quantity": 1});
                post(&format!("/v1/stocks/{variant}/0/lock"), body)
            }
            Self::Basket(variants) | Self::HeldBasket(variants) => {
                let order = matches!(self, Self::HeldBasket(_)).then_some(id);
                let lock = |variant| json!({"variant_id": variant, "operation": "lock", "quantity": 1, "order_id": order});
                let body = json!({"request_id": id, "operations": variants.map(lock)});
                post("/v1/operations", body)
            }
            Self::Order(variants) => {
                let lines = variants.map(|variant| json!({"variant_id": variant, "quantity": 1}));
                let body = json!({"request_id": id, "lines": lines});
                post(&format!("/v1/orders/{id}/lock"), body)
            }
        }
    }
}

/// Sends one request with the retries of this buyer, and adds its outcome to the tally.
async fn buy(buyer: Buyer, client: Client, wish: Wish, tally: Arc<Mutex<Tally>>) {
    let id = fresh_order().to_string();
    let request = || wish.request(&client, &id);
    let outcome = match buyer {
        Buyer::Steady => once(request()).await.map(Some),
        Buyer::Patient => Ok(Some(until_available(request).await)),
        Buyer::Hasty => Ok(until_known(request).await),
    };
    let mut tally = tally.lock().unwrap();
    match outcome {
        Ok(Some(response)) => tally.successes.push(Success { id, wish, response }),
        Ok(None) => {}
        Err(reason) => {
            let at = Instant::now();
            tally.failures.push(Failure { wish, reason, at });
        }
    }
}

async fn once(request: RequestBuilder) -> Result<Value, String> {
    match request.send().await {
        Ok(response) if response.status() == 200 => Ok(Answer::of(response).await.body),
        failed => Err(format!("{failed:?}")),
    }
}

async fn until_available(request: impl Fn() -> RequestBuilder) -> Value {
    let began = Instant::now();
    loop {
        sleep(Duration::from_millis(50)).await;
        let response = Answer::of(request().send().await.unwrap()).await;
        if response.status != 503 || began.elapsed() > ELECTION {
            return response.ok();
        }
    }
}

/// Returns `None` if the request was certainly not applied.
async fn until_known(request: impl Fn() -> RequestBuilder) -> Option<Value> {
    let mut may_be_applied = false;
    for _ in 0..ATTEMPTS {
        let response = Answer::of(request().send().await.unwrap()).await;
        if response.status == 200 {
            return Some(response.body);
        }
        may_be_applied |= response.body["code"] == "outcome_unknown";
        if !may_be_applied {
            assert_eq!(response.status, 503, "{response:?}");
            return None;
        }
    }
    panic!("the outcome stays unknown after {ATTEMPTS} attempts");
}
