//! Renewal: a held lock stays held, a lost one is reported, and an ended one stays ended.

use std::time::{Duration, Instant};

use redlock::{ExtendError, LockError, LossReason, Redlock, RunError, SimNode};
use testkit::{RedisServer, Restart};

use crate::support::{SECOND, command, connected, impatient, lock_keys, millis, over};

fn simulated(count: usize) -> (Redlock, Vec<SimNode>) {
    let nodes: Vec<_> = (0..count)
        .map(|node| SimNode::new(format!("node-{node}")))
        .collect();
    let builder = nodes
        .iter()
        .cloned()
        .fold(Redlock::builder(), redlock::Builder::node);
    (builder.build().unwrap(), nodes)
}

#[tokio::test(start_paused = true)]
async fn a_guard_is_renewed_for_as_long_as_it_lives() {
    let (redlock, nodes) = simulated(5);
    let guard = redlock.lock("job").ttl(9 * SECOND).await.unwrap();
    for _ in 0..600 {
        tokio::time::sleep(SECOND).await;
        assert!(guard.validity() > 5 * SECOND, "{:?}", guard.validity());
        assert!(matches!(
            redlock.try_lock("job").await,
            Err(LockError::Contended { .. })
        ));
    }
    drop(guard);
    assert!(nodes.iter().all(SimNode::is_empty));
    tokio::time::sleep(60 * SECOND).await;
    assert!(
        nodes.iter().all(SimNode::is_empty),
        "nothing renews a released lock"
    );
}

#[tokio::test(start_paused = true)]
async fn without_renewal_a_lease_ends_at_its_deadline() {
    let (redlock, _) = simulated(3);
    let guard = redlock
        .lock("job")
        .ttl(9 * SECOND)
        .renew(false)
        .await
        .unwrap();
    let validity = guard.validity();
    assert_eq!(validity, 9 * SECOND - millis(90 + 2));
    let start = tokio::time::Instant::now();
    assert_eq!(guard.lost().await, LossReason::Deadline);
    let late = start.elapsed() - validity;
    assert!(
        late < millis(2),
        "timers have a resolution of a millisecond: {late:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_extension_lengthens_and_never_shortens() {
    let (redlock, _) = simulated(3);
    let guard = redlock
        .lock("job")
        .ttl(8 * SECOND)
        .renew(false)
        .await
        .unwrap();
    guard.extend(SECOND).await.unwrap();
    assert!(guard.validity() > 7 * SECOND, "{:?}", guard.validity());
    tokio::time::sleep(6 * SECOND).await;
    guard.extend(10 * SECOND).await.unwrap();
    assert!(guard.validity() > 9 * SECOND, "{:?}", guard.validity());
}

#[tokio::test(start_paused = true)]
async fn loss_drops_the_work_and_release_ends_the_watch() {
    let (redlock, nodes) = simulated(3);
    let work = redlock.lock("job").ttl(3 * SECOND).renew(false);
    let ran = work
        .run(async |_| tokio::time::sleep(60 * SECOND).await)
        .await;
    assert!(
        matches!(ran, Err(RunError::Lost(LossReason::Deadline))),
        "{ran:?}"
    );
    assert!(nodes.iter().all(SimNode::is_empty));

    let guard = redlock.lock("job").await.unwrap();
    let lost = tokio::spawn(guard.lost());
    guard.release().await.unwrap();
    assert_eq!(lost.await.unwrap(), LossReason::Released);
}

#[tokio::test(start_paused = true)]
async fn loss_in_the_moment_the_work_ends_wins() {
    let (redlock, _) = simulated(3);
    let work = redlock.lock("job").ttl(3 * SECOND).renew(false);
    // Blocks until after the deadline, and then ends without another await.
    let ran = work
        .run(async |lease| {
            tokio::time::advance(lease.validity()).await;
            42
        })
        .await;
    assert!(
        matches!(ran, Err(RunError::Lost(LossReason::Deadline))),
        "{ran:?}"
    );
}

#[tokio::test]
async fn work_under_a_lock_can_be_spawned() {
    let (redlock, _) = simulated(3);
    let local = String::from("moved in");
    let work = redlock.lock("job").run(async move |lease| {
        tokio::task::yield_now().await;
        lease.extend(SECOND).await.map(|()| local.len())
    });
    assert_eq!(tokio::spawn(work).await.unwrap().unwrap().unwrap(), 8);
}

/// If half of the nodes lose the key, renewal continues. If one more loses it, no quorum holds it, and the lease is
/// lost at once.
#[tokio::test]
async fn a_lease_that_a_quorum_no_longer_holds_is_lost_before_its_deadline() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = connected(&servers).await;
    let guard = redlock.lock("job").ttl(6 * SECOND).await.unwrap();
    for server in &servers[..2] {
        testkit::eventually(millis(2_500), || async {
            !server.keys("job").await.is_empty()
        })
        .await;
        command(server, &["DEL", "job"]).await;
    }
    guard
        .extend(6 * SECOND)
        .await
        .expect("three of five still hold it");
    for server in &servers[..3] {
        command(server, &["SET", "job", "another"]).await;
    }
    let extended = guard.extend(6 * SECOND).await;
    assert!(
        matches!(extended, Err(ExtendError::Lost(LossReason::Quorum))),
        "{extended:?}"
    );
    assert!(!guard.is_valid());
    assert_eq!(guard.lost().await, LossReason::Quorum);
    assert_eq!(
        servers[3].keys("job").await,
        ["job"],
        "a failed extend deletes nothing"
    );
    drop(guard);
    assert!(redlock.close(5 * SECOND).await);
    assert_eq!(
        servers[2].keys("job").await,
        ["job"],
        "another's key is not touched"
    );
}

/// An extension needs a quorum of all nodes, not only of those that granted the lock.
#[tokio::test]
async fn an_extension_needs_a_quorum_of_all_nodes() {
    let servers = RedisServer::fleet(5).await.unwrap();
    let redlock = connected(&servers).await;
    for server in &servers[..2] {
        server.kill().await.unwrap();
    }
    let guard = redlock
        .lock("job")
        .ttl(5 * SECOND)
        .renew(false)
        .await
        .unwrap();
    testkit::eventually(millis(2_500), || async {
        !servers[4].keys("job").await.is_empty()
    })
    .await;
    servers[4].kill().await.unwrap();
    let extended = guard.extend(5 * SECOND).await;
    assert!(
        matches!(extended, Err(ExtendError::Unavailable { .. })),
        "{extended:?}"
    );
    assert!(guard.is_valid(), "an outage during an extension is no loss");
    for server in &servers[..2] {
        server.restart(Restart::Empty).await.unwrap();
    }
}

#[tokio::test]
async fn alone_renewal_goes_on_over_a_short_outage() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = impatient(&servers).await;
    let guard = redlock.lock("job").ttl(2 * SECOND).await.unwrap();
    for server in &servers {
        server.pause().await.unwrap();
    }
    tokio::time::sleep(millis(1_000)).await;
    for server in &servers {
        server.resume().await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(
        guard.is_valid(),
        "a renewal that failed is tried again before the deadline"
    );
}

/// Thousands of leases, and a node that does not answer for a while. Late renewals still count.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn alone_many_leases_survive_a_stall() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let redlock = impatient(&servers).await;
    let mut guards = Vec::new();
    for lease in 0..5_000 {
        guards.push(
            redlock
                .lock(format!("lease:{lease}"))
                .ttl(6 * SECOND)
                .await
                .unwrap(),
        );
    }
    tokio::time::sleep(SECOND).await;
    servers[0].pause().await.unwrap();
    tokio::time::sleep(millis(2_500)).await;
    servers[0].resume().await.unwrap();
    tokio::time::sleep(4 * SECOND).await;
    let lost = guards.iter().filter(|guard| !guard.is_valid()).count();
    assert_eq!(lost, 0, "of {} leases", guards.len());
}

/// The only thread of the runtime does other work: first inside `block_on`, then after its end.
#[test]
fn alone_a_guard_stays_valid_while_its_caller_blocks() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    let redlock = over(&servers).build().unwrap();
    let guard = runtime.block_on(async {
        let guard = redlock.lock("job").ttl(2 * SECOND).await.unwrap();
        work_for(3 * SECOND, &guard);
        guard
    });
    work_for(3 * SECOND, &guard);
    let held = runtime.block_on(lock_keys(&servers));
    assert_eq!(held, ["job"; 3], "the nodes hold it too");
}

/// Blocks the thread, and checks the guard all the time.
fn work_for(time: Duration, guard: &redlock::Guard) {
    let started = Instant::now();
    while started.elapsed() < time {
        std::thread::sleep(millis(20));
        assert!(guard.is_valid(), "lost after {:?}", started.elapsed());
    }
}

/// A few hundred commands renew four thousand leases.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn renewals_travel_together() {
    const LEASES: usize = 4_000;
    let server = RedisServer::start().await.unwrap();
    let redlock = connected(std::slice::from_ref(&server)).await;
    let mut guards = Vec::with_capacity(LEASES);
    for lease in 0..LEASES {
        guards.push(
            redlock
                .lock(format!("lease:{lease}"))
                .ttl(6 * SECOND)
                .await
                .unwrap(),
        );
    }
    command(&server, &["CONFIG", "RESETSTAT"]).await;
    let counts = async || {
        let stats = command(&server, &["INFO", "commandstats"]).await;
        let stats = stats.text().unwrap().to_owned();
        let count = |name: &str| -> usize {
            let calls = |line: &str| line.strip_prefix(name)?.split(',').next()?.parse().ok();
            stats.lines().find_map(calls).unwrap_or(0)
        };
        // Each renewal reads the owner of the key. Other operations do not.
        (count("cmdstat_get:calls="), count("cmdstat_evalsha:calls="))
    };
    testkit::eventually(20 * SECOND, async || counts().await.0 >= 2 * LEASES).await;
    let (renewals, commands) = counts().await;
    println!("{renewals} renewals in {commands} commands");
    assert!(
        commands * 4 < renewals,
        "{renewals} renewals in {commands} commands"
    );
    assert!(guards.iter().all(|guard| guard.is_valid()));
}
