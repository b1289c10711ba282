//! The change feed: how soon a change reaches a waiting consumer, and what consumers cost the writers.
//!
//! The service, its writers and its consumers run in this process, and talk over HTTP. The id of each request has the
//! time at which it was sent.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Request, header};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde::Deserialize;
use stock::instance::{Instance, Mode};
use stock::service::BoundListener;
use stock::settings::Settings;
use tokio::task::JoinSet;

use super::database::{Database, PLENTY};
use super::plan::WARM_UP;
use super::ratio::median;
use super::times::Times;

const WRITERS: usize = 64;

/// The first one is the base of the ratios.
const CASES: [Case; 4] = [
    Case::new("no consumer", 0, 1),
    Case::new("one consumer", 1, 1),
    Case::new("three consumers", 3, 1),
    Case::new("three, half are repeats", 3, 2),
];

#[derive(Clone, Copy)]
struct Case {
    name: &'static str,
    consumers: usize,
    /// How often each request is sent.
    sends: u64,
}

impl Case {
    const fn new(name: &'static str, consumers: usize, sends: u64) -> Self {
        Self {
            name,
            consumers,
            sends,
        }
    }
}

/// The figures of one case in one round.
struct Figures {
    /// Answered requests a second, with the repeated ones.
    rate: f64,
    /// From the sending of a request until a consumer has its change.
    delays: Times,
}

/// Measures all cases in turn, round after round. Returns a table.
pub(crate) async fn run(
    url: &str,
    nodes: &[String],
    rounds: usize,
    length: Duration,
) -> anyhow::Result<String> {
    let database = Database::open(url).await?;
    let server = database.check_durable().await?;
    let settings = Settings::from_variables(&[
        ("DATABASE_URL", url),
        ("REDLOCK_NODES", &nodes.join(",")),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("STOCK_BIND", "127.0.0.1:0"),
    ])?;
    let mut measured = CASES.map(|_| Vec::new());
    for round in 1..=rounds {
        for (case, figures) in CASES.iter().zip(&mut measured) {
            eprintln!("feed, round {round} of {rounds}: {}", case.name);
            let variant = database.new_records(1, PLENTY).await?[0];
            figures.push(measure(&settings, variant, *case, length).await?);
        }
    }
    database.close().await;
    table(&server, &measured)
}

/// Runs one case on a service of its own.
async fn measure(
    settings: &Settings,
    variant: u64,
    case: Case,
    length: Duration,
) -> anyhow::Result<Figures> {
    let listener = BoundListener::take(settings).await?;
    // Opened as a demo, because the database of the bench has no agreed lock nodes.
    let instance = Arc::new(Instance::open(settings, Mode::Demo).await?);
    let service = listener.open(instance.clone(), Mode::Demo);
    let sale = Sale {
        client: Client::builder(TokioExecutor::new()).build_http(),
        url: service.url().to_owned(),
        variant,
        began: Instant::now(),
        length: WARM_UP + length,
    };
    let figures = sale.run(case).await;
    service.close().await;
    instance.close(Duration::from_secs(10)).await;
    figures
}

#[derive(Clone)]
struct Sale {
    client: Client<HttpConnector, Body>,
    url: String,
    variant: u64,
    began: Instant,
    /// With the warm-up.
    length: Duration,
}

#[derive(Deserialize)]
struct ChangeList {
    items: Vec<Change>,
    next_cursor: String,
}

#[derive(Deserialize)]
struct Change {
    request_id: String,
}

impl Sale {
    async fn run(self, case: Case) -> anyhow::Result<Figures> {
        let cursor = self.changes("").await?.next_cursor;
        let follow = |_| self.clone().follow(cursor.clone());
        let consumers: JoinSet<_> = (0..case.consumers).map(follow).collect();
        let write = |writer| self.clone().write(writer, case.sends);
        let writers: JoinSet<_> = (0..WRITERS).map(write).collect();
        let mut answered = 0;
        for requests in writers.join_all().await {
            answered += requests?;
        }
        self.order(&format!("{}-end", self.variant)).await?;
        let mut delays = Times::new();
        for times in consumers.join_all().await {
            delays.add(&times?);
        }
        let seconds = self.length.saturating_sub(WARM_UP).as_secs_f64();
        Ok(Figures {
            rate: answered as f64 / seconds,
            delays,
        })
    }

    /// Orders until the end of the sale. Returns how many requests were sent after the warm-up.
    async fn write(self, writer: usize, sends: u64) -> anyhow::Result<u64> {
        let mut answered = 0;
        while self.began.elapsed() < self.length {
            let sent = self.began.elapsed();
            let id = format!("{}-{writer}-{}", self.variant, sent.as_micros());
            for _ in 0..sends {
                self.order(&id).await?;
            }
            if sent >= WARM_UP {
                answered += sends;
            }
        }
        Ok(answered)
    }

    /// Reads all changes up to the last order of the sale. Returns their delays.
    async fn follow(self, mut cursor: String) -> anyhow::Result<Times> {
        let mut delays = Times::new();
        loop {
            let list = self.changes(&format!("?wait=60&after={cursor}")).await?;
            ensure!(!list.items.is_empty(), "the feed has stopped at {cursor}");
            let received = self.began.elapsed();
            for change in list.items {
                let sent = match change.request_id.rsplit_once('-') {
                    Some((_, "end")) => return Ok(delays),
                    Some((_, micros)) => micros.parse().map(Duration::from_micros).ok(),
                    None => None,
                };
                if let Some(sent) = sent.filter(|sent| *sent >= WARM_UP) {
                    delays.record(received.saturating_sub(sent));
                }
            }
            cursor = list.next_cursor;
        }
    }

    async fn order(&self, id: &str) -> anyhow::Result<Bytes> {
        let body = format!(r#"{{"quantity": 1, "request_id": "{id}"}}"#);
        let request = Request::post(format!("{}/v1/stocks/{}/0/lock", self.url, self.variant))
            .header(header::CONTENT_TYPE, "application/json");
        self.send(request.body(Body::from(body))?).await
    }

    async fn changes(&self, query: &str) -> anyhow::Result<ChangeList> {
        let request = Request::get(format!("{}/v1/changes{query}", self.url));
        let body = self.send(request.body(Body::empty())?).await?;
        Ok(serde_json::from_slice(&body)?)
    }

    async fn send(&self, request: Request<Body>) -> anyhow::Result<Bytes> {
        let response = self.client.request(request).await;
        let response = response.context("the service does not answer")?;
        let status = response.status();
        let body = to_bytes(Body::new(response.into_body()), usize::MAX).await?;
        let text = || String::from_utf8_lossy(&body);
        ensure!(status.is_success(), "{status}: {}", text());
        Ok(body)
    }
}

/// Rates and ratios are medians of the rounds. Delays are those of all rounds.
fn table(server: &str, measured: &[Vec<Figures>]) -> anyhow::Result<String> {
    let mut table = format!(
        "The change feed on {server}: one record, {WRITERS} writers over HTTP\n\
         {:<26}{:>12}{:>8}{:>10}{:>10}\n",
        "", "requests/s", "ratio", "p50 ms", "p99 ms"
    );
    for (case, rounds) in CASES.iter().zip(measured) {
        let rate = median(rounds.iter().map(|round| round.rate).collect());
        let with_base = rounds.iter().zip(&measured[0]);
        let ratio = median(
            with_base
                .map(|(round, base)| round.rate / base.rate)
                .collect(),
        );
        write!(table, "{:<26}{rate:>12.0}{ratio:>8.2}", case.name)?;
        let mut delays = Times::new();
        for round in rounds {
            delays.add(&round.delays);
        }
        if case.consumers > 0 {
            let (p50, p99) = (delays.percentile(50.0), delays.percentile(99.0));
            write!(table, "{p50:>10.0}{p99:>10.0}")?;
        }
        table.push('\n');
    }
    Ok(table)
}
