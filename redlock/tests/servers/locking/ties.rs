//! Clients that ask for a free lock at the same moment.

use std::time::Duration;

use futures_util::future::join_all;
use testkit::{Mode, Proxy, RedisServer};

use crate::support::{millis, unguarded, warm_up};

/// Returns in how many of 100 rounds one of the `rivals` got the lock. Each has its own node, and
/// the other nodes are `distance` away. Of three nodes, those without a rival are down.
async fn rounds_with_a_winner(rivals: usize, distance: Option<Duration>) -> usize {
    let servers = RedisServer::fleet(3).await.unwrap();
    let proxies = join_all(servers.iter().map(|it| Proxy::start(it.addr()))).await;
    let mut managers = Vec::new();
    for own in 0..rivals {
        let urls = (0..3).map(|node| match distance {
            Some(distance) if node != own => {
                proxies[node].set(Mode::Delay(distance));
                format!("redis://{}", proxies[node].addr())
            }
            _ => servers[node].url(),
        });
        let redlock = unguarded().nodes(urls).build().unwrap();
        warm_up(&redlock).await;
        managers.push(redlock);
    }
    for server in &servers[rivals..] {
        server.kill().await.unwrap();
    }
    let mut won = 0;
    for round in 0..100 {
        let requests = managers
            .iter()
            .map(|it| it.try_lock(format!("order:{round}")));
        let results = join_all(requests).await;
        let winners = results.iter().flatten().count();
        assert!(winners <= 1, "{results:?}");
        won += winners;
    }
    won
}

#[tokio::test]
async fn simultaneous_calls_of_try_lock_have_one_winner_in_99_of_100_rounds() {
    for distance in [None, Some(millis(2))] {
        for rivals in [2, 3] {
            let won = rounds_with_a_winner(rivals, distance).await;
            assert!(won >= 99, "{won} with {rivals} rivals, {distance:?} apart");
        }
    }
}
