//! An instance process: opens a repository, and runs its clients when the parent starts the measurement.

use std::io::BufRead as _;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use rand::seq::IndexedRandom as _;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::bare_axum;
use super::child::MARK;
use super::contender::Contender;
use super::opened::Opened;
use super::orders::{Orders, Record};
use super::plan::DRAIN;
use stock::error::RepositoryError;
use stock::operation::{Operation, Quantity, StockKey};
use stock::repository::StockRepository;
use stock::request::{Change, Request};
use stock::unit_of_work::Answer;

/// Reads orders from standard input, carries them out, and writes the result to standard output. The process ends when
/// its standard input is closed, so that no instance outlives the bench.
///
/// # Errors
///
/// Orders that cannot be read or carried out.
pub(crate) async fn serve() -> anyhow::Result<()> {
    let mut lines = listen();
    let orders = lines.recv().await.context("no orders")?;
    let orders: Orders = serde_json::from_str(&orders)?;
    if orders.contender == Contender::BareAxum {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        println!("{MARK}{}", listener.local_addr()?);
        return Ok(bare_axum::serve(listener).await?);
    }
    let opened = Opened::open(&orders).await?;
    let repository = opened.repository();
    println!("{MARK}ready");
    lines
        .recv()
        .await
        .context("the bench closed standard input before the start")?;
    let mut record = rush(repository.clone(), orders).await?;
    let since = Instant::now();
    opened.close(DRAIN).await?;
    record.drained_ms = u64::try_from(since.elapsed().as_millis())?;
    repository.store().close().await;
    println!("{MARK}{}", serde_json::to_string(&record)?);
    Ok(())
}

/// The lines of standard input. A thread reads them, because such a read cannot be cancelled. It ends the process at
/// the end of the input.
fn listen() -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel(2);
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines().map_while(Result::ok) {
            if sender.blocking_send(line).is_err() {
                break;
            }
        }
        std::process::exit(1);
    });
    receiver
}

async fn rush(repository: Arc<dyn StockRepository>, orders: Orders) -> anyhow::Result<Record> {
    let orders = Arc::new(orders);
    let client = Client {
        repository,
        period: orders.period(),
        orders: orders.clone(),
    };
    let mut clients: JoinSet<_> = (0..orders.clients).map(|_| client.clone().rush()).collect();
    let mut all = Record::new();
    while let Some(one) = clients.join_next().await {
        all.add(one?);
    }
    Ok(all)
}

/// An answered request.
struct Answered {
    sent: Instant,
    took: Duration,
    answer: Result<Answer, RepositoryError>,
}

#[derive(Clone)]
struct Client {
    repository: Arc<dyn StockRepository>,
    orders: Arc<Orders>,
    period: Range<Instant>,
}

impl Client {
    /// Sends the next request as soon as the last one is answered.
    async fn rush(self) -> Record {
        let mut record = Record::new();
        while Instant::now() < self.period.end {
            let answered = self.ask().await;
            if !self.note(answered, &mut record) {
                // Without a pause, refused clients would retry a million times a second.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        }
        record
    }

    async fn ask(&self) -> Answered {
        let sent = Instant::now();
        let answer = self.repository.apply(self.request()).await;
        Answered {
            sent,
            took: sent.elapsed(),
            answer,
        }
    }

    /// Returns whether the request was carried out.
    fn note(&self, answered: Answered, record: &mut Record) -> bool {
        match answered.answer {
            Ok(_) => {
                record.done += 1;
                if answered.sent >= self.period.start {
                    record.times.record(answered.took);
                }
                true
            }
            Err(error) => {
                record.unknown += u64::from(error.code() == "outcome_unknown");
                record.failed += 1;
                record
                    .error
                    .get_or_insert_with(|| format!("{:#}", anyhow::Error::from(error)));
                false
            }
        }
    }

    /// Locks a unit of a random record.
    fn request(&self) -> Request {
        let one = Quantity::new(1).expect("small");
        let variant = self.orders.variants.choose(&mut rand::rng());
        let key = StockKey::new(*variant.expect("a scene has records"), 0);
        Request::one(Change::new(key.expect("it exists"), Operation::Lock, one))
    }
}
