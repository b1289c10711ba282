//! How the task of a name starts and ends.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use futures_util::future::join;
use redlock::{Assignment, Redlock, SimNode};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{SECOND, millis};

fn manager() -> (Redlock, SimNode) {
    let node = SimNode::new("a");
    (Redlock::builder().nodes([&node]).build().unwrap(), node)
}

async fn until_stopping(name: &Assignment) -> Result<(), Infallible> {
    name.stopping().await;
    Ok(())
}

/// Records when it is dropped.
struct Dropped<'a>(&'a Cell<Option<Instant>>);

impl Drop for Dropped<'_> {
    fn drop(&mut self) {
        self.0.set(Some(Instant::now()));
    }
}

#[tokio::test(start_paused = true)]
async fn at_shutdown_each_task_saves_its_progress_under_its_lock_and_no_key_remains() {
    let (redlock, node) = manager();
    let saved = RefCell::new(Vec::new());
    let worker = redlock.distribute(["b", "a", "b"]).owner("worker 7");
    let worker = worker.until(sleep(60 * SECOND)).run(async |name| {
        assert!(!name.is_stopping());
        name.stopping().await;
        sleep(4 * SECOND).await;
        assert!(name.is_stopping() && name.is_valid());
        let holder = redlock.inspect(name.name()).await.holder().unwrap();
        saved
            .borrow_mut()
            .push(format!("{} by {holder}", name.name()));
        Ok::<_, Infallible>(())
    });
    worker.await.unwrap().unwrap();
    saved.borrow_mut().sort();
    assert_eq!(*saved.borrow(), ["a by worker 7", "b by worker 7"]);
    assert!(node.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_ignores_the_signal_keeps_its_lock_for_the_grace_and_is_then_cancelled() {
    let (redlock, node) = manager();
    let (start, dropped) = (Instant::now(), Cell::new(None));
    let worker = redlock.distribute(["a"]).grace(30 * SECOND);
    let worker = worker.until(sleep(5 * SECOND)).run(async |_| {
        let _dropped = Dropped(&dropped);
        pending::<Result<(), Infallible>>().await
    });
    let rival = async {
        sleep(34 * SECOND).await;
        assert!(redlock.try_lock("a").await.unwrap_err().is_contended());
    };
    join(worker, rival).await.0.unwrap().unwrap();
    assert_eq!(dropped.get(), Some(start + 35 * SECOND));
    assert!(node.is_empty());
}

#[tokio::test(start_paused = true)]
async fn in_an_outage_a_task_is_told_to_stop_then_cancelled_with_its_lease_and_later_run_again() {
    let (redlock, node) = manager();
    let (runs, dropped, deadline) = (Cell::new(0), Cell::new(None), Cell::new(None));
    let worker = redlock.distribute(["a"]).grace(Duration::MAX);
    let worker = worker.run(async |name| {
        runs.update(|runs| runs + 1);
        let _dropped = Dropped(&dropped);
        name.stopping().await;
        assert!((millis(2_400)..=millis(2_500)).contains(&name.validity()));
        deadline.set(Some(Instant::now() + name.validity()));
        pending::<Result<(), Infallible>>().await
    });
    let outage = async {
        sleep(20 * SECOND).await;
        node.stop();
        sleep(20 * SECOND).await;
        assert!(dropped.get().unwrap() <= deadline.get().unwrap() + millis(1));
        node.start(false);
        sleep(20 * SECOND).await;
        assert_eq!(runs.get(), 2);
    };
    tokio::select! {
        result = worker => panic!("{result:?}"),
        () = outage => {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_that_returns_runs_again_with_a_larger_token_but_not_in_a_busy_loop() {
    const FUTURE: u64 = 8_000_000_000_000_000;
    let (redlock, _) = manager();
    let tokens = RefCell::new(Vec::new());
    let worker = redlock.distribute(["a"]).fence_floor(FUTURE);
    let worker = worker.until(sleep(11 * SECOND)).run(async |name| {
        tokens.borrow_mut().push(name.fence());
        Ok::<_, Infallible>(())
    });
    worker.await.unwrap().unwrap();
    let tokens = tokens.take();
    assert!((18..=21).contains(&tokens.len()), "{}", tokens.len());
    assert!(tokens[0].get() > FUTURE);
    assert!(tokens.is_sorted_by(|earlier, later| earlier < later));
}

#[tokio::test(start_paused = true)]
async fn the_max_hold_of_the_builder_restarts_a_task_gracefully_even_if_it_is_short() {
    for (max_hold, work) in [(20 * SECOND, millis(17_500)), (2 * SECOND, millis(1_500))] {
        let builder = Redlock::builder().node(SimNode::new("a"));
        let redlock = builder.max_hold(max_hold).build().unwrap();
        let runs = RefCell::new(Vec::new());
        let worker = redlock.distribute(["a"]).until(sleep(3 * max_hold));
        let worker = worker.run(async |name| {
            let start = Instant::now();
            name.stopping().await;
            runs.borrow_mut().push((start.elapsed(), name.is_valid()));
            Ok::<_, Infallible>(())
        });
        worker.await.unwrap().unwrap();
        assert_eq!(runs.borrow()[..2], [(work, true); 2]);
    }
}

#[tokio::test(start_paused = true)]
async fn tasks_that_always_have_work_take_turns() {
    const NAMES: usize = 100;
    let (redlock, _) = manager();
    let steps = RefCell::new([0_u32; NAMES]);
    let over = tokio::sync::Notify::new();
    let worker = redlock.distribute((0..NAMES).map(|number| number.to_string()));
    let worker = worker.until(over.notified()).run(async |name| {
        while !name.is_stopping() {
            // Like a channel with a backlog.
            tokio::task::coop::consume_budget().await;
            let mut steps = steps.borrow_mut();
            steps[name.name().parse::<usize>().unwrap()] += 1;
            if steps.contains(&2_000) {
                over.notify_one();
            }
        }
        Ok::<_, Infallible>(())
    });
    worker.await.unwrap().unwrap();
    let steps = steps.into_inner();
    assert!(steps.iter().all(|steps| *steps >= 1_000), "{steps:?}");
}

#[tokio::test(start_paused = true)]
async fn the_first_error_of_a_task_stops_the_others_gracefully_and_is_returned() {
    let (redlock, node) = manager();
    let has_saved = Cell::new(false);
    let worker = redlock.distribute(["a", "b"]).run(async |name| {
        if name.name() == "a" {
            sleep(3 * SECOND).await;
            return Err("first");
        }
        name.stopping().await;
        sleep(SECOND).await;
        has_saved.set(name.is_valid());
        Err("second")
    });
    assert_eq!(worker.await.unwrap(), Err("first"));
    assert!(has_saved.get() && node.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_error_during_a_shutdown_is_returned() {
    let (redlock, _) = manager();
    let worker = redlock.distribute(["a"]).until(sleep(5 * SECOND));
    let worker = worker.run(async |name| {
        name.stopping().await;
        Err("the progress is not saved")
    });
    assert_eq!(worker.await.unwrap(), Err("the progress is not saved"));
}

#[tokio::test(start_paused = true)]
async fn a_panic_of_a_task_or_a_dropped_worker_releases_everything() {
    let (redlock, node) = manager();
    let worker = redlock.distribute(["a", "b"]).run(async |name| {
        sleep(3 * SECOND).await;
        assert_ne!(name.name(), "b", "planned");
        until_stopping(name).await
    });
    assert!(tokio::spawn(worker).await.unwrap_err().is_panic());
    assert!(node.is_empty());

    let clone = RefCell::new(None);
    let worker = redlock.distribute(["a", "b"]).run(async |name| {
        clone.replace(Some(name.clone()));
        until_stopping(name).await
    });
    timeout(5 * SECOND, worker).await.unwrap_err();
    assert!(node.is_empty());
    assert!(clone.take().unwrap().is_stopping());
}

#[tokio::test(start_paused = true)]
async fn workers_of_one_manager_share_the_names_and_other_lists_only_exclude_them() {
    let (redlock, _) = manager();
    let worker = |names: &[&str], owner| {
        let distribution = redlock.distribute(names).owner(owner);
        tokio::spawn(distribution.run(until_stopping))
    };
    let holders = async |names: &[&str]| {
        sleep(20 * SECOND).await;
        let mut holders = Vec::new();
        for name in names {
            holders.extend(redlock.inspect(*name).await.holder());
        }
        holders.sort();
        holders
    };
    let _workers = [worker(&["a", "b"], "one"), worker(&["b", "a"], "two")];
    assert_eq!(holders(&["a", "b"]).await, ["one", "two"]);
    let _other = worker(&["a", "b", "c"], "three");
    assert_eq!(holders(&["a", "b", "c"]).await, ["one", "three", "two"]);
}

#[cfg(feature = "metrics")]
#[test]
fn a_gauge_shows_the_names_that_workers_hold() {
    crate::support::metrics::with_gauge("redlock_assigned_names", async |held| {
        let (redlock, _) = manager();
        let shutdown = async {
            sleep(5 * SECOND).await;
            assert_eq!(held().to_string(), "3");
        };
        let worker = redlock.distribute(["a", "b", "c"]).until(shutdown);
        worker.run(until_stopping).await.unwrap().unwrap();
        assert_eq!(held().to_string(), "0");
    });
}
