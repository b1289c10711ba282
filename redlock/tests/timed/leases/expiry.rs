//! The end of a lease is noticed in time.

use std::time::Instant;

use redlock::LossReason;
use testkit::RedisServer;

use crate::support::{SECOND, builder_for, connected, millis, with_default_timeout};

#[tokio::test]
async fn a_guard_reports_its_loss_at_the_deadline_although_all_nodes_hang() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = with_default_timeout(&servers).await;
    let mut late = Vec::new();
    for round in 0..3 {
        let guard = redlock
            .lock(format!("order:{round}"))
            .ttl(millis(600))
            .await
            .unwrap();
        for server in &servers {
            server.pause().await.unwrap();
        }
        let deadline = Instant::now() + guard.validity();
        let (one, two) = (tokio::spawn(guard.lost()), tokio::spawn(guard.lost()));
        assert_eq!(one.await.unwrap(), LossReason::Deadline);
        late.push(Instant::now().saturating_duration_since(deadline));
        assert_eq!(two.await.unwrap(), LossReason::Deadline, "many may wait");
        assert!(!guard.is_valid());
        for server in &servers {
            server.resume().await.unwrap();
        }
        drop(guard);
        crate::support::warm_up(&redlock).await;
    }
    println!("noticed {late:?} after the deadline");
    assert!(
        crate::support::median(late.clone()) <= millis(50),
        "{late:?}"
    );
}

#[tokio::test]
async fn a_lock_is_held_no_longer_than_max_hold() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock
        .lock("job")
        .ttl(millis(600))
        .max_hold(millis(1_500))
        .await
        .unwrap();
    tokio::time::sleep(millis(1_000)).await;
    assert!(guard.is_valid(), "renewed until then");
    assert!(guard.validity() <= millis(510), "{:?}", guard.validity());
    assert_eq!(guard.lost().await, LossReason::MaxHold);
    assert!(guard.extend(millis(600)).await.is_err(), "and not beyond");
    let other = builder_for(&servers).build().unwrap();
    other
        .lock("job")
        .wait(2 * SECOND)
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
}
