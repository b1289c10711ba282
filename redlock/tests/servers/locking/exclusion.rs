//! At most one client holds the lock at a time, and each client gets a turn.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use redlock::{LockError, Redlock};
use testkit::{PATIENCE, RedisServer};

use crate::support::{SECOND, builder_for, connected, lock_keys, long_lived};

const TASKS: usize = 24;
const HANDLES: usize = 4;
const SECTIONS: usize = 480;

#[derive(Default)]
struct Section {
    inside: AtomicUsize,
    done: AtomicUsize,
}

async fn worker(redlock: Redlock, section: Arc<Section>) {
    for _ in 0..SECTIONS / TASKS {
        let guard = redlock.lock("counter").wait(60 * SECOND).await.unwrap();
        assert_eq!(
            section.inside.fetch_add(1, SeqCst),
            0,
            "two holders at once"
        );
        tokio::task::yield_now().await;
        assert_eq!(
            section.inside.fetch_sub(1, SeqCst),
            1,
            "two holders at once"
        );
        section.done.fetch_add(1, SeqCst);
        guard.release().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contending_tasks_never_hold_the_lock_together_and_all_finish() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let mut handles = Vec::new();
    for _ in 0..HANDLES {
        handles.push(connected(&servers).await);
    }
    let section = Arc::new(Section::default());
    let workers: Vec<_> = (0..TASKS)
        .map(|task| worker(handles[task % HANDLES].clone(), Arc::clone(&section)))
        .map(tokio::spawn)
        .collect();
    for worker in workers {
        worker.await.unwrap();
    }
    assert_eq!(section.done.load(SeqCst), SECTIONS);
}

#[tokio::test]
async fn several_keys_are_taken_together_or_not_at_all() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let one = redlock.lock("sku:2").await.unwrap();
    let both = redlock.try_lock(["sku:1", "sku:2"]).await;
    assert_matches!(both, Err(LockError::Contended { .. }));
    // If the refused attempt had left a key, this would fail.
    let other = redlock.lock("sku:1").wait(PATIENCE).await.unwrap();
    drop((one, other));
    let both = redlock
        .lock(["sku:2", "sku:1"])
        .wait(PATIENCE)
        .await
        .unwrap();
    let swapped = redlock.try_lock(["sku:1", "sku:2"]).await;
    assert_matches!(swapped, Err(LockError::Contended { .. }));
    both.release().await.unwrap();
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[tokio::test]
async fn a_key_without_expiry_is_reported_as_contended_with_retry_after_max_ttl() {
    let servers = RedisServer::fleet(1).await.unwrap();
    crate::support::command(&servers[0], &["SET", "job", "by hand"]).await;
    let redlock = builder_for(&servers)
        .ttl(5 * SECOND)
        .max_ttl(7 * SECOND)
        .build()
        .unwrap();
    match redlock.try_lock("job").await {
        Err(LockError::Contended { retry_after, .. }) => assert_eq!(retry_after, 7 * SECOND),
        other => panic!("{other:?}"),
    }
}
