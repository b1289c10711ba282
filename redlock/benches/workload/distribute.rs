//! How quickly names move among workers, and how many requests that takes. Each worker has its own
//! manager and connections.

#[path = "../../tests/support/crew.rs"]
#[expect(dead_code, reason = "the tests use the rest")]
mod crew;

use std::time::{Duration, Instant};

use redlock::{RedisNode, Redlock, RestartGuard};
use testkit::measure::Turn;
use tokio::time::sleep;

use self::crew::Crew;
use super::measures::{
    AFTER_CRASH, AFTER_JOIN, AFTER_STOP, JOIN, MOVES, REQUESTS, ROLLOUT_GAP, ROLLOUT_REQUESTS,
};
use super::{Bench, Report, fresh_key};
use crate::contender::Kind;

const NODES: usize = 3;
/// The numbers of names and of workers.
const SIZES: [(&str, usize, usize); 3] = [
    ("1 name", 1, 3),
    ("12 names", 12, 4),
    ("1,024 names", 1_024, 16),
];
/// How many workers a rolling restart replaces.
const RESTARTS: usize = 3;

pub(super) async fn run(bench: &Bench, report: &mut Report<'_>) -> anyhow::Result<()> {
    // The default ttl, unless the turns are shortened.
    let ttl = bench.args.seconds.max(Duration::from_millis(200)) * 10;
    let sizes = SIZES
        .iter()
        .filter(|(name, ..)| bench.args.includes_variant(name));
    for &(variant, names, workers) in sizes {
        for _ in 0..bench.args.rounds {
            let (key, urls) = (fresh_key(), bench.servers.urls());
            let names = (0..names).map(|number| format!("{key}:{number}"));
            let crew = Crew::new(names, move |_, wire| {
                let open = |url: &String| RedisNode::open(url).expect("the URL of our own server");
                let builder = Redlock::builder().ttl(ttl).max_ttl(ttl);
                let builder = builder.restart_guard(RestartGuard::For(Duration::ZERO));
                wire.connect(builder, urls[..NODES].iter().map(open))
            });
            report.add(variant, Kind::Redlock, turn(crew, workers, ttl).await);
            bench.clear(Kind::Redlock).await?;
        }
    }
    Ok(())
}

async fn turn(mut crew: Crew, workers: usize, ttl: Duration) -> Turn {
    // Real workers neither start nor fail in step.
    let pause = async |at_least: Duration| {
        sleep(at_least + ttl.mul_f64(rand::random_range(0.0..0.3))).await;
    };
    for _ in 1..workers {
        crew.start();
        sleep(ttl.mul_f64(rand::random_range(0.0..0.005))).await;
    }
    crew.balanced().await;
    pause(ttl * 6 / 10).await;

    crew.take_moves();
    crew.start();
    let join = crew.balanced().await;
    let joined = crew.take_moves();
    pause(ttl / 5).await;

    let steady = RequestRate::start(&crew);
    sleep(ttl).await;
    let steady = steady.end(&crew);

    // A new worker starts as soon as the old one has ended, and the next one stops a ttl later.
    let rollout = RequestRate::start(&crew);
    for old in crew.workers().into_iter().take(RESTARTS) {
        let next = sleep(ttl);
        crew.stop(old).await;
        crew.start();
        crew.balanced().await;
        next.await;
    }
    let (rollout, restarted) = (rollout.end(&crew), crew.take_moves());
    pause(Duration::ZERO).await;

    crew.stop(crew.workers()[0]).await;
    crew.balanced().await;
    let stopped = crew.take_moves();
    pause(Duration::ZERO).await;

    crew.crash(crew.workers()[0]).await;
    crew.balanced().await;
    let crashed = crew.take_moves();
    for worker in crew.workers() {
        crew.stop(worker).await;
    }
    vec![
        (JOIN, join.as_secs_f64()),
        (MOVES, joined.count as f64),
        (AFTER_JOIN, joined.longest_gap.as_secs_f64()),
        (AFTER_STOP, stopped.longest_gap.as_secs_f64()),
        (AFTER_CRASH, crashed.longest_gap.as_secs_f64()),
        (ROLLOUT_GAP, restarted.longest_gap.as_secs_f64()),
        (REQUESTS, steady),
        (ROLLOUT_REQUESTS, rollout),
    ]
}

/// Measures the requests that each node gets in a second.
struct RequestRate(Instant);

impl RequestRate {
    fn start(crew: &Crew) -> Self {
        crew.take_requests();
        Self(Instant::now())
    }

    fn end(self, crew: &Crew) -> f64 {
        f64::from(crew.take_requests()) / NODES as f64 / self.0.elapsed().as_secs_f64()
    }
}
