//! The restart guard on nodes whose clocks differ from that of the client.

use rand::RngExt;
use rand::rngs::StdRng;
use redlock::{Cause, Redlock, RestartGuard};
use testkit::{RedisServer, Restart};

use crate::support::{SECOND, builder_for, millis, seeded_rng, with_clock};

/// The random values of a run: ttl and `max_ttl` of three clients in milliseconds, how many seconds
/// the clock of each node is ahead, the node that stays up, and whether the first client renews its
/// lease.
#[derive(Clone, Debug)]
struct Case {
    settings: [(u64, u64); 3],
    ahead: [i64; 3],
    spared: usize,
    renew: bool,
}

impl Case {
    fn draw(rng: &mut StdRng) -> Self {
        let settings = std::array::from_fn(|_| {
            let max_ttl = rng.random_range(100..6_000);
            (rng.random_range(max_ttl / 2..=max_ttl), max_ttl)
        });
        let ahead = std::array::from_fn(|_| rng.random_range(-3..=3));
        Self {
            settings,
            ahead,
            spared: rng.random_range(0..3),
            renew: rng.random(),
        }
    }

    fn client(&self, number: usize, servers: &[RedisServer]) -> Redlock {
        let (ttl, max_ttl) = self.settings[number];
        let builder = builder_for(servers)
            .ttl(millis(ttl))
            .max_ttl(millis(max_ttl));
        builder.restart_guard(RestartGuard::MaxTtl).build().unwrap()
    }

    async fn run(self) {
        let servers = futures_util::future::join_all(
            self.ahead
                .map(async |ahead| with_clock(ahead).start().await.unwrap()),
        );
        let servers = servers.await;
        let (holder, early) = (self.client(0, &servers), self.client(1, &servers));
        assert!(
            holder.ready(15 * SECOND).await && early.ready(15 * SECOND).await,
            "{self:?}"
        );
        let guard = holder.lock("job").renew(self.renew).await.unwrap();
        let restarted = servers
            .iter()
            .enumerate()
            .filter(|(number, _)| *number != self.spared);
        futures_util::future::join_all(restarted.map(|(_, server)| server.restart(Restart::Empty)))
            .await;
        let late = self.client(2, &servers);
        while guard.is_valid() {
            for other in [&early, &late] {
                if let Ok(second) = other.try_lock("job").await {
                    assert!(
                        !guard.is_valid() || !second.is_valid(),
                        "two valid leases: {self:?}"
                    );
                }
            }
            tokio::time::sleep(millis(10)).await;
        }
    }
}

#[tokio::test]
async fn restarting_two_of_three_nodes_with_skewed_clocks_never_gives_two_holders() {
    let mut rng = seeded_rng();
    let runs: Vec<_> = (0..8)
        .map(|_| tokio::spawn(Case::draw(&mut rng).run()))
        .collect();
    for run in runs {
        run.await.unwrap();
    }
}

/// The client cannot tell whether the node's clock was always wrong, or was changed since the
/// start.
#[tokio::test]
async fn a_clock_skew_of_two_seconds_does_not_quarantine_a_long_running_node() {
    let server = with_clock(-2).start().await.unwrap();
    let servers = std::slice::from_ref(&server);
    let manager = || {
        builder_for(servers)
            .ttl(SECOND)
            .max_ttl(SECOND)
            .restart_guard(RestartGuard::MaxTtl)
            .build()
            .unwrap()
    };
    let first = manager();
    let started = std::time::Instant::now();
    let preflight = first.preflight().await;
    match preflight.nodes[0].ineligible {
        Some(Cause::Quarantined { remaining }) => assert!(
            remaining < 3 * SECOND,
            "max_ttl, its drift and a second: {remaining:?}"
        ),
        ref other => assert_eq!(*other, None, "{preflight}"),
    }
    assert!(first.ready(10 * SECOND).await);
    tokio::time::sleep((7 * SECOND).saturating_sub(started.elapsed())).await;
    let _guard = manager()
        .try_lock("job")
        .await
        .expect("the node is up for longer than the wait and twice the difference");
    let preflight = manager().preflight().await.to_string();
    assert!(
        preflight.contains("clock differs from this client's by -"),
        "{preflight}"
    );
}
