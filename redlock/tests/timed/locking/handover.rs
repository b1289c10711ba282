//! Waiters that are dropped do not delay the next one.

use std::time::{Duration, Instant};

use testkit::RedisServer;

use crate::support::queue::assert_free;
use crate::support::{SECOND, long_lived};

/// The lease is handed to a waiting task just when this task is dropped.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_waiter_dropped_during_a_handover_does_not_leak_the_lease() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    for turn in 0..300_u64 {
        let guard = redlock.lock("order:42").wait(5 * SECOND).await.unwrap();
        let vanishing: Vec<_> = (0..3)
            .map(|_| {
                let request = redlock.lock("order:42").wait(5 * SECOND);
                // A task that got the lease before it was dropped releases it.
                tokio::spawn(async move { drop(request.await) })
            })
            .collect();
        let staying = tokio::spawn(redlock.lock("order:42").wait(5 * SECOND).into_future());
        let spin = Instant::now();
        while spin.elapsed() < Duration::from_micros(turn % 100) {
            std::hint::spin_loop();
        }
        let dropping = tokio::spawn(async move { drop(guard) });
        for task in &vanishing {
            task.abort();
        }
        dropping.await.unwrap();
        let started = Instant::now();
        drop(staying.await.unwrap().unwrap());
        assert!(
            started.elapsed() < SECOND,
            "a lease that was handed to a dropped task is free"
        );
        for task in vanishing {
            let _ = task.await;
        }
    }
    assert_free(&redlock, &servers).await;
}
