//! The scripts on a real server: after SCRIPT FLUSH they are loaded again, and requests stay in
//! order.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use redlock::internals::ask;
use redlock::internals::{Claim, Reply, Request};
use redlock::{Cause, FencingToken, RedisNode};
use testkit::{PATIENCE, RedisServer};

use crate::support::users::user;
use crate::support::{LONG_TTL, builder_for, command, lock_keys, long_lived};

#[tokio::test]
async fn the_lock_script_is_reloaded_transparently_after_script_flush() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = long_lived(&servers).await;
    for round in 0..5 {
        for server in &servers {
            command(server, &["SCRIPT", "FLUSH"]).await;
        }
        let guard = redlock.try_lock(format!("order:{round}")).await.unwrap();
        for server in &servers {
            command(server, &["SCRIPT", "FLUSH"]).await;
        }
        guard.extend(LONG_TTL).await.unwrap();
        for server in &servers {
            command(server, &["SCRIPT", "FLUSH"]).await;
        }
        guard.release().await.unwrap();
    }
    assert!(redlock.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());
}

/// Repeated acquires must not overtake releases that ran meanwhile.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_flushed_under_load_leave_no_key() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let redlock = builder_for(&servers)
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .build()
        .unwrap();
    let workers: Vec<_> = (0..8)
        .map(|worker| {
            let redlock = redlock.clone();
            tokio::spawn(async move {
                for cycle in 0..400 {
                    // About half of the requests are dropped early, so that releases follow at
                    // once.
                    let request = redlock.try_lock(format!("{worker}:{cycle}"));
                    let patience = Duration::from_micros(50 * (cycle % 20));
                    let _ = tokio::time::timeout(patience, request.into_future()).await;
                }
            })
        })
        .collect();
    // Other clients load the script again in between. So a release may run although its acquire did
    // not.
    while !workers.iter().all(|worker| worker.is_finished()) {
        for server in &servers {
            command(server, &["SCRIPT", "FLUSH"]).await;
        }
        let _ = builder_for(&servers)
            .build()
            .unwrap()
            .try_lock("another")
            .await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert!(redlock.close(PATIENCE).await);
    testkit::eventually(|| async { lock_keys(&servers).await.is_empty() }).await;
}

#[tokio::test]
async fn a_release_is_published_on_the_channel_of_its_key() {
    let server = RedisServer::start().await.unwrap();
    let redlock = builder_for(std::slice::from_ref(&server))
        .key_prefix("redlock:")
        .build()
        .unwrap();
    let client = redis::Client::open(server.url()).unwrap();
    let mut subscription = client.get_async_pubsub().await.unwrap();
    subscription
        .subscribe("redlock:released:redlock:order:42")
        .await
        .unwrap();
    redlock
        .lock("order:42")
        .await
        .unwrap()
        .release()
        .await
        .unwrap();
    let mut messages = subscription.into_on_message();
    let message = futures_util::StreamExt::next(&mut messages);
    let message = tokio::time::timeout(PATIENCE, message)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        message.get_channel_name(),
        "redlock:released:redlock:order:42"
    );
}

async fn acquire_on(node: &RedisNode, claim: &Arc<Claim>) {
    let request = Request::Acquire {
        claim: Arc::clone(claim),
        ttl: LONG_TTL,
        proposal: FencingToken::new(1).unwrap(),
        span: 1,
    };
    ask(node, request).await.unwrap();
}

/// Waiting processes wake up at a notice, and take turns by the number of subscribers.
#[tokio::test]
async fn only_a_release_that_frees_a_key_and_may_notify_reaches_its_subscribers() {
    let server = RedisServer::start().await.unwrap();
    let client = redis::Client::open(server.url()).unwrap();
    let mut subscription = client.get_async_pubsub().await.unwrap();
    subscription.subscribe("redlock:released:a").await.unwrap();
    let without_channels = user(&server, &["~*", "+@all", "resetchannels"]).await;
    let claim =
        |keys: &str, owner: &str| Claim::new(keys.split(' ').map(String::from).collect(), owner);
    for (url, notify, reached) in [
        (server.url(), true, 1),
        (server.url(), false, 0),
        (without_channels, true, 0),
    ] {
        let node = RedisNode::open(&url).unwrap();
        for keys in ["a", "a b"] {
            let writer = vec![(Arc::new(claim(keys, "writer")), reached)];
            let readers = vec![
                (Arc::new(claim(keys, "first").shared()), 0),
                (Arc::new(claim(keys, "last").shared()), reached),
            ];
            for holders in [writer, readers] {
                for (claim, _) in &holders {
                    acquire_on(&node, claim).await;
                }
                for (claim, listeners) in holders {
                    let release = Request::Release {
                        claim,
                        notify,
                        keep: Duration::ZERO,
                        ttl: LONG_TTL,
                    };
                    let reply = ask(&node, release.clone()).await;
                    assert_eq!(
                        reply,
                        Ok(Reply::Released {
                            listeners,
                            waiters: Vec::new()
                        }),
                        "{release:?}"
                    );
                }
            }
        }
    }
}

#[tokio::test]
async fn a_renewal_that_may_not_read_its_key_fails_without_losing_the_lease() {
    for rule in ["-get", "-pttl"] {
        let server = RedisServer::start().await.unwrap();
        let node = RedisNode::open(&user(&server, &["~*", "+@all"]).await).unwrap();
        let claim = Arc::new(Claim::new(["job".to_owned()].into(), "own"));
        acquire_on(&node, &claim).await;
        command(&server, &["ACL", "SETUSER", "locks", rule]).await;
        let renewal = Request::Extend {
            claim,
            ttl: LONG_TTL,
            token: FencingToken::new(1).unwrap(),
        };
        let error = ask(&node, renewal).await.unwrap_err();
        assert_eq!(*error.cause(), Cause::Auth, "{rule}: {error}");
    }
}

/// After a failover, a client checks its leases with an extension by no time.
#[tokio::test]
async fn neither_a_check_nor_a_new_reader_shortens_a_key_that_an_operator_has_persisted() {
    let server = RedisServer::start().await.unwrap();
    let node = RedisNode::open(&server.url()).unwrap();
    let claim = |key: &str, owner: &str| Claim::new([key.to_owned()].into(), owner);
    let writer = Arc::new(claim("job", "writer"));
    let reader = Arc::new(claim("catalog", "first").shared());
    for (claim, expected) in [(writer, Reply::Done), (reader, Reply::NotHeld)] {
        acquire_on(&node, &claim).await;
        command(&server, &["PERSIST", &claim.keys()[0]]).await;
        let check = Request::Extend {
            claim,
            ttl: Duration::ZERO,
            token: FencingToken::new(1).unwrap(),
        };
        assert_eq!(ask(&node, check).await, Ok(expected));
    }
    acquire_on(&node, &Arc::new(claim("catalog", "second").shared())).await;
    for key in ["job", "catalog"] {
        assert_eq!(
            command(&server, &["PTTL", key]).await.int(),
            Some(-1),
            "{key}"
        );
    }
}

/// Shared values are sent once, and each operation still gets its own.
#[tokio::test]
async fn batched_acquires_and_extensions_each_keep_their_own_ttl() {
    let server = RedisServer::start().await.unwrap();
    let node = RedisNode::open(&server.url()).unwrap();
    let token = FencingToken::new(1).unwrap();
    let seconds = Duration::from_secs;
    let claim = |key: usize| Arc::new(Claim::new([key.to_string()].into(), format!("owner {key}")));
    let acquire = |key, ttl: i64| Request::Acquire {
        claim: claim(key),
        ttl: seconds(ttl.unsigned_abs()),
        proposal: token,
        span: 1,
    };
    let extend = |key, ttl: i64| Request::Extend {
        claim: claim(key),
        ttl: seconds(ttl.unsigned_abs()),
        token,
    };
    for key in 0..20 {
        ask(&node, acquire(key, 10)).await.unwrap();
    }
    server.pause().await.unwrap();
    let expected: Vec<(usize, i64)> = (0..40).map(|key| (key, [100, 200, 300][key % 3])).collect();
    let requests = expected.iter().map(|&(key, ttl)| {
        if key < 20 {
            extend(key, ttl)
        } else {
            acquire(key, ttl)
        }
    });
    let answers: Vec<_> = requests
        .map(|request| Box::pin(ask(&node, request)))
        .collect();
    let mut answers = futures_util::future::join_all(answers);
    assert!((&mut answers).now_or_never().is_none());
    server.resume().await.unwrap();
    assert!(answers.await.iter().all(Result::is_ok));
    for (key, ttl) in expected {
        let left = command(&server, &["PTTL", &key.to_string()])
            .await
            .int()
            .unwrap();
        assert!(
            (ttl * 1000 - 60_000..=ttl * 1000).contains(&left),
            "{key}: {left} of {ttl} s"
        );
    }
}

/// What a key holds before a request: the command that makes it so, without the key.
type Content = &'static [&'static str];

/// The floor and its high-water mark, and the word that says what a call does with them.
type Floor = (&'static str, &'static str);

/// Runs one request of the script on fresh keys. Returns the script's answer, and what the keys
/// hold then.
async fn outcome_of(
    server: &RedisServer,
    contents: [Content; 2],
    (floor, use_of_floor): Floor,
    plan: &[&str],
    words: &[&str],
) -> String {
    const KEYS: [&str; 4] = ["lock", "counter", "floor", "timer"];
    command(server, &["FLUSHALL"]).await;
    for (key, content) in KEYS.into_iter().zip(contents) {
        if let [verb, rest @ ..] = content {
            command(server, &[&[*verb, key], rest].concat()).await;
        }
    }
    command(server, &["SET", "floor", floor]).await;
    command(server, &["SET", "timer", "", "EX", "50"]).await;
    let keys = [&KEYS[..words.len()], &KEYS[2..]].concat();
    let count = keys.len().to_string();
    let start = ["EVAL", redlock::internals::script(), &count];
    let plan = [&plan[..1], &[use_of_floor], &plan[1..]].concat();
    let answer = command(server, &[&start[..], &keys, &plan, words].concat()).await;
    let mut outcome = format!("{answer:?}");
    for key in KEYS {
        let value = server.command(&["GET", key]).await.unwrap();
        let seconds = command(server, &["TTL", key]).await.int().unwrap();
        let minutes = (seconds + 59).div_euclid(60);
        outcome += &format!(", {key}: {value:?} for {minutes} min");
    }
    outcome
}

#[tokio::test]
async fn the_fast_path_of_the_lock_script_gives_the_same_results_as_the_general_path() {
    const PROPOSAL: &str = "1700000000000500";
    let server = RedisServer::start().await.unwrap();
    let locks: [Content; 4] = [
        &[],
        &["SET", "own"],
        &["SET", "theirs"],
        &["HSET", "a", "b"],
    ];
    let counters: [Content; 8] = [
        &[],
        &["SET", "1700000000000499"],
        &["SET", PROPOSAL],
        &["SET", "7"],
        &["SET", "1800000000000000"],
        &["SET", "text"],
        &["SET", "9007199254740991"],
        &["HSET", "a", "b"],
    ];
    // The proposal is between the floor and the mark, at the floor, just above the mark, and far
    // above it.
    let floors: [Floor; 6] = [
        ("1700000000000499 1700000000000500", ""),
        ("1700000000000499 1700000000000500", "-"),
        ("1700000000000499 1700000000000500", PROPOSAL),
        ("1700000000000500 1700000000000600", PROPOSAL),
        ("1700000000000000 1700000000000499", "1700000000000000"),
        ("1600000000000000 1600000000000000", "1600000000000000"),
    ];
    // The plan for the loop, the terms for the general path, and the words of the request. The loop
    // takes only the letters `r` and `q` for a release, and does not know `01` as one key.
    let requests: [(&[&str], &str, &[&str]); 3] = [
        (
            &["t", "acquire 1 60000 1 3600000 0"],
            "acquire 01 60000 1 3600000 0",
            &["own", PROPOSAL],
        ),
        (&["r"], "release 1 0 0 0 1", &["own"]),
        (&["q"], "release 1 0 0 0 0", &["own"]),
    ];
    for (usual, terms, words) in requests {
        for contents in locks.iter().flat_map(|lock| counters.map(|it| [*lock, it])) {
            for floor in floors {
                assert_eq!(
                    outcome_of(&server, contents, floor, usual, words).await,
                    outcome_of(&server, contents, floor, &["t", terms], words).await,
                    "{terms} on {contents:?} with {floor:?}"
                );
            }
        }
    }
}
