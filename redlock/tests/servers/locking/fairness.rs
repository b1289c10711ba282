//! Two processes with one task each share a key, and neither starves.

use std::time::Instant;

use testkit::{PATIENCE, RedisServer};

use crate::support::{SECOND, long_lived};

/// A client that releases and asks again at once does so before it knows that others wait.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_of_one_task_gives_way_too() {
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
