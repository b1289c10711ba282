//! Clients that ask at the same moment, and holders that only look like that.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use redlock::internals::{
    ConnectionState, NodeStatus, Peers, Reply, Request, Responder, Subscriber,
};
use redlock::{LockError, Node, Redlock, SimNetwork, SimNode};
use tokio::time::{Instant, sleep};

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

const ROUND_TRIP: Duration = millis(80);
const HOUR: Duration = Duration::from_hours(1);

/// Returns a connected manager next to node number `near`, and a `round_trip` from the others.
async fn next_to(nodes: &[SimNode], near: usize, round_trip: Duration) -> Redlock {
    let handles = nodes.iter().enumerate().map(|(number, node)| {
        let distance = if number == near {
            millis(0)
        } else {
            round_trip / 2
        };
        node.over(SimNetwork::new().latency(distance..=distance), 1)
    });
    let builder = Redlock::builder().nodes(handles);
    let redlock = builder.simulation(near as u64).build().unwrap();
    redlock.inspect("warm-up").await;
    sleep(SECOND).await;
    redlock
}

/// A node on which a new rival has just taken the name `tied`, whenever a client asks for it.
#[derive(Clone, Debug)]
struct Contested {
    server: Arc<SimNode>,
    asked_at: Arc<Mutex<Vec<Instant>>>,
}

impl Contested {
    fn new(name: &str) -> Self {
        Self {
            server: Arc::new(SimNode::new(name)),
            asked_at: Arc::default(),
        }
    }
}

impl Node for Contested {
    fn name(&self) -> &str {
        self.server.name()
    }

    fn join(&self, peers: &Peers) {
        self.server.join(peers);
    }

    fn subscribe(&self, keys: &Arc<[String]>, subscriber: Subscriber) -> Box<dyn Send + Sync> {
        self.server.subscribe(keys, subscriber)
    }

    fn send(&self, request: Request, responder: Responder) {
        if !matches!(&request, Request::Acquire { claim, .. } if claim.keys()[0] == "tied") {
            return self.server.send(request, responder);
        }
        let mut asked_at = self.asked_at.lock().unwrap();
        asked_at.push(Instant::now());
        let rejection = Reply::Held {
            value: format!("rival {} on {}", asked_at.len(), self.name()).into_bytes(),
            remaining: Some(10 * SECOND),
        };
        tokio::spawn(async move {
            sleep(millis(1)).await;
            responder.send(Ok(rejection));
        });
    }

    fn is_simulated(&self) -> bool {
        true
    }
}

/// A node that never responds. It keeps its requests, because a dropped one fails.
#[derive(Debug)]
struct Silent {
    name: &'static str,
    connection: ConnectionState,
    requests: Mutex<Vec<Responder>>,
}

impl Node for Silent {
    fn name(&self) -> &str {
        self.name
    }

    fn join(&self, _: &Peers) {}

    fn send(&self, _: Request, responder: Responder) {
        self.requests.lock().unwrap().push(responder);
    }

    fn status(&self) -> NodeStatus {
        let mut status = NodeStatus::default();
        status.connection = self.connection;
        status
    }

    fn is_simulated(&self) -> bool {
        true
    }
}

fn silent(connection: ConnectionState) -> Silent {
    Silent {
        name: "silent",
        connection,
        requests: Mutex::default(),
    }
}

fn dead_node() -> SimNode {
    let node = SimNode::new("dead");
    node.stop();
    node
}

/// Returns a manager whose attempts for `tied` all end in a tie, and the node that rejects.
/// Its first node grants after `round_trip`, its second rejects, and `third` does not vote.
async fn always_tied(round_trip: Duration, third: impl Node) -> (Redlock, Contested) {
    let network = SimNetwork::new().latency(round_trip / 2..=round_trip / 2);
    let contested = Contested::new("contested");
    let builder = Redlock::builder().node(SimNode::new("free").over(network, 1));
    let builder = builder.node(contested.clone()).node(third).simulation(1);
    let redlock = builder.build().unwrap();
    redlock.inspect("warm-up").await;
    sleep(SECOND).await;
    (redlock, contested)
}

fn assert_reports_a_tie(error: &LockError) {
    assert!(error.is_contended(), "{error}");
    assert!(error.retry_after() <= Some(SECOND), "{error}");
    let message = error.to_string();
    assert!(
        message.contains("several clients") && !message.contains("held"),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn one_of_several_distant_rivals_gets_a_free_lock_within_a_few_round_trips() {
    for (rivals, waits, reads) in [
        (2, false, false),
        (2, true, false),
        (2, false, true),
        (3, false, false),
        (3, true, false),
    ] {
        let nodes = three_nodes();
        nodes[rivals..].iter().for_each(SimNode::stop);
        let managers = join_all((0..rivals).map(|near| next_to(&nodes, near, ROUND_TRIP))).await;
        let mut times = Vec::new();
        for race in 0..200 {
            let name = format!("job:{race}");
            let mut requests: Vec<_> = managers.iter().map(|it| it.try_lock(&*name)).collect();
            if reads {
                requests[0] = managers[0].try_lock_shared(&*name);
            }
            let requests = requests
                .into_iter()
                .map(|it| if waits { it.wait(None) } else { it });
            let began = Instant::now();
            drop(select_ok(requests).await.unwrap());
            times.push(began.elapsed().div_duration_f64(ROUND_TRIP));
            sleep(2 * ROUND_TRIP).await;
        }
        times.sort_by(f64::total_cmp);
        let (least, median, p98) = (times[0], times[100], times[196]);
        assert!(least >= 3.0, "each race begins with a tie: {least}");
        assert!(
            median <= 4.0 && p98 <= 10.0,
            "{rivals}, {waits}, {reads}: {median}, {p98}"
        );
    }
}

/// Each attempt keeps its key until the hung node has timed out, and the second client begins half
/// way through that time.
#[tokio::test(start_paused = true)]
async fn rivals_whose_attempts_overlap_while_a_node_hangs_still_find_a_winner() {
    let mut winners = 0;
    for seed in 0..50 {
        let nodes = three_nodes();
        let [first, second] = [seed, seed + 100].map(|seed| {
            let builder = Redlock::builder().node(nodes[0].clone());
            let builder = builder
                .node(nodes[1].clone())
                .node(silent(ConnectionState::Up));
            builder
                .node_timeout(millis(200))
                .simulation(seed)
                .build()
                .unwrap()
        });
        let leaving = process(&nodes[1..2], 200).lock("job").await.unwrap();
        let first = tokio::spawn(first.try_lock("job"));
        sleep(millis(100)).await;
        leaving.release().await.unwrap();
        let second = second.try_lock("job").await;
        winners += [first.await.unwrap(), second].iter().flatten().count();
    }
    assert!(winners >= 48, "{winners}");
}

/// Of four nodes, two rejections decide the round before the third shows the holder's quorum.
#[tokio::test(start_paused = true)]
async fn a_lock_that_is_held_on_a_bare_quorum_takes_one_round_trip_and_names_its_holder() {
    for count in [3, 4, 5] {
        let nodes: Vec<_> = (0..count).map(|it| SimNode::new(it.to_string())).collect();
        let quorum = &nodes[count - (count / 2 + 1)..];
        let _guard = process(quorum, 7).lock("job").await.unwrap();
        let asker = next_to(&nodes, 0, ROUND_TRIP).await;
        let began = Instant::now();
        let error = asker.try_lock("job").await.unwrap_err();
        assert_eq!(began.elapsed(), ROUND_TRIP, "{count} nodes");
        assert!(error.to_string().contains("held by process 7"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_looks_like_a_tie_costs_one_retry_and_is_reported_with_its_full_time() {
    let nodes = three_nodes();
    let request = process(&nodes[1..], 7).lock("job").hold_at_least(HOUR);
    request.await.unwrap().release().await.unwrap();
    nodes[2].stop();
    let asker = next_to(&nodes, 0, ROUND_TRIP).await;

    let began = Instant::now();
    let error = asker.try_lock("job").await.unwrap_err();
    let round_trips = began.elapsed().div_duration_f64(ROUND_TRIP);
    assert!((3.0..=5.0).contains(&round_trips), "{round_trips}");
    let after_wait = asker.lock("job").wait(SECOND).await.unwrap_err();
    for error in [error, after_wait] {
        assert!(error.retry_after() > Some(HOUR - 5 * SECOND), "{error}");
    }

    let left = asker.try_lock("job").await.unwrap_err().retry_after();
    let began = Instant::now();
    let _guard = asker.lock("job").wait(None).await.unwrap();
    let late = began.elapsed().saturating_sub(left.unwrap());
    assert!(late <= 2 * ROUND_TRIP, "{late:?} after the expiry");
}

/// The holder has the first three nodes, and a rival the fourth. The quick responses rule out a
/// quorum, and look like a tie if the fifth node grants, or like an outage if it is dead.
#[tokio::test(start_paused = true)]
async fn try_lock_waits_for_the_response_that_reveals_the_holder() {
    for (last, latencies) in [
        (SimNode::new("free"), [10, 1, 1, 1, 1]),
        (dead_node(), [10, 1, 1, 5, 1]),
    ] {
        let mut nodes = Vec::from(["a", "b", "c", "d"].map(SimNode::new));
        let _holder = process(&nodes[..3], 7).lock("job").await.unwrap();
        let _rival = process(&nodes[3..], 8).lock("job").await.unwrap();
        nodes.push(last);
        let handles = nodes.iter().zip(latencies.map(millis));
        let handles = handles
            .map(|(node, latency)| node.over(SimNetwork::new().latency(latency..=latency), 1));
        let builder = Redlock::builder().nodes(handles);
        let asker = builder.simulation(1).build().unwrap();
        asker.inspect("warm-up").await;

        let error = asker.try_lock("job").await.unwrap_err();
        let message = error.to_string();
        assert!(message.contains("process 7"), "{latencies:?}: {message}");
    }
}

#[tokio::test(start_paused = true)]
async fn try_lock_retries_a_tie_four_times_within_two_seconds_and_then_claims_no_holder() {
    for (round_trip, attempts) in [(millis(2), 5..=5), (millis(300), 3..=4)] {
        let (redlock, contested) = always_tied(round_trip, dead_node()).await;
        let began = Instant::now();
        assert_reports_a_tie(&redlock.try_lock("tied").await.unwrap_err());
        assert!(began.elapsed() <= round_trip + 2 * SECOND, "{round_trip:?}");
        let asked = contested.asked_at.lock().unwrap().len();
        assert!(attempts.contains(&asked), "{asked} at {round_trip:?}");
    }
}

/// Each case has one more node, on which the rival is new every time.
#[tokio::test(start_paused = true)]
async fn a_split_is_not_reported_as_a_tie_without_a_grant_or_a_quorum_or_with_a_lasting_value() {
    for (others, attempts, expected) in [
        (&["contested", "dead"][..], 1, "is held"),
        (&["free", "hung 1", "hung 2", "hung 3"], 1, "no quorum"),
        (&["free", "held", "hung 1", "hung 2"], 5, "is held"),
    ] {
        let contested = Contested::new("first");
        let mut builder = Redlock::builder().node(contested.clone()).simulation(1);
        for &name in others {
            let node = SimNode::new(name);
            builder = match name {
                "free" => builder.node(node),
                "dead" => builder.node(dead_node()),
                "contested" => builder.node(Contested::new(name)),
                "held" => {
                    let holder = process(std::slice::from_ref(&node), 7);
                    drop(holder.lock("tied").hold_at_least(HOUR).await.unwrap());
                    builder.node(node)
                }
                _ => builder.node(Silent {
                    name,
                    ..silent(ConnectionState::Up)
                }),
            };
        }
        let error = builder.build().unwrap().try_lock("tied").await.unwrap_err();
        assert!(error.to_string().contains(expected), "{others:?}: {error}");
        assert_eq!(
            contested.asked_at.lock().unwrap().len(),
            attempts,
            "{others:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_first_attempt_of_a_tie_waits_for_a_node_that_is_connecting() {
    let (redlock, contested) = always_tied(millis(2), silent(ConnectionState::Connecting)).await;
    let began = Instant::now();
    assert_reports_a_tie(&redlock.try_lock("tied").await.unwrap_err());
    assert!(began.elapsed() < 3 * SECOND, "{:?}", began.elapsed());
    assert_eq!(contested.asked_at.lock().unwrap().len(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_short_wait_keeps_its_time_limit_despite_a_tie_and_a_node_that_is_connecting() {
    let (redlock, _) = always_tied(millis(2), silent(ConnectionState::Connecting)).await;
    for wait in [millis(0), millis(200)] {
        for request in [redlock.lock("tied"), redlock.lock_shared("tied")] {
            let began = Instant::now();
            request.wait(wait).await.unwrap_err();
            let node_timeout = millis(50);
            assert!(
                began.elapsed() <= wait + node_timeout,
                "{:?}",
                began.elapsed()
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiter_pauses_longer_after_each_tie_but_never_for_more_than_a_second() {
    let (redlock, contested) = always_tied(millis(0), dead_node()).await;
    assert_reports_a_tie(&redlock.lock("tied").wait(30 * SECOND).await.unwrap_err());
    let asked_at = contested.asked_at.lock().unwrap();
    let pauses: Vec<_> = asked_at.windows(2).map(|it| it[1] - it[0]).collect();
    assert!(pauses[0] < millis(10) && pauses.len() < 150, "{pauses:?}");
    assert!(
        pauses.iter().all(|pause| *pause <= SECOND + millis(5)),
        "{pauses:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn counting_the_votes_does_not_retry_a_tie() {
    let (redlock, _) = always_tied(millis(300), dead_node()).await;
    let votes = redlock.try_votes("tied", millis(800)).await;
    assert_eq!(votes.map(|votes| votes.voting()), Some(2));
}

#[tokio::test(start_paused = true)]
async fn try_lock_any_tries_its_other_names_before_it_retries_a_tie() {
    let (redlock, contested) = always_tied(millis(2), dead_node()).await;
    let mut most = 0;
    for _ in 0..10 {
        let guard = redlock.try_lock_any(["tied", "free"]).await.unwrap();
        guard.release().await.unwrap();
        most = most.max(contested.asked_at.lock().unwrap().drain(..).count());
    }
    assert_eq!(most, 1);

    let _guard = redlock.lock("free").await.unwrap();
    assert_reports_a_tie(&redlock.try_lock_any(["tied", "free"]).await.unwrap_err());
}

#[tokio::test(start_paused = true)]
async fn a_waiter_wins_through_a_distant_node_if_new_rivals_keep_occupying_a_quick_one() {
    let far = SimNetwork::new().latency(ROUND_TRIP / 2..=ROUND_TRIP / 2);
    let (redlock, _) = always_tied(millis(2), SimNode::new("far").over(far, 1)).await;
    let began = Instant::now();
    let _guard = redlock.lock("tied").await.unwrap();
    assert!(began.elapsed() < 4 * SECOND, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_waiter_goes_back_to_short_pauses_after_a_tie_once_a_rival_has_had_the_lock() {
    let contested = Contested::new("contested");
    let nodes = [SimNode::new("free"), SimNode::clone(&contested.server)];
    let builder = Redlock::builder().node(nodes[0].clone()).node(dead_node());
    let waiter = builder.node(contested.clone()).simulation(1).build();
    tokio::spawn(waiter.unwrap().lock("tied"));
    sleep(5 * SECOND).await;
    drop(process(&nodes, 2).lock("tied").await.unwrap());
    contested.asked_at.lock().unwrap().clear();
    sleep(millis(100)).await;
    assert!(contested.asked_at.lock().unwrap().len() > 2);
}
