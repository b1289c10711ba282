//! A process that asks for its lock again at once does not keep it from others.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use redlock::internals::{NodeStatus, Peers, Request, Responder, Subscriber};
use redlock::{Node, Redlock, SimNetwork, SimNode};
use tokio::time::sleep;

use crate::support::simulated::{LATENCY, process, three_nodes};
use crate::support::{SECOND, millis};

async fn keep_busy(redlock: Redlock, work: Duration) {
    loop {
        let _guard = redlock.lock("job").wait(None).await.unwrap();
        sleep(work).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiting_process_gets_the_lock_within_two_leases_of_any_length() {
    for work in [300, 990, 1_000, 1_010, 3_000].map(millis) {
        let nodes = three_nodes();
        let busy = tokio::spawn(keep_busy(process(&nodes, 1), work));
        let waiting = process(&nodes, 2);
        for request in [waiting.lock("job"), waiting.lock_any(["job"])] {
            sleep(5 * SECOND).await;
            let guard = request.wait(2 * work + millis(50)).await;
            assert!(guard.is_ok(), "{work:?}: {guard:?}");
        }
        busy.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn was_contended_tells_whether_another_process_wanted_the_lock() {
    let nodes = three_nodes();
    let (first, second) = (process(&nodes, 1), process(&nodes, 2));
    let guard = first.lock("job").await.unwrap();
    assert!(!guard.was_contended());
    let wait = async { second.lock("job").await.unwrap().was_contended() };
    let work = async {
        sleep(millis(50)).await;
        guard.release().await.unwrap();
    };
    assert!(tokio::join!(wait, work).0, "it has waited");
    assert!(
        first.lock("job").await.unwrap().was_contended(),
        "another has waited for it"
    );

    sleep(2 * SECOND).await;
    assert!(!first.lock("job").await.unwrap().was_contended());
}

/// A node that writes the number of its process to a common list at each acquire.
#[derive(Debug)]
struct Recording {
    node: SimNode,
    process: u64,
    acquires: Arc<Mutex<Vec<u64>>>,
}

impl Node for Recording {
    fn name(&self) -> &str {
        self.node.name()
    }

    fn join(&self, peers: &Peers) {
        self.node.join(peers);
    }

    fn send(&self, request: Request, responder: Responder) {
        if matches!(request, Request::Acquire { .. }) {
            self.acquires.lock().unwrap().push(self.process);
        }
        self.node.send(request, responder);
    }

    fn subscribe(&self, keys: &Arc<[String]>, subscriber: Subscriber) -> Box<dyn Send + Sync> {
        self.node.subscribe(keys, subscriber)
    }

    fn status(&self) -> NodeStatus {
        self.node.status()
    }
}

#[tokio::test(start_paused = true)]
async fn four_processes_take_turns_with_one_acquire_to_line_up_and_one_to_lock() {
    for work in [25, 40, 100].map(millis) {
        let server = SimNode::new("a");
        let acquires = Arc::new(Mutex::new(Vec::new()));
        let mut busy = tokio::task::JoinSet::new();
        for process in 0..4 {
            let node = Recording {
                node: server.over(SimNetwork::new().latency(LATENCY..=LATENCY), process),
                process,
                acquires: Arc::clone(&acquires),
            };
            let builder = Redlock::builder().node(node).simulation(process);
            busy.spawn(keep_busy(builder.build().unwrap(), work));
        }
        sleep(work).await;
        // Each waiter asks before and after it has subscribed.
        assert_eq!(acquires.lock().unwrap().len(), 1 + 3 * 2, "{work:?}");
        sleep(20 * work).await;
        acquires.lock().unwrap().clear();
        sleep(40 * work).await;
        let acquires = acquires.lock().unwrap().clone();
        // Each turn also takes a round trip and a half, and a waiter polls after 100 ms.
        let turns = 40 * work.as_millis() / (work + 3 * LATENCY).as_millis();
        let per_turn = acquires.len() as f64 / turns as f64;
        let most = if work < millis(30) { 2.1 } else { 5.1 };
        assert!((1.9..=most).contains(&per_turn), "{work:?}: {per_turn}");
        for process in 0..4 {
            let own = acquires.iter().filter(|it| **it == process).count();
            assert!(
                own.abs_diff(acquires.len() / 4) <= 4,
                "{work:?}: {acquires:?}"
            );
        }
    }
}
