//! Which names move when workers come and go.

use std::cell::RefCell;
use std::convert::Infallible;
use std::fmt::Debug;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::join;
use rand::RngExt as _;
use redlock::{Redlock, SimNetwork, SimNode};
use tokio::time::{Instant, sleep, timeout};
use tracing::Level;

use crate::support::crew::Crew;
use crate::support::simulated::{LATENCY, cut_off, linked_process, process, three_nodes};
use crate::support::{SECOND, logs, millis, seed, seeded_rng};

/// Longer than any rule needs to move a name.
const QUIET: Duration = Duration::from_secs(25);

/// Returns a crew without workers for this many names, which start with `topic`.
fn crew(nodes: &[SimNode; 3], topic: &str, names: usize) -> Crew {
    let names = (0..names).map(|number| format!("{topic}:{number}"));
    let nodes = nodes.clone();
    let seed = seed().wrapping_mul(1_000);
    Crew::new(names, move |number, wire| {
        let seed = seed.wrapping_add(number);
        let network = || SimNetwork::new().latency(LATENCY..=3 * LATENCY);
        let nodes = nodes.iter().map(|node| node.over(network(), seed));
        wire.connect(Redlock::builder().simulation(seed), nodes)
    })
}

/// Returns a crew whose `workers` have started together, and have settled.
async fn settled(nodes: &[SimNode; 3], topic: &str, names: usize, workers: usize) -> Crew {
    let mut crew = crew(nodes, topic, names);
    for _ in 0..workers {
        crew.start();
    }
    assert!(crew.balanced().await < 4 * SECOND);
    sleep(10 * SECOND).await;
    assert_eq!(crew.take_moves().count, names, "each name has started once");
    crew
}

#[tokio::test(start_paused = true)]
async fn each_join_stop_and_crash_moves_exactly_the_minimum() {
    let mut rng = seeded_rng();
    let names = rng.random_range(2..40);
    let mut crew = settled(&three_nodes(), "job", names, rng.random_range(1..5)).await;
    for _ in 0..12 {
        sleep(millis(rng.random_range(0..3_000))).await;
        let (workers, counts) = (crew.workers(), crew.counts());
        let chosen = rng.random_range(0..workers.len());
        let (minimum, limit) = if workers.len() == 1 || rng.random_bool(0.4) {
            crew.start();
            (names / (workers.len() + 1), 8 * SECOND)
        } else if rng.random() {
            crew.stop(workers[chosen]).await;
            (counts[chosen], millis(1_500))
        } else {
            crew.crash(workers[chosen]).await;
            (counts[chosen], millis(11_500))
        };
        let took = crew.balanced().await;
        sleep(QUIET).await;
        assert!(took <= limit, "{took:?} from {counts:?}");
        assert_eq!(crew.take_moves().count, minimum, "from {counts:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_thousand_names_move_as_little_as_a_few_and_cost_few_requests_at_rest() {
    let mut crew = settled(&three_nodes(), "job", 1_024, 15).await;
    crew.start();
    assert!(crew.balanced().await <= 8 * SECOND);
    assert_eq!(crew.take_moves().count, 64);
    crew.crash(3).await;
    assert!(crew.balanced().await <= millis(11_500));
    sleep(2 * SECOND).await;
    crew.take_requests();
    sleep(10 * SECOND).await;
    assert_eq!(crew.take_moves().count, 64);
    let per_node_and_second = crew.take_requests() / 3 / 10;
    assert!(per_node_and_second <= 500, "{per_node_and_second}");
}

#[tokio::test(start_paused = true)]
async fn no_newcomer_unseats_a_leader_and_the_oldest_one_follows_it() {
    let mut crew = settled(&three_nodes(), "leader", 1, 1).await;
    for _ in 0..5 {
        crew.start();
        sleep(QUIET).await;
    }
    assert_eq!(crew.take_moves().count, 0);

    crew.stop(0).await;
    sleep(QUIET).await;
    let moves = crew.take_moves();
    assert_eq!((moves.count, crew.counts()), (1, vec![1, 0, 0, 0, 0]));
    assert!(moves.longest_gap <= millis(600), "{moves:?}");
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_dies_within_four_seconds_moves_nothing_however_often_it_does() {
    let mut rng = seeded_rng();
    let mut crew = settled(&three_nodes(), "job", 12, 2).await;
    for life in 0..20 {
        let looping = crew.start();
        let longest = if life % 2 == 0 {
            4_000
        } else {
            rng.random_range(0..4_000)
        };
        sleep(millis(longest)).await;
        crew.crash(looping).await;
        sleep(millis(rng.random_range(0..2_000))).await;
    }
    sleep(QUIET).await;
    assert_eq!((crew.take_moves().count, crew.counts()), (0, vec![6, 6]));
}

#[tokio::test(start_paused = true)]
async fn the_share_of_a_member_that_cannot_lock_is_rescued_and_returned_when_it_can() {
    logs::keep();
    for (topic, names, workers) in [("rescued", 12, 2), ("many", 200, 3)] {
        let mut crew = settled(&three_nodes(), topic, names, workers).await;
        let unable = crew.start();
        crew.set_unable_to_lock(unable, true);
        sleep(QUIET).await;
        let moves = crew.take_moves();
        assert!(moves.longest_gap <= 10 * SECOND, "{moves:?}");
        assert_eq!(moves.count, names / (workers + 1));
        sleep(QUIET).await;
        assert_eq!(crew.take_moves().count, 0);

        crew.set_unable_to_lock(unable, false);
        assert!(crew.balanced().await <= QUIET);
    }
    let lines = logs::about("rescued:");
    for text in ["rescued a name that stayed free", "cannot lock a free name"] {
        let is_warning = |(level, line): &(_, String)| *level == Level::WARN && line.contains(text);
        assert!(lines.iter().any(is_warning), "{text}: {lines:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn names_that_were_never_taken_are_rescued_within_ten_seconds() {
    for names in [12, 1_024] {
        let mut crew = crew(&three_nodes(), "job", names);
        let [unable, also_unable, _] = [(); 3].map(|()| crew.start());
        crew.set_unable_to_lock(unable, true);
        crew.set_unable_to_lock(also_unable, true);
        let start = Instant::now();
        while crew.counts() != [0, 0, names] {
            assert!(start.elapsed() <= 10 * SECOND, "{:?}", crew.counts());
            sleep(millis(100)).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_dies_and_returns_empty_moves_nothing() {
    let nodes = three_nodes();
    let crew = settled(&nodes, "job", 12, 3).await;
    for node in &nodes {
        node.stop();
        sleep(QUIET).await;
        node.start(false);
        sleep(QUIET).await;
    }
    assert_eq!((crew.take_moves().count, crew.counts()), (0, vec![4, 4, 4]));
}

/// Returns a worker for one name, whose tasks add `number` to the `leaders`.
fn candidate(
    redlock: &Redlock,
    number: u64,
    leaders: &RefCell<Vec<u64>>,
) -> impl Future<Output = impl Debug> {
    redlock.distribute(["leader"]).run(async move |term| {
        leaders.borrow_mut().push(number);
        term.stopping().await;
        Ok::<_, Infallible>(())
    })
}

/// The test blocks a worker by not polling it. Its manager goes on renewing meanwhile.
#[tokio::test(start_paused = true)]
async fn a_leader_that_was_blocked_stays_the_oldest_only_if_it_has_kept_its_lock() {
    for (keeps_lock, expected) in [(true, vec![0]), (false, vec![0, 1])] {
        let (nodes, leaders) = (three_nodes(), RefCell::default());
        let (old, links) = linked_process(&nodes, seed());
        let new = process(&nodes, seed().wrapping_add(1));
        let mut old = pin!(candidate(&old, 0, &leaders));
        let mut new = pin!(candidate(&new, 1, &leaders));
        timeout(QUIET, &mut old).await.unwrap_err();
        if !keeps_lock {
            cut_off(&links);
        }
        sleep(QUIET).await;
        timeout(QUIET, &mut new).await.unwrap_err();
        links.iter().for_each(|link| link.set(SimNetwork::new()));
        // Let the old leader reconnect first, so that it joins before its task sees the loss.
        timeout(QUIET, &mut new).await.unwrap_err();
        timeout(QUIET, join(old, new)).await.unwrap_err();
        assert_eq!(leaders.take(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_node_does_not_slow_the_search_for_many_names() {
    let nodes = three_nodes();
    let names = (0..500).map(|number| number.to_string());
    let mut crew = Crew::new(names, move |number, wire| {
        let nodes = nodes.iter().zip([1, 1, 300].map(millis));
        let nodes = nodes.map(|(node, way)| node.over(SimNetwork::new().latency(way..=way), 0));
        let builder = Redlock::builder().node_timeout(millis(700));
        wire.connect(builder.simulation(number), nodes)
    });
    let [first, _] = [(); 2].map(|()| crew.start());
    sleep(10 * SECOND).await;
    crew.stop(first).await;
    assert!(crew.balanced().await <= millis(1_500));
}
