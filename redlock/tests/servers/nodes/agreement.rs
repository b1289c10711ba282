//! An in-process node and a real server give the same answers to any sequence of requests.
//!
//! The simulation depends on it.

use std::time::Duration;

use testkit::RedisServer;

use crate::support::agreement::{BASE, Nodes, Operation, Verb, compare};
use crate::support::list_agreement::compare_lists;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_simulated_node_gives_the_same_replies_as_a_redis_server() {
    compare(RedisServer::start().await.unwrap()).await;
}

#[tokio::test]
async fn the_simulated_node_keeps_the_same_lists_of_waiters_as_a_redis_server() {
    compare_lists(&RedisServer::start().await.unwrap()).await;
}

/// The first counter is raised before the second one turns out to be used up, and stays raised.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_simulated_node_matches_redis_on_an_exhausted_fencing_counter() {
    let server = RedisServer::start().await.unwrap();
    let (ttl, c) = (Duration::from_mins(1), 0b100);
    let acquire = |keys, proposal| Operation {
        verb: Verb::Acquire {
            ttl,
            proposal,
            span: 1,
        },
        keys,
        owner: 0,
        reads: false,
    };
    let operations = [
        Operation {
            verb: Verb::Heal {
                ttl,
                token: (1 << 53) - 1,
            },
            keys: c,
            owner: 2,
            reads: false,
        },
        Operation {
            verb: Verb::Release {
                keep: Duration::ZERO,
            },
            keys: c,
            owner: 2,
            reads: false,
        },
        acquire(c | 0b001, BASE + 22),
        acquire(0b001, 0),
    ];
    Nodes::new(&server)
        .await
        .compare_answers(&operations, 0)
        .await
        .unwrap();
}

/// An operation that raises no counter does not create one. The next extension records its token.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_simulated_node_matches_redis_on_a_fencing_counter_that_was_never_raised() {
    let server = RedisServer::start().await.unwrap();
    let (ttl, a) = (Duration::from_mins(1), 0b001);
    let operations = [
        Verb::Heal { ttl, token: 0 },
        Verb::Raise { token: 0 },
        Verb::Extend {
            ttl,
            token: BASE + 14,
        },
    ]
    .into_iter()
    .chain([
        Verb::Release {
            keep: Duration::ZERO,
        },
        Verb::Acquire {
            ttl,
            proposal: 0,
            span: 1,
        },
    ])
    .map(|verb| Operation {
        verb,
        keys: a,
        owner: 0,
        reads: false,
    });
    Nodes::new(&server)
        .await
        .compare_answers(&operations.collect::<Vec<_>>(), 0)
        .await
        .unwrap();
}

/// The script raises the mark to the least possible token, before it finds the larger counter.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_simulated_node_matches_redis_on_the_token_floor_after_a_high_counter() {
    let server = RedisServer::start().await.unwrap();
    let ttl = Duration::from_mins(1);
    let acquire = Verb::Acquire {
        ttl,
        proposal: 0,
        span: 1,
    };
    let token = BASE + 2_000_000;
    let operations = [
        Verb::Heal { ttl, token },
        Verb::Wait(ttl),
        acquire.clone(),
        Verb::Wait(Duration::from_hours(24)),
        acquire,
    ];
    let operations = operations.map(|verb| Operation {
        verb,
        keys: 0b001,
        owner: 0,
        reads: false,
    });
    let nodes = Nodes::new(&server).await;
    nodes.compare_answers(&operations, 0).await.unwrap();
}
