//! Many tasks of several processes share one key, and none of them starves.

use std::time::{Duration, Instant};

use redlock::{Redlock, RestartGuard};
use testkit::{Child, PATIENCE, RedisServer};

use crate::support::{SECOND, connected, lock_keys, long_lived, millis, own_process};

const PROCESSES: usize = 4;
const TASKS: usize = 8;
const TIME: Duration = Duration::from_secs(10);

/// Tells a worker process its nodes.
const NODES: &str = "FAIRNESS_NODES";

/// A worker process: prints how often each of its tasks held the lock.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "started by the test below"]
async fn worker() {
    let Ok(nodes) = std::env::var(NODES) else {
        return;
    };
    let redlock = Redlock::builder()
        .nodes(nodes.split(','))
        .restart_guard(RestartGuard::Off)
        .wait(None)
        .build()
        .unwrap();
    let until = Instant::now() + TIME;
    let tasks: Vec<_> = (0..TASKS)
        .map(|_| {
            let redlock = redlock.clone();
            tokio::spawn(async move {
                let mut turns = 0_u32;
                while Instant::now() < until {
                    let guard = redlock.lock("order:42").await.unwrap();
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    turns += 1;
                    guard.release().await.unwrap();
                }
                turns
            })
        })
        .collect();
    for task in tasks {
        println!("\nturns {}", task.await.unwrap());
    }
    assert!(redlock.close(5 * SECOND).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_task_of_four_processes_gets_a_fair_share_of_a_contended_lock() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let nodes = servers
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",");
    let start = |_| Child::spawn(own_process(module_path!(), "worker").env(NODES, &nodes)).unwrap();
    let workers: Vec<_> = (0..PROCESSES).map(start).collect();
    let mut turns = Vec::new();
    for worker in workers {
        let output = worker.output(TIME + 60 * SECOND).await.unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stdout)
        );
        let told = String::from_utf8(output.stdout).unwrap();
        turns.extend(
            told.lines()
                .filter_map(|line| line.strip_prefix("turns ")?.parse::<u32>().ok()),
        );
    }
    assert_eq!(turns.len(), PROCESSES * TASKS);
    let sum: u32 = turns.iter().sum();
    let (mean, least) = (
        f64::from(sum) / turns.len() as f64,
        turns.iter().min().copied().unwrap(),
    );
    println!("{sum} turns, {mean:.1} a task, {least} the least served: {turns:?}");
    assert!(f64::from(least) >= mean / 4.0, "{turns:?}");
    testkit::eventually_within(15 * SECOND, || async {
        lock_keys(&servers).await.is_empty()
    })
    .await;
}

/// Two tasks of one process take turns. Each kind of server has its own reason to send no notices.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_waits_less_than_a_second_without_release_notices() {
    for setting in [
        r#"--rename-command HELLO """#,
        "--user default on nopass ~* resetchannels +@all",
        "--user default on nopass ~* &* +@all -subscribe",
        "--user default on nopass ~* &* +@all -publish",
    ] {
        let words = setting.split(' ').map(|word| word.trim_matches('"'));
        let server = words.fold(RedisServer::builder(), testkit::RedisBuilder::arg);
        let servers = [server.start().await.unwrap()];
        let (many, one) = (connected(&servers).await, connected(&servers).await);
        let mut busy = tokio::task::JoinSet::new();
        for _ in 0..2 {
            busy.spawn(keep_busy(many.clone(), "order:42"));
        }
        for _ in 0..10 {
            // A process that asks again at once comes before the others.
            tokio::time::sleep(millis(150)).await;
            let guard = one.lock("order:42").wait(SECOND).await;
            guard.expect(setting).release().await.unwrap();
        }
    }
}

async fn keep_busy(redlock: Redlock, resource: &'static str) {
    loop {
        let guard = redlock.lock(resource).await.unwrap();
        tokio::time::sleep(millis(1)).await;
        guard.release().await.unwrap();
    }
}

/// A client that releases and asks again at once does so before it knows that others wait.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_clients_that_relock_in_a_tight_loop_do_not_starve_each_other() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let until = Instant::now() + 3 * SECOND;
    let mut tasks = Vec::new();
    for number in 0..2 {
        let redlock = long_lived(&servers).await;
        tasks.push(tokio::spawn(async move {
            let mut turns = 0_u32;
            while Instant::now() < until {
                let guard = redlock.lock("order:42").wait(None).await.unwrap();
                tokio::task::yield_now().await;
                turns += 1;
                if number == 0 {
                    drop(guard);
                } else {
                    guard.release().await.unwrap();
                }
            }
            assert!(redlock.close(PATIENCE).await);
            turns
        }));
    }
    let mut turns = Vec::new();
    for task in tasks {
        turns.push(task.await.unwrap());
    }
    let sum: u32 = turns.iter().sum();
    assert!(turns.iter().all(|turns| *turns >= sum / 8), "{turns:?}");
    println!("{turns:?}");
}
