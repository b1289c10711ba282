//! "Changing the nodes" in operating.md: each safe way keeps exclusion, and each unsafe one breaks
//! it.

use std::time::Duration;

use redlock::{Builder, Guard, Redlock, RestartGuard};
use testkit::{Proxy, RedisServer, Restart, eventually_within};
use tokio::time::sleep;

use crate::support::rollouts::{
    are_both_valid, builder_with_unreachable, clients_of, contend, overlaps,
};
use crate::support::{SECOND, millis};

const MAX_TTL: Duration = SECOND;
/// The default time of the restart guard: `max_ttl`, its drift, and a second.
const W: Duration = millis(2_012);

async fn fleet<const N: usize>() -> [RedisServer; N] {
    RedisServer::fleet(N).await.unwrap().try_into().unwrap()
}

async fn assert_exclusion(old: &[&RedisServer], new: &[&RedisServer]) {
    let (old, new) = (clients_of(old), clients_of(new));
    assert_eq!(overlaps(&old, &new).await, 0);
    assert_eq!(contend(&old, &new).await, 0);
}

async fn assert_two_leases(old: &[&RedisServer], new: &[&RedisServer]) {
    assert!(overlaps(&clients_of(old), &clients_of(new)).await > 0);
}

fn briefly(builder: Builder) -> Redlock {
    let builder = builder.ttl(MAX_TTL).max_ttl(MAX_TTL);
    builder.wait(60 * SECOND).build().unwrap()
}

/// Returns the lease of a client that reaches no node from then on, and so does not renew.
async fn last_lease(client: &Redlock) -> Guard {
    client.lock("job").renew(false).await.unwrap()
}

/// Shrinking has the same pairs of lists as growing.
#[tokio::test]
async fn growing_or_shrinking_by_one_node_in_each_rollout_never_gives_two_leases() {
    let servers = fleet::<5>().await;
    let all = servers.each_ref();
    for nodes in 1..5 {
        assert_exclusion(&all[..nodes], &all[..=nodes]).await;
    }
}

#[tokio::test]
async fn leases_from_an_old_node_list_expire_within_the_restart_guard_time() {
    let [a, b, c] = fleet().await;
    let of_one = last_lease(&briefly(builder_with_unreachable(&[a.url()], 0))).await;
    sleep(W).await;
    let of_three = last_lease(&briefly(builder_with_unreachable(&[b.url(), c.url()], 1))).await;
    assert!(!are_both_valid(&of_one, &of_three));
}

#[tokio::test]
async fn going_from_one_node_to_three_in_one_rollout_gives_two_leases() {
    let [a, b, c] = &fleet().await;
    assert_two_leases(&[a], &[a, b, c]).await;
}

#[tokio::test]
async fn going_from_three_nodes_to_five_in_one_rollout_gives_two_leases() {
    let [a, b, c, d, e] = &fleet().await;
    assert_two_leases(&[a, b, c], &[a, b, c, d, e]).await;
}

#[tokio::test]
async fn replacing_a_node_stopped_for_the_restart_guard_time_never_gives_two_leases() {
    let [a, b, old, new] = &fleet().await;
    let before = last_lease(&briefly(builder_with_unreachable(&[a.url(), old.url()], 1))).await;
    old.kill().await.unwrap();
    sleep(W).await;
    let after = last_lease(&briefly(builder_with_unreachable(&[b.url(), new.url()], 1))).await;
    assert!(!are_both_valid(&before, &after));
    assert_exclusion(&[a, b, old], &[a, b, new]).await;
}

#[tokio::test]
async fn replacing_a_stopped_node_without_waiting_gives_two_leases() {
    let [a, b, old, new] = &fleet().await;
    let (ttl, urls) = (60 * SECOND, [a.url(), old.url()]);
    let holder = builder_with_unreachable(&urls, 1)
        .ttl(ttl)
        .max_ttl(ttl)
        .build()
        .unwrap();
    let before = last_lease(&holder).await;
    old.kill().await.unwrap();
    let rival = builder_with_unreachable(&[b.url(), new.url()], 1)
        .build()
        .unwrap();
    assert!(are_both_valid(&before, &rival.lock("job").await.unwrap()));
}

#[tokio::test]
async fn swapping_a_node_that_still_runs_gives_two_leases() {
    let [a, b, old, new] = &fleet().await;
    assert_two_leases(&[a, b, old], &[a, b, new]).await;
}

/// Three nodes, of which one is behind an address that can lead to another server.
struct Moving {
    /// The two nodes that stay.
    others: [RedisServer; 2],
    /// The server behind the address, and its replacement.
    behind: [RedisServer; 2],
    address: Proxy,
    guard: RestartGuard,
}

impl Moving {
    /// Returns when all servers have been up for longer than the restart guard.
    async fn start(guard: RestartGuard) -> Self {
        let [a, b, old, new] = fleet().await;
        for server in [&a, &b, &old, &new] {
            let client = briefly(builder_with_unreachable(&[server.url()], 0).restart_guard(guard));
            assert!(client.ready(60 * SECOND).await);
        }
        Self {
            address: Proxy::start(old.addr()).await,
            others: [a, b],
            behind: [old, new],
            guard,
        }
    }

    /// Returns a new client that reaches the address and one of the other nodes.
    fn client(&self, other: usize) -> Redlock {
        let address = format!("redis://{}", self.address.addr());
        briefly(
            builder_with_unreachable(&[self.others[other].url(), address], 1)
                .restart_guard(self.guard),
        )
    }

    fn lead_to(&self, server: usize) {
        self.address.lead_to(self.behind[server].addr());
        self.address.reset_connections();
    }

    /// Checks a client from before the change, which has the lease `before`, against a new one.
    async fn assert_exclusion(&self, old: Redlock, before: Guard) {
        let new = self.client(1);
        assert!(!are_both_valid(&before, &last_lease(&new).await));
        assert_eq!(contend(&[old], &[new]).await, 0);
    }
}

#[tokio::test]
async fn a_freshly_started_replacement_at_the_same_address_never_gives_two_leases() {
    let nodes = Moving::start(RestartGuard::MaxTtl).await;
    let old = nodes.client(0);
    let before = last_lease(&old).await;
    nodes.behind[0].kill().await.unwrap();
    nodes.behind[1].restart(Restart::Empty).await.unwrap();
    nodes.lead_to(1);
    nodes.assert_exclusion(old, before).await;
}

#[tokio::test]
async fn without_the_restart_guard_replacing_a_server_after_a_wait_keeps_exclusion() {
    let nodes = Moving::start(RestartGuard::Off).await;
    let old = nodes.client(0);
    let before = last_lease(&old).await;
    nodes.behind[0].kill().await.unwrap();
    sleep(W).await;
    nodes.lead_to(1);
    nodes.assert_exclusion(old, before).await;
}

#[tokio::test]
async fn pointing_a_node_address_at_a_long_running_server_can_give_two_leases() {
    let nodes = Moving::start(RestartGuard::MaxTtl).await;
    // On a slow machine the first lease can be over before the second one begins.
    eventually_within(120 * SECOND, || async {
        nodes.lead_to(0);
        let before = last_lease(&nodes.client(0)).await;
        nodes.lead_to(1);
        are_both_valid(&before, &last_lease(&nodes.client(1)).await)
    })
    .await;
}
