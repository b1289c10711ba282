//! A stock instance as a process: a repository with given nodes and a database. It answers requests
//! as lines of text, and can pause itself (SIGSTOP) at a given point.

mod orders;
mod requests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use nix::sys::signal::{Signal, raise};
use redlock::{Redlock, RestartGuard};
use stock::domain::operation::StockKey;
use stock::domain::unit_of_work;
use stock::internals::repository::RepositoryError;
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::store::{self, Locking, StoreOptions};
use tokio::io::{AsyncBufReadExt, BufReader};

pub(crate) use self::orders::{
    Answer, Ask, Call, Cart, Checkout, Key, Kind, Levels, Line, NO_ANSWER, Orders, Outcome, Part,
    Question, WholeOrder,
};
use crate::child::READY;
use crate::client::plant;

/// The argument that makes this program an instance.
pub const ROLE: &str = "instance";

/// The longest wait for a lease. It is short, so that a buyer can soon try another instance.
const WAIT: Duration = Duration::from_secs(5);

/// One of the repositories.
enum Repository {
    Redlocked(Engine, Redlock),
    RowLock(Engine),
}

impl Repository {
    fn face(&self) -> &dyn StockRepository {
        match self {
            Self::Redlocked(repository, _) => repository,
            Self::RowLock(repository) => repository,
        }
    }

    async fn close(&self) {
        if let Self::Redlocked(repository, redlock) = self {
            repository.close().await;
            redlock.close(Duration::from_secs(5)).await;
        }
    }
}

/// Reads orders and requests from standard input until it ends, and writes answers to standard
/// output.
///
/// # Errors
///
/// Orders that cannot be read or carried out.
pub async fn serve() -> anyhow::Result<()> {
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let orders: Orders = serde_json::from_str(&lines.next_line().await?.context("no orders")?)?;
    plant(orders.bug.as_deref())?;
    let repository = Arc::new(open(&orders).await?);
    println!("{READY}");
    while let Some(line) = lines.next_line().await? {
        let Ask { number, question } = serde_json::from_str(&line)?;
        tokio::spawn(answer(repository.clone(), number, question));
    }
    repository.close().await;
    Ok(())
}

async fn open(orders: &Orders) -> anyhow::Result<Repository> {
    let ttl = Duration::from_millis(orders.ttl_ms);
    let locking = match orders.kind {
        Kind::Redlock => Locking::Leases,
        Kind::RowLock => Locking::RowLocks,
    };
    let store_options = StoreOptions {
        lease: ttl,
        locking,
        ..StoreOptions::default()
    };
    let store = store::open_with(&orders.database.parse()?, store_options).await?;
    if orders.kind == Kind::RowLock {
        return Ok(Repository::RowLock(Engine::row_lock(store)));
    }
    let builder = Redlock::builder()
        .nodes(&orders.nodes)
        .ttl(ttl)
        .max_ttl(ttl)
        .restart_guard(RestartGuard::MaxTtl);
    let redlock = builder.owner(&orders.name).build()?;
    Ok(Repository::Redlocked(
        Engine::redlock(store, redlock.clone()).with_queue_timeout(WAIT),
        redlock,
    ))
}

async fn answer(repository: Arc<Repository>, number: u64, question: Question) {
    let outcome = match question {
        Question::Change { id, parts } => {
            outcome_of(
                requests::basket(&id, &parts).map(|request| repository.face().apply(request)),
            )
            .await
        }
        Question::Order(order) => {
            outcome_of(
                requests::order(&order).map(|request| repository.face().apply_order(request)),
            )
            .await
        }
        Question::Read { variant } => read(repository.face(), variant).await,
        Question::Checkout(_) | Question::List { .. } => Outcome::Refused {
            code: "only a service is asked this".to_owned(),
        },
        Question::StopAt { moment } => stop_once_at(&moment),
        Question::GoOn { moment } => {
            fail::remove(moment);
            Outcome::Done {
                records: Vec::new(),
            }
        }
    };
    tell(&Answer { number, outcome });
}

fn tell(answer: &Answer) {
    if let Ok(line) = serde_json::to_string(answer) {
        println!("{line}");
    }
}

async fn outcome_of(
    work: anyhow::Result<impl Future<Output = Result<unit_of_work::Answer, RepositoryError>>>,
) -> Outcome {
    let work = match work {
        Ok(work) => work,
        Err(error) => {
            return Outcome::Refused {
                code: error.to_string(),
            };
        }
    };
    match work.await {
        Ok(answer) => Outcome::Done {
            records: answer.records.iter().map(Levels::of).collect(),
        },
        Err(error @ RepositoryError::OutcomeUnknown { .. }) => Outcome::Unknown {
            why: error.to_string(),
        },
        Err(error) => Outcome::Refused {
            code: error.code().to_string(),
        },
    }
}

async fn read(repository: &dyn StockRepository, variant: u64) -> Outcome {
    let Ok(key) = StockKey::new(variant, 0) else {
        return Outcome::Refused {
            code: "invalid".to_owned(),
        };
    };
    match repository.get(key).await {
        Ok(record) => Outcome::Done {
            records: vec![Levels::of(&record)],
        },
        Err(error) => Outcome::Refused {
            code: error.code().to_string(),
        },
    }
}

/// Pauses this process the next time it reaches this point.
fn stop_once_at(moment: &str) -> Outcome {
    let stopped = AtomicBool::new(false);
    // The signal goes to this thread. Sent to the process, it could reach another thread, and this
    // one would continue for a moment.
    let stop = move || {
        if !stopped.swap(true, Ordering::SeqCst) {
            let _ = raise(Signal::SIGSTOP);
        }
    };
    match fail::cfg_callback(moment, stop) {
        Ok(()) => Outcome::Done {
            records: Vec::new(),
        },
        Err(error) => Outcome::Refused { code: error },
    }
}
