//! Sends the same requests with places to a real server and to a simulated node, and compares their
//! replies, their lists of waiters and their notices.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use redlock::internals::{Claim, Place, Rank, Reply, Request, Subscriber, WaiterKind, ask};
use redlock::{FencingToken, Node, RedisNode, SimNode};
use testkit::{RedisServer, eventually};

use crate::support::agreement::agree;
use crate::support::users::{rules_of_the_guide, user};
use crate::support::{SECOND, command, seeded_rng};

const KEYS: [&str; 2] = ["a", "b"];
const RESOURCES: [&[&str]; 4] = [&["a"], &["a"], &["b"], &KEYS];
const MARK: &str = "redlock:wanted:{a}";
const TTL: Duration = Duration::from_mins(10);
/// Gives a reservation of a second, the longest one.
const ROUND_TRIP: Duration = SECOND;
/// A case that takes longer is left, because the real list may have expired.
const MAX_CASE_TIME: Duration = Duration::from_millis(800);
const CASES: usize = 20;

/// The notices that one node has sent, each with its key.
type Notices = Arc<Mutex<Vec<(&'static str, Option<String>)>>>;

/// Compares random cases, as a user with the permissions of the manual.
pub(crate) async fn compare_lists(server: &RedisServer) {
    let url = user(server, &rules_of_the_guide()).await;
    let (real, simulated) = (RedisNode::open(&url).unwrap(), SimNode::new("simulated"));
    // The simulated node's time stands still.
    simulated.set_clock_rate(0.0);
    let [real_notices, simulated_notices] = [Notices::default(), Notices::default()];
    ask(&real, Request::Info { max_ttl: None }).await.unwrap();
    let _subscriptions = [
        subscribe(&real, &real_notices),
        subscribe(&simulated, &simulated_notices),
    ];
    eventually(async || real_notices.lock().unwrap().len() == KEYS.len()).await;
    let mut rng = seeded_rng();
    let (mut compared, mut reservations, mut token) = (0, 0, 1 << 52);
    while compared < CASES {
        command(
            server,
            &[
                "DEL",
                "a",
                "b",
                "redlock:waiters:{a}",
                "redlock:waiters:{b}",
            ],
        )
        .await;
        command(server, &["DEL", MARK]).await;
        simulated.flush();
        if rng.random_bool(0.3) {
            for node in [&real as &dyn Node, &simulated] {
                ask(node, set_writers_mark()).await.unwrap();
            }
        }
        let began = std::time::Instant::now();
        let claims = [0, 1, 2, 3, 4].map(|number| random_claim(number, &mut rng));
        let mut history = Vec::new();
        for _ in 0..40 {
            token += 10;
            let request = random_request(claims.choose(&mut rng).unwrap(), token, &mut rng);
            take_notices(&real, &real_notices).await;
            simulated_notices.lock().unwrap().clear();
            let reply = ask(&real, request.clone()).await.map(without_listeners);
            let expected = ask(&simulated, request.clone())
                .await
                .map(without_listeners);
            let lists = real_lists(server).await;
            let notices = take_notices(&real, &real_notices).await;
            if began.elapsed() > MAX_CASE_TIME {
                break;
            }
            history.push(request);
            assert!(
                agree(&reply, &expected),
                "{history:#?}: {reply:?} but {expected:?}"
            );
            assert_eq!(lists, simulated_lists(&simulated), "{history:#?}");
            assert_eq!(notices, *simulated_notices.lock().unwrap(), "{history:#?}");
            reservations += usize::from(reply.is_ok_and(|reply| is_reservation(&reply)));
        }
        compared += usize::from(history.len() > 10);
    }
    assert!(reservations > 0, "no case has met a reservation");
}

fn subscribe(node: &dyn Node, notices: &Notices) -> [Box<dyn Send + Sync>; 2] {
    KEYS.map(|key| {
        let notices = Arc::clone(notices);
        let subscriber: Subscriber = Arc::new(move |notice| {
            let text = notice.map(|notice| String::from_utf8_lossy(notice).into_owned());
            notices.lock().unwrap().push((key, text));
        });
        node.subscribe(&Arc::from([key.to_owned()]), subscriber)
    })
}

/// Returns the notices so far. A notice can follow the response to its own call, so this awaits
/// further ones.
async fn take_notices(node: &RedisNode, notices: &Notices) -> Vec<(&'static str, Option<String>)> {
    for _ in 0..2 {
        let keys = Arc::from(["unused".to_owned()]);
        ask(node, Request::Inspect { keys }).await.unwrap();
    }
    std::mem::take(&mut notices.lock().unwrap())
}

/// The two kinds of nodes differ in whether they count the caller's own subscriptions.
fn without_listeners(mut reply: Reply) -> Reply {
    if let Reply::Released { listeners, .. } = &mut reply {
        *listeners = 0;
    }
    reply
}

fn is_reservation(reply: &Reply) -> bool {
    matches!(reply, Reply::Held { value, .. } if value.starts_with(b"redlock:reserved:"))
}

fn set_writers_mark() -> Request {
    Request::Heal {
        claim: Arc::new(Claim::new(Arc::from([MARK.to_owned()]), "a writer")),
        ttl: TTL,
        token: FencingToken::new(0).unwrap(),
    }
}

fn random_claim(number: u32, rng: &mut StdRng) -> Arc<Claim> {
    let keys = RESOURCES
        .choose(rng)
        .unwrap()
        .iter()
        .map(|&key| key.to_owned());
    let kinds = [WaiterKind::Writer, WaiterKind::Loop, WaiterKind::Reader];
    let kind = *kinds.choose(rng).unwrap();
    let place = Place::new(Rank::new(rng.random_range(8..12), number), kind, ROUND_TRIP);
    let claim = Claim::new(keys.collect(), format!("owner {number}"));
    let claim = claim.with_place(rng.random_bool(0.85).then_some(place));
    Arc::new(if kind == WaiterKind::Reader {
        claim.shared()
    } else {
        claim
    })
}

fn random_request(claim: &Arc<Claim>, token: u64, rng: &mut StdRng) -> Request {
    let claim = Arc::clone(claim);
    if rng.random_bool(0.55) {
        let proposal = FencingToken::new(token).unwrap();
        return Request::Acquire {
            claim,
            ttl: TTL,
            proposal,
            span: 1,
        };
    }
    let notify = rng.random_bool(0.7);
    let keeps = notify && rng.random_bool(0.1);
    let keep = if keeps { TTL / 2 } else { Duration::ZERO };
    Request::Release {
        claim,
        notify,
        keep,
        ttl: TTL,
    }
}

/// Returns each list, and whether its ttl has been cut to a reservation.
async fn real_lists(server: &RedisServer) -> Vec<Option<(String, bool)>> {
    let mut lists = Vec::new();
    for key in KEYS.map(|key| format!("redlock:waiters:{{{key}}}")) {
        let list = command(server, &["GET", &key]).await;
        let left = command(server, &["PTTL", &key]).await.int().unwrap();
        assert!(left <= 2_000 && left != -1, "{key} lasts {left} ms");
        lists.push(list.text().map(|list| (list.to_owned(), left <= 1_000)));
    }
    lists
}

fn simulated_lists(node: &SimNode) -> Vec<Option<(String, bool)>> {
    let as_text = |(places, left): (Vec<Place>, Duration)| {
        (
            places.iter().map(Place::to_string).collect(),
            left <= SECOND,
        )
    };
    KEYS.map(|key| node.waiters(key).map(as_text)).into()
}
