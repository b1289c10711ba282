//! Clients with different lists of nodes, as during a rollout.

use std::cell::{Cell, RefCell};

use futures_util::future::join_all;
use rand::RngExt as _;
use redlock::internals::{NodeError, Peers, Request, Responder};
use redlock::{Builder, Cause, Guard, Node, Redlock};
use testkit::RedisServer;
use tokio::time::{sleep, timeout};

use crate::support::{SECOND, millis, seeded_rng, unguarded};

/// How often the clients of each list must get the lock in [`contend`].
const WINS: usize = 10;

/// A node that the network keeps from a client.
#[derive(Debug)]
struct Unreachable(String);

impl Node for Unreachable {
    fn name(&self) -> &str {
        &self.0
    }

    fn join(&self, _peers: &Peers) {}

    fn send(&self, _request: Request, responder: Responder) {
        responder.send(Err(NodeError::unsent(Cause::Refused, "cut off")));
    }
}

/// Returns a builder whose list has the `reached` URLs, and `others` nodes that it does not reach.
pub(crate) fn builder_with_unreachable(reached: &[String], others: usize) -> Builder {
    let others = (0..others).map(|number| Unreachable(format!("unreachable-{number}")));
    others.fold(unguarded().nodes(reached), Builder::node)
}

/// Returns a client for each bare quorum of `list`. Such clients are the hardest to keep apart.
pub(crate) fn clients_of(list: &[&RedisServer]) -> Vec<Redlock> {
    let quorum = list.len() / 2 + 1;
    let subset = |bits: usize| -> Vec<String> {
        let places = (0..list.len()).filter(|place| (bits >> place) & 1 == 1);
        places.map(|place| list[place].url()).collect()
    };
    let quorums = (0..1 << list.len())
        .map(subset)
        .filter(|urls| urls.len() == quorum);
    let client = |urls: Vec<_>| {
        builder_with_unreachable(&urls, list.len() - quorum)
            .build()
            .unwrap()
    };
    quorums.map(client).collect()
}

/// Lets each client of one list hold a lock while each of the other list asks for it. Returns how
/// often both had a valid lease.
pub(crate) async fn overlaps(old: &[Redlock], new: &[Redlock]) -> usize {
    let pairs = old
        .iter()
        .flat_map(|old| new.iter().flat_map(move |new| [(old, new), (new, old)]));
    let (mut held, mut overlaps) = (0, 0);
    for (number, (holder, rival)) in pairs.enumerate() {
        let name = format!("pair:{number}");
        let Ok(first) = holder.try_lock(&name).await else {
            continue;
        };
        held += 1;
        let second = rival.try_lock(&name).await;
        overlaps += usize::from(second.is_ok_and(|second| are_both_valid(&first, &second)));
    }
    assert!(held > 0, "no client got a lock");
    overlaps
}

/// Lets the clients of both lists fight for one lock, until each list has had it several times.
/// Returns how often two leases were valid together.
pub(crate) async fn contend(old: &[Redlock], new: &[Redlock]) -> usize {
    let (wins, overlaps) = ([Cell::new(0), Cell::new(0)], Cell::new(0));
    let leases = RefCell::new(Vec::<redlock::Lease>::new());
    let rng = RefCell::new(seeded_rng());
    let fight = async |list: usize, client: &Redlock| {
        while wins.iter().any(|wins| wins.get() < WINS) {
            if let Ok(guard) = client.try_lock("contended").await {
                leases.borrow_mut().retain(redlock::Lease::is_valid);
                let others = leases.borrow().len();
                overlaps.set(overlaps.get() + if guard.is_valid() { others } else { 0 });
                leases.borrow_mut().push(guard.clone());
                wins[list].set(wins[list].get() + 1);
                sleep(millis(3)).await;
            }
            let pause = millis(rng.borrow_mut().random_range(1..60));
            sleep(pause).await;
        }
    };
    let old = join_all(old.iter().map(|client| fight(0, client)));
    let new = join_all(new.iter().map(|client| fight(1, client)));
    let both = timeout(120 * SECOND, async { tokio::join!(old, new) });
    both.await.expect("clients of both lists get the lock");
    overlaps.get()
}

/// Whether there was a moment in which both leases were valid.
pub(crate) fn are_both_valid(first: &Guard, second: &Guard) -> bool {
    first.is_valid() && second.is_valid()
}
