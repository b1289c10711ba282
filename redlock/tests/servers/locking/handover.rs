//! Leases that are handed from task to task without asking the nodes, and the moments in which this
//! could go wrong.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use testkit::RedisServer;

use crate::support::queue::{assert_free, holder, with_tokens};
use crate::support::{LONG_TTL, builder_for, long_lived, millis, scripts_run};

#[tokio::test]
async fn waiting_tasks_of_one_process_get_the_lock_in_fifo_order() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let guard = redlock.lock("order:42").await.unwrap();
    let mut served = tokio::task::JoinSet::new();
    let turns = Arc::new(AtomicU64::new(0));
    for place in 0..32 {
        let (request, turns) = (redlock.lock("order:42"), Arc::clone(&turns));
        served.spawn(async move {
            let guard = request.await.unwrap();
            let turn = turns.fetch_add(1, Ordering::SeqCst);
            tokio::time::sleep(millis(1)).await;
            drop(guard);
            (place, turn)
        });
        tokio::task::yield_now().await;
    }
    drop(guard);
    while let Some(done) = served.join_next().await {
        let (place, turn) = done.unwrap();
        assert_eq!(place, turn);
    }
    assert_free(&redlock, &servers).await;
}

#[tokio::test]
async fn many_local_waiters_get_the_lock_with_few_commands_and_growing_tokens() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let mut before = 0;
    for server in &servers {
        before += scripts_run(server).await;
    }
    let guard = redlock.lock("order:42").await.unwrap();
    let last = Arc::new(AtomicU64::new(guard.fence().get()));
    let mut tasks = tokio::task::JoinSet::new();
    for _ in 0..200 {
        let (request, last) = (redlock.lock("order:42"), Arc::clone(&last));
        tasks.spawn(async move {
            let guard = request.await.unwrap();
            let token = guard.fence().get();
            assert!(last.swap(token, Ordering::SeqCst) < token, "tokens grow");
            assert!(guard.is_valid());
        });
    }
    tokio::task::yield_now().await;
    drop(guard);
    while let Some(done) = tasks.join_next().await {
        done.unwrap();
    }
    assert_free(&redlock, &servers).await;
    let mut after = 0;
    for server in &servers {
        after += scripts_run(server).await;
    }
    let sections = 201;
    assert!(
        after - before < sections,
        "{} commands for {sections} sections on 3 nodes",
        after - before
    );
    // A client from another process still gets a larger token.
    let guard = long_lived(&servers).await.lock("order:42").await.unwrap();
    assert!(guard.fence().get() > last.load(Ordering::SeqCst));
}

#[tokio::test]
async fn a_waiter_with_another_ttl_acquires_from_the_nodes_instead_of_by_handover() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(3 * LONG_TTL)
        .build()
        .unwrap();
    let first = with_tokens(&redlock, "order:42").await;
    let value = holder(&redlock, "order:42").await;
    let waiter = tokio::spawn(redlock.lock("order:42").ttl(3 * LONG_TTL).into_future());
    tokio::task::yield_now().await;
    first.release().await.unwrap();
    let second = waiter.await.unwrap().unwrap();
    assert_ne!(holder(&redlock, "order:42").await, value, "another claim");
    assert!(second.validity() > 2 * LONG_TTL);
    drop(second);
    assert_free(&redlock, &servers).await;
}

#[tokio::test]
async fn a_waiter_for_more_keys_acquires_from_the_nodes_instead_of_by_handover() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let first = with_tokens(&redlock, "sku:1").await;
    let value = holder(&redlock, "sku:1").await;
    let both = tokio::spawn(redlock.lock(["sku:1", "sku:2"]).into_future());
    tokio::time::timeout(millis(50), async {
        while !both.is_finished() {
            tokio::task::yield_now().await;
        }
    })
    .await
    .unwrap_err();
    first.release().await.unwrap();
    let both = both.await.unwrap().unwrap();
    assert_ne!(holder(&redlock, "sku:1").await, value);
    assert_eq!(
        holder(&redlock, "sku:1").await,
        holder(&redlock, "sku:2").await
    );
    drop(both);
    assert_free(&redlock, &servers).await;
}

#[tokio::test]
async fn a_waiter_with_a_fence_floor_above_the_reserved_tokens_gets_a_higher_token() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    let first = with_tokens(&redlock, "order:42").await;
    let floor = first.fence().get() + 1_000_000_000;
    let waiter = tokio::spawn(redlock.lock("order:42").fence_floor(floor).into_future());
    tokio::task::yield_now().await;
    first.release().await.unwrap();
    assert!(waiter.await.unwrap().unwrap().fence().get() > floor);
    assert_free(&redlock, &servers).await;
}
