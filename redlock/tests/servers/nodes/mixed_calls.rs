//! One call with usual and unusual requests. The script takes the former in a loop of their own,
//! and leaves their replies out.

use std::sync::Arc;

use futures_util::future::join_all;
use redlock::internals::ask;
use redlock::internals::{Claim, NodeError, Reply, Request};
use redlock::{Cause, FencingToken, RedisNode, SimNode};
use testkit::RedisServer;

use crate::support::agreement::agree;
use crate::support::{SECOND, command, commands_run, lock_keys};

type Answer = Result<Reply, NodeError>;

fn claim(name: &str, owner: &str) -> Arc<Claim> {
    Arc::new(Claim::new([name.to_owned()].into(), owner))
}

fn reader(name: &str) -> Arc<Claim> {
    Arc::new(Claim::new([name.to_owned()].into(), "reader").shared())
}

/// Returns a token with as many digits as the time of day, because only those are usual.
fn token(number: u64) -> FencingToken {
    FencingToken::new(number.max(1_000_000_000_000_000 + number % 1_000)).unwrap()
}

fn acquire(name: &str, owner: &str, proposal: u64) -> Request {
    Request::Acquire {
        claim: claim(name, owner),
        ttl: 60 * SECOND,
        proposal: token(proposal),
        span: 1,
    }
}

fn release(name: &str, owner: &str) -> Request {
    Request::Release {
        claim: claim(name, owner),
        notify: true,
        keep: std::time::Duration::ZERO,
        ttl: 60 * SECOND,
    }
}

/// Sends `requests` as one call. They wait together while the node connects to its paused server.
async fn in_one_call(server: &RedisServer, requests: &[Request]) -> Vec<Answer> {
    let before = commands_run(server, "evalsha").await;
    let node = RedisNode::open(&server.url()).unwrap();
    server.pause().await.unwrap();
    let answers: Vec<_> = requests.iter().map(|it| ask(&node, it.clone())).collect();
    server.resume().await.unwrap();
    let answers = join_all(answers).await;
    // The other call tries the keys of the floor.
    assert_eq!(commands_run(server, "evalsha").await, before + 2);
    answers
}

async fn assert_like(simulated: &SimNode, requests: &[Request], answers: &[Answer]) {
    assert_eq!(requests.len(), answers.len());
    for (request, answer) in requests.iter().zip(answers) {
        let expected = ask(simulated, request.clone()).await;
        assert!(
            agree(answer, &expected),
            "{request:?}: {answer:?}, not {expected:?}"
        );
    }
}

/// Each unusual request stands between usual ones.
fn mixture() -> Vec<Request> {
    vec![
        acquire("a", "one", 500),
        // A held name, and the release of another's lock.
        acquire("a", "two", 501),
        acquire("b", "one", 500),
        release("a", "two"),
        // A reader, whose request has a third key.
        Request::Acquire {
            claim: reader("b"),
            ttl: 60 * SECOND,
            proposal: token(500),
            span: 1,
        },
        // A release and an acquire of one name, with a counter that is behind, level and ahead.
        release("a", "one"),
        acquire("a", "two", 501),
        release("a", "two"),
        acquire("a", "one", 501),
        release("a", "one"),
        acquire("a", "two", 7),
        // A release that is sent twice.
        release("a", "two"),
        release("a", "two"),
        // A counter that has no token left.
        acquire("c", "one", (1 << 53) - 1),
        release("c", "one"),
        acquire("c", "one", 500),
        release("b", "one"),
    ]
}

#[tokio::test]
async fn a_mixed_batch_gets_the_same_replies_from_redis_and_the_simulated_node() {
    let server = RedisServer::start().await.unwrap();
    let answers = in_one_call(&server, &mixture()).await;
    assert_like(&SimNode::new("a"), &mixture(), &answers).await;
    assert_eq!(lock_keys(&[server]).await, [""; 0]);
}

#[tokio::test]
async fn a_script_flush_does_not_change_the_replies_to_a_batch() {
    let server = RedisServer::start().await.unwrap();
    let node = RedisNode::open(&server.url()).unwrap();
    ask(&node, release("warm-up", "one")).await.unwrap();
    command(&server, &["SCRIPT", "FLUSH"]).await;
    let answers = join_all(mixture().into_iter().map(|it| ask(&node, it))).await;
    assert_like(&SimNode::new("a"), &mixture(), &answers).await;
    assert_eq!(lock_keys(&[server]).await, [""; 0]);
}

/// A simulated node has no such keys, so it gets only the requests beside them.
#[tokio::test]
async fn keys_of_a_wrong_type_and_damaged_counters_fail_only_their_own_requests() {
    let server = RedisServer::start().await.unwrap();
    command(&server, &["HSET", "hash", "a", "b"]).await;
    command(&server, &["HSET", "redlock:fence:{typed}", "a", "b"]).await;
    command(&server, &["SET", "redlock:fence:{damaged}", "text"]).await;
    let reader_release = Request::Release {
        claim: reader("hash"),
        notify: true,
        keep: std::time::Duration::ZERO,
        ttl: 60 * SECOND,
    };
    let unusual = [
        (acquire("hash", "one", 500), Err(Cause::WrongType)),
        (release("hash", "one"), Ok(Reply::NotHeld)),
        (reader_release, Ok(Reply::NotHeld)),
        (acquire("typed", "one", 500), Err(Cause::WrongType)),
        (acquire("damaged", "one", 500), Err(Cause::Protocol)),
    ];
    for (number, (request, expected)) in unusual.into_iter().enumerate() {
        let name = format!("free:{number}");
        let usual = [acquire(&name, "one", 500), release(&name, "one")];
        let call = [usual[0].clone(), request, usual[1].clone()];
        let mut answers = in_one_call(&server, &call).await;
        let answer = answers.remove(1).map_err(|error| error.cause().clone());
        assert_eq!(answer, expected, "{:?}", call[1]);
        assert_like(&SimNode::new("a"), &usual, &answers).await;
    }
    let counter = command(&server, &["GET", "redlock:fence:{damaged}"]).await;
    assert_eq!(counter, "text".into());
    assert_eq!(lock_keys(&[server]).await, ["hash"]);
}

#[tokio::test]
async fn a_node_at_maxmemory_rejects_a_batchs_acquire_but_runs_its_renewal_and_releases() {
    let server = RedisServer::start().await.unwrap();
    let simulated = SimNode::new("a");
    let taking = [acquire("a", "one", 500), acquire("b", "one", 500)];
    assert_like(&simulated, &taking, &in_one_call(&server, &taking).await).await;
    command(&server, &["CONFIG", "SET", "maxmemory", "1"]).await;
    let renewal = Request::Extend {
        claim: claim("b", "one"),
        ttl: 120 * SECOND,
        token: token(500),
    };
    let call = [
        acquire("new", "one", 500),
        release("a", "one"),
        renewal,
        release("b", "one"),
    ];
    let answers = in_one_call(&server, &call).await;
    assert_eq!(*answers[0].as_ref().unwrap_err().cause(), Cause::NotReady);
    assert_like(&simulated, &call[1..], &answers[1..]).await;
    assert_eq!(lock_keys(&[server]).await, [""; 0]);
}
