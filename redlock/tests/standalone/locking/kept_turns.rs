//! A loop that drops its guards keeps its turn for a while, if its rivals are such loops too.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use redlock::{Guard, LockRequest, Redlock, SimNode};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::support::simulated::{LATENCY, process, three_nodes};
use crate::support::{SECOND, millis};

const WORK: Duration = millis(2);

/// A rival, and the number of locks that it has had.
struct Rival {
    locks: Arc<AtomicU32>,
    _task: JoinSet<()>,
}

impl Rival {
    fn start(redlock: Redlock, drops_guards: bool) -> Self {
        let locks = Arc::new(AtomicU32::new(0));
        let counter = Arc::clone(&locks);
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                let guard = redlock.lock("job").wait(None).await.unwrap();
                counter.fetch_add(1, Ordering::Relaxed);
                sleep(WORK).await;
                if !drops_guards {
                    guard.release().await.unwrap();
                }
            }
        });
        Self { locks, _task: task }
    }

    fn locks(&self) -> u32 {
        self.locks.load(Ordering::Relaxed)
    }
}

/// Loops until a lease is taken over without a request to the nodes, and returns its guard.
async fn guard_in_kept_turn(redlock: &Redlock) -> Option<Guard> {
    for _ in 0..50 {
        let asked = Instant::now();
        let guard = redlock.lock("job").await.unwrap();
        if asked.elapsed().is_zero() {
            return Some(guard);
        }
        sleep(WORK).await;
    }
    None
}

/// Returns a process in a kept turn, its guard, and its rival.
async fn in_kept_turn(nodes: &[SimNode]) -> (Redlock, Guard, Rival) {
    let rival = Rival::start(process(nodes, 2), true);
    let redlock = process(nodes, 1);
    let guard = guard_in_kept_turn(&redlock).await.unwrap();
    (redlock, guard, rival)
}

#[tokio::test(start_paused = true)]
async fn loops_keep_their_turns_for_twenty_milliseconds_and_their_tokens_grow() {
    let (redlock, mut guard, rival) = in_kept_turn(&three_nodes()).await;
    let (began, before) = (Instant::now(), rival.locks());
    for _ in 0..500 {
        sleep(WORK).await;
        let (token, asked) = (guard.fence(), Instant::now());
        drop(guard);
        guard = redlock.lock("job").await.unwrap();
        assert!(guard.fence() > token);
        assert!(asked.elapsed() <= millis(20) + WORK + 6 * LATENCY);
    }
    assert!((490..=510).contains(&(rival.locks() - before)));
    let busy = (1_000 * WORK).div_duration_f64(began.elapsed());
    assert!(busy > 0.85, "{busy}");
}

#[tokio::test(start_paused = true)]
async fn a_loop_keeps_no_turn_alone_or_next_to_a_process_that_releases() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    assert!(guard_in_kept_turn(&redlock).await.is_none());
    let _loop = Rival::start(process(&nodes, 2), true);
    let _releasing = Rival::start(process(&nodes, 3), false);
    sleep(SECOND).await;
    assert!(guard_in_kept_turn(&redlock).await.is_none());
}

#[tokio::test(start_paused = true)]
async fn the_rival_gets_the_lock_soon_after_a_loop_has_ended() {
    let (_redlock, guard, rival) = in_kept_turn(&three_nodes()).await;
    let before = rival.locks();
    drop(guard);
    sleep(millis(2) + 4 * LATENCY).await;
    assert!(rival.locks() > before);
}

#[tokio::test(start_paused = true)]
async fn the_key_is_gone_after_release_run_and_close_even_in_a_kept_turn() {
    for ending in ["release", "run", "close"] {
        let nodes = three_nodes();
        let (redlock, guard, rival) = in_kept_turn(&nodes).await;
        drop(rival);
        if ending == "release" {
            guard.release().await.unwrap();
        } else if ending == "run" {
            drop(guard);
            redlock.lock("job").run(async |_| ()).await.unwrap();
        } else {
            drop(guard);
            assert!(redlock.close(SECOND).await);
        }
        assert!(nodes.iter().all(SimNode::is_empty), "{ending}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_kept_turn_blocks_no_other_request_of_its_process() {
    let requests: [fn(&Redlock) -> LockRequest; 7] = [
        |redlock| redlock.try_lock("job"),
        |redlock| redlock.try_lock_shared("job"),
        |redlock| redlock.try_lock(["a", "job", "z"]),
        |redlock| redlock.try_lock_any(["job"]),
        |redlock| redlock.lock(["job", "other"]).wait(Duration::ZERO),
        |redlock| redlock.lock("job").ttl(SECOND).wait(Duration::ZERO),
        |redlock| redlock.lock("job").owner("me").wait(Duration::ZERO),
    ];
    for (number, request) in requests.into_iter().enumerate() {
        let (redlock, guard, _rival) = in_kept_turn(&three_nodes()).await;
        let token = guard.fence();
        drop(guard);
        let next = request(&redlock).await;
        assert!(next.is_ok_and(|next| next.fence() > token), "{number}");
    }
}

/// A runtime drops its tasks in an order that depends on their ids.
#[test]
fn a_guard_that_is_dropped_with_its_runtime_keeps_no_turn() {
    for earlier_tasks in 0..8 {
        let node = SimNode::new("a");
        let manager = || Redlock::builder().node(node.clone()).build().unwrap();
        let redlock = manager();
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let rival = Rival::start(manager(), true);
            sleep(WORK).await;
            let mut guard = redlock.lock("job").await.unwrap();
            let mut last_token = 0;
            while guard.fence().get() != last_token + 1 {
                last_token = guard.fence().get();
                sleep(WORK).await;
                drop(guard);
                guard = redlock.lock("job").await.unwrap();
            }
            drop(rival);
            for _ in 0..earlier_tasks {
                tokio::spawn(async {});
            }
            tokio::spawn(async move {
                let _guard = guard;
                std::future::pending::<()>().await;
            });
            tokio::task::yield_now().await;
        });
        drop(runtime);
        assert!(node.is_empty(), "{earlier_tasks}");
    }
}
