//! The lists of waiters: who goes first, and what a waiter that is gone costs the others.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use redlock::{Builder, LockRequest, Redlock, SimNetwork, SimNode};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::support::simulated::{LATENCY, cut_off, linked_process, process, three_nodes};
use crate::support::{SECOND, millis};

const WORK: Duration = millis(5);
const HOUR: i64 = 3_600;

type Request = fn(&Redlock) -> LockRequest;

const ONE_NAME: Request = |redlock| redlock.lock("job");

/// Processes that keep asking for a lock, and the numbers of those that got it, in order.
#[derive(Default)]
struct Contest {
    tasks: JoinSet<()>,
    grants: Arc<Mutex<Vec<usize>>>,
}

impl Contest {
    /// Adds a process. Without a `pause`, it drops its guard and asks again at once.
    fn add(&mut self, redlock: Redlock, request: Request, pause: Option<Duration>) {
        let (number, grants) = (self.tasks.len(), Arc::clone(&self.grants));
        self.tasks.spawn(async move {
            loop {
                let guard = request(&redlock).wait(None).await.unwrap();
                grants.lock().unwrap().push(number);
                sleep(WORK).await;
                if let Some(pause) = pause {
                    guard.release().await.unwrap();
                    sleep(pause).await;
                }
            }
        });
    }

    /// Adds three ordinary processes, and returns the share of the locks that the first one gets.
    async fn share_of_first(mut self, nodes: &[SimNode], pause: Option<Duration>) -> f64 {
        for seed in 1..=3 {
            self.add(process(nodes, seed), ONE_NAME, pause);
        }
        sleep(2 * SECOND).await;
        self.grants.lock().unwrap().clear();
        sleep(10 * SECOND).await;
        let grants = self.grants.lock().unwrap();
        let own = grants.iter().filter(|number| **number == 0).count();
        own as f64 / grants.len() as f64
    }
}

fn builder_at(nodes: &[SimNode], latency: Duration) -> Builder {
    let network = || SimNetwork::new().latency(latency..=latency);
    let handles = nodes.iter().map(|node| node.over(network(), 9));
    Redlock::builder().nodes(handles).simulation(9)
}

fn processes<const N: usize>(nodes: &[SimNode]) -> [Redlock; N] {
    std::array::from_fn(|seed| process(nodes, seed as u64))
}

/// Starts a request that waits, and gives it the time to line up.
async fn line_up(request: LockRequest) -> tokio::task::JoinHandle<redlock::Guard> {
    let waiting = tokio::spawn(request.wait(None).map(Result::unwrap));
    sleep(20 * LATENCY).await;
    waiting
}

#[tokio::test(start_paused = true)]
async fn processes_get_a_lock_in_the_order_of_their_arrival_however_long_it_is_held() {
    for hold in [millis(1), SECOND, 20 * SECOND] {
        let nodes = three_nodes();
        let [holder, others @ ..] = processes::<9>(&nodes);
        let mut guard = holder.lock("job").await.unwrap();
        let mut waiters = Vec::new();
        for redlock in others {
            waiters.push(line_up(redlock.lock("job")).await);
        }
        for waiter in waiters {
            sleep(hold).await;
            drop(guard);
            guard = timeout(6 * LATENCY, waiter).await.unwrap().unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn processes_that_pause_between_their_locks_do_not_leave_the_lock_idle() {
    for pause in [0, 1, 5, 12].map(millis) {
        let nodes = three_nodes();
        let mut contest = Contest::default();
        for seed in 0..4 {
            contest.add(process(&nodes, seed), ONE_NAME, Some(pause));
        }
        sleep(SECOND).await;
        contest.grants.lock().unwrap().clear();
        sleep(100 * (WORK + 3 * LATENCY)).await;
        let grants = contest.grants.lock().unwrap();
        assert!(grants.len() >= 99, "{pause:?}: {}", grants.len());
        assert_eq!(grants[4..], grants[..grants.len() - 4], "{pause:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn waiters_that_die_freeze_or_are_cancelled_cost_the_others_one_short_gap() {
    for (fate, max_gap) in [("die", 125), ("freeze", 125), ("cancel", 6)] {
        for hold in [0, 40, 700, 1_900, 5_000].map(millis) {
            let nodes = three_nodes();
            let [holder, next, last] = processes(&nodes);
            let doomed = [3, 4].map(|seed| linked_process(&nodes, seed));
            let guard = holder.lock("job").await.unwrap();
            let mut gone = Vec::new();
            for (redlock, links) in doomed {
                let mut request = redlock.lock("job").wait(None);
                let waited = timeout(20 * LATENCY, &mut request).await;
                assert!(waited.is_err());
                if fate == "die" {
                    cut_off(&links);
                }
                gone.push(request);
            }
            let next = line_up(next.lock("job")).await;
            let last = line_up(last.lock("job")).await;
            assert_eq!(nodes[0].waiters("job").unwrap().0.len(), 4);
            if fate == "cancel" {
                gone.clear();
            }
            sleep(hold).await;
            drop(guard);
            let released = Instant::now();
            let (first, second) = futures_util::future::select(next, last)
                .await
                .factor_first();
            let gap = released.elapsed();
            assert!(gap <= millis(max_gap), "{fate} after {hold:?}: {gap:?}");
            drop(first);
            drop(second.await.unwrap());
            assert!(released.elapsed() <= gap + 10 * LATENCY, "{fate}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_that_ends_during_a_dead_waiters_reservation_still_takes_the_free_lock() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 0);
    let (dead, links) = linked_process(&nodes, 1);
    let guard = redlock.lock("job").await.unwrap();
    let _waiting = line_up(dead.lock("job")).await;
    cut_off(&links);
    guard.release().await.unwrap();
    let asked = Instant::now();
    let guard = redlock.lock("job").wait(millis(30)).await.unwrap();
    assert!(asked.elapsed() >= millis(30), "it gives way at first");
    guard.release().await.unwrap();
    drop(redlock.try_lock("job").await.unwrap());
    drop(redlock.lock("job").wait(Duration::ZERO).await.unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_list_outlives_its_dead_waiters_by_at_most_three_seconds() {
    let nodes = three_nodes();
    let _guard = process(&nodes, 0).lock("job").await.unwrap();
    let (dead, links) = linked_process(&nodes, 1);
    let _waiting = line_up(dead.lock("job")).await;
    sleep(10 * SECOND).await;
    cut_off(&links);
    assert!(nodes.iter().all(|node| node.waiters("job").is_some()));
    sleep(3 * SECOND).await;
    assert!(nodes.iter().all(|node| node.waiters("job").is_none()));
}

#[tokio::test(start_paused = true)]
async fn a_process_whose_clock_is_an_hour_off_gets_its_fair_share() {
    for (error, pause) in [(HOUR, 0), (-HOUR, 0), (HOUR, 5), (-HOUR, 5)] {
        let (nodes, pause) = (three_nodes(), Some(millis(pause)));
        let wrong = builder_at(&nodes, LATENCY).wrong_clock(error * 1_000);
        let mut contest = Contest::default();
        contest.add(wrong.build().unwrap(), ONE_NAME, pause);
        let share = contest.share_of_first(&nodes, pause).await;
        assert!((0.24..=0.26).contains(&share), "{error} s: {share}");
    }
}

/// The nearby processes get further turns while the distant one's requests travel.
#[tokio::test(start_paused = true)]
async fn a_distant_process_gets_the_lock_with_each_place_that_it_takes() {
    for round_trip in [millis(150), millis(300)] {
        let nodes = three_nodes();
        let mut contest = Contest::default();
        for seed in 1..=3 {
            contest.add(process(&nodes, seed), ONE_NAME, Some(Duration::ZERO));
        }
        let distant = builder_at(&nodes, round_trip / 2).build().unwrap();
        distant.lock("job").await.unwrap().release().await.unwrap();
        for _ in 0..20 {
            let asked = Instant::now();
            let guard = distant.lock("job").await.unwrap();
            // One round trip lists it, and the call and the acquire take another.
            let waited = asked.elapsed();
            assert!(waited <= 3 * round_trip + millis(30), "{waited:?}");
            guard.release().await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_request_gets_its_share_next_to_three_writers() {
    let requests: [Request; 4] = [
        ONE_NAME,
        |redlock| redlock.lock_shared("job"),
        |redlock| redlock.lock(["job", "other"]),
        |redlock| redlock.lock_any(["job"]),
    ];
    for (number, request) in requests.into_iter().enumerate() {
        for pause in [None, Some(millis(0)), Some(millis(5))] {
            let nodes = three_nodes();
            let mut contest = Contest::default();
            contest.add(process(&nodes, 9), request, Some(millis(2)));
            let share = contest.share_of_first(&nodes, pause).await;
            assert!(share >= 0.2, "request {number}, {pause:?}: {share}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_for_two_names_does_not_hold_up_one_while_it_waits_for_the_other() {
    for held in ["a", "z"] {
        let nodes = three_nodes();
        let wants_both = process(&nodes, 9);
        let guard = process(&nodes, 8).lock(held).await.unwrap();
        let mut contest = Contest::default();
        for seed in 0..2 {
            contest.add(process(&nodes, seed), ONE_NAME, Some(Duration::ZERO));
        }
        sleep(SECOND).await;
        let both = line_up(wants_both.lock([held, "job"])).await;
        sleep(SECOND).await;
        contest.grants.lock().unwrap().clear();
        sleep(100 * (WORK + 3 * LATENCY)).await;
        assert!(contest.grants.lock().unwrap().len() >= 99, "{held}");
        drop(guard);
        let released = Instant::now();
        let _both = both.await.unwrap();
        assert!(released.elapsed() <= 4 * WORK, "{held}");
    }
}

#[tokio::test(start_paused = true)]
async fn readers_that_wait_behind_a_writer_get_the_lock_together() {
    let nodes = three_nodes();
    let [holder, writer, others @ ..] = processes::<12>(&nodes);
    let guard = holder.lock("job").await.unwrap();
    let writer = line_up(writer.lock("job")).await;
    let mut readers = Vec::new();
    for redlock in others {
        readers.push(line_up(redlock.lock_shared("job")).await);
    }
    drop(guard);
    let guard = timeout(6 * LATENCY, writer).await.unwrap().unwrap();
    sleep(SECOND).await;
    drop(guard);
    let all = futures_util::future::try_join_all(readers);
    let _guards = timeout(6 * LATENCY, all).await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_busy_process_lets_a_distant_waiter_in_even_if_no_list_can_be_written() {
    let nodes = three_nodes();
    for node in &nodes {
        node.reject_writes_to_lists(true);
    }
    let (busy, links) = linked_process(&nodes, 1);
    // The notices of its own releases reach it late from this node.
    links[2].set(SimNetwork::new().latency(millis(30)..=millis(30)));
    let mut contest = Contest::default();
    contest.add(busy, ONE_NAME, None);
    let distant = builder_at(&nodes, millis(20)).build().unwrap();
    for _ in 0..5 {
        sleep(millis(333)).await;
        drop(distant.lock("job").wait(3 * SECOND).await.unwrap());
    }
}

#[tokio::test(start_paused = true)]
async fn an_older_waiter_that_reaches_no_quorum_does_not_keep_others_from_a_free_lock() {
    let nodes = three_nodes();
    let [holder, healthy] = processes(&nodes);
    let (cut, links) = linked_process(&nodes, 2);
    let guard = holder.lock("job").await.unwrap();
    // The requests overlap, so each one inherits the place of the one before.
    let mut requests = JoinSet::new();
    for number in 0..200 {
        let request = cut.lock("job").wait(millis(200));
        requests.spawn(sleep(number * millis(50)).then(|()| request));
    }
    sleep(20 * LATENCY).await;
    let waiting = line_up(healthy.lock("job")).await;
    nodes[2].stop();
    cut_off(&links[1..2]);
    links[1].reset();
    sleep(SECOND).await;
    drop(guard);
    drop(timeout(millis(250), waiting).await.unwrap().unwrap());
}

#[tokio::test(start_paused = true)]
async fn waiters_do_not_spin_next_to_a_holder_of_a_bare_quorum() {
    let reader: Request = |redlock| redlock.lock_shared("job");
    for requests in [[reader, reader], [reader, ONE_NAME], [ONE_NAME, ONE_NAME]] {
        let nodes = three_nodes();
        let waiters = processes::<2>(&nodes);
        let _guard = process(&nodes[..2], 9).lock("job").await.unwrap();
        let mut waiting = Vec::new();
        for (redlock, request) in waiters.iter().zip(requests) {
            waiting.push(line_up(request(redlock)).await);
        }
        sleep(10 * SECOND).await;
        let attempts = nodes[2].counts().grants;
        assert!(attempts < 150, "{attempts} attempts");
    }
}

#[tokio::test(start_paused = true)]
async fn a_loop_over_any_name_and_a_distant_waiter_give_way_to_each_other() {
    let any: Request = |redlock| redlock.lock_any(["job", "held"]);
    for (busy, distant_request) in [(any, ONE_NAME), (ONE_NAME, any), (any, any)] {
        let nodes = three_nodes();
        let _held = process(&nodes, 8).lock("held").await.unwrap();
        let mut contest = Contest::default();
        contest.add(process(&nodes, 1), busy, None);
        let distant = builder_at(&nodes, millis(20)).build().unwrap();
        for _ in 0..5 {
            sleep(millis(333)).await;
            drop(distant_request(&distant).wait(millis(400)).await.unwrap());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_process_that_always_lines_up_does_not_overtake_with_its_first_request() {
    let nodes = three_nodes();
    let [holder, newcomer] = processes(&nodes);
    let distant = builder_at(&nodes, millis(20)).build().unwrap();
    let guard = holder.lock("job").await.unwrap();
    let waiting = line_up(distant.lock("job")).await;
    sleep(SECOND).await;
    guard.release().await.unwrap();
    newcomer.always_line_up();
    let late = line_up(newcomer.lock("job")).await;
    let _guard = timeout(SECOND, waiting).await.unwrap().unwrap();
    assert!(!late.is_finished());
}

#[tokio::test(start_paused = true)]
async fn a_reader_does_not_join_an_older_one_ahead_of_the_writer_between_them() {
    let nodes = three_nodes();
    let [holder, first, writer, last] = processes(&nodes);
    let guard = holder.lock("job").await.unwrap();
    let first = line_up(first.lock_shared("job")).await;
    let writer = line_up(writer.lock("job")).await;
    let last = line_up(last.lock_shared("job")).await;
    drop(guard);
    let guard = first.await.unwrap();
    sleep(5 * SECOND).await;
    drop(guard);
    let _guard = timeout(SECOND, writer).await.unwrap().unwrap();
    assert!(!last.is_finished());
}
