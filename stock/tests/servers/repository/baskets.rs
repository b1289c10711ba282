//! Requests over several records, from several instances at once: each is carried out completely or
//! not at all.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use stock::internals::repository::{Engine, StockRepository};
use stock::{RequestId, StockKey};
use tokio::task::JoinSet;

use crate::support::backends::{Backend, leased, locks_on, sim_nodes};
use crate::support::records::{self, basket, make_many};

/// How long a request may wait. That is less than a lease or a silent session lasts, whose end
/// would free blocked rows.
const WAIT: Duration = Duration::from_secs(9);

/// The number of records, and the units of each.
const RECORDS: usize = 12;

const UNITS: u64 = 60;

/// Buys baskets of one to five random records until all records are sold out.
async fn buy_out(
    repository: Arc<dyn StockRepository>,
    keys: Vec<StockKey>,
    sold: Arc<Mutex<Vec<(RequestId, usize)>>>,
    mut random: StdRng,
) {
    let mut left = keys;
    while !left.is_empty() {
        let lines = random.random_range(1..=5);
        let keys: Vec<_> = left.sample(&mut random, lines).copied().collect();
        let request = basket(&keys);
        let id = request.request_id.clone();
        match repository.apply(request).await {
            Ok(answer) => {
                assert_eq!((answer.records.len(), answer.replayed), (keys.len(), false));
                sold.lock().unwrap().push((id, keys.len()));
            }
            // A smaller basket may still succeed.
            Err(error) if error.code() == "insufficient_stock" && keys.len() > 1 => {}
            Err(error) if error.code() == "insufficient_stock" => {
                left.retain(|key| *key != keys[0]);
            }
            Err(error) => panic!("{error:?}"),
        }
    }
}

/// Several instances sell the same records until nothing is left.
pub(crate) async fn instances_sell_out(backend: &Backend, beside_row_lock: bool) {
    let nodes = sim_nodes();
    let keys = make_many(backend.row_lock().as_ref(), RECORDS, UNITS).await;
    let mut instances: Vec<Arc<dyn StockRepository>> = Vec::new();
    for _ in 0..2 {
        instances.push(Arc::new(
            Engine::group_commit(leased(&backend.url).await, Some(locks_on(&nodes)))
                .with_queue_timeout(WAIT),
        ));
    }
    if beside_row_lock {
        instances.push(Arc::new(Engine::row_lock(backend.store.clone())));
    }
    let (sold, mut buyers) = (Arc::new(Mutex::new(Vec::new())), JoinSet::new());
    let mut seeds = testkit::seeded_rng();
    for instance in instances.iter().cycle().take(8 * instances.len()) {
        let random = StdRng::from_rng(&mut seeds);
        buyers.spawn(buy_out(
            instance.clone(),
            keys.clone(),
            sold.clone(),
            random,
        ));
    }
    while let Some(buyer) = buyers.join_next().await {
        buyer.unwrap();
    }
    for key in keys {
        let audit = records::reconciled_audit(backend.store.as_ref(), key).await;
        let levels = audit.record.levels;
        assert_eq!(
            (levels.available(), levels.locked(), audit.log.entries),
            (0, UNITS, UNITS),
            "all of it was sold"
        );
    }
    let sold = std::mem::take(&mut *sold.lock().unwrap());
    assert_eq!(
        sold.iter().map(|(_, lines)| *lines as u64).sum::<u64>(),
        RECORDS as u64 * UNITS
    );
    for (id, lines) in sold {
        let entries = backend.store.find_requests(&[id]).await.unwrap();
        assert_eq!(
            entries.len(),
            lines,
            "an answered basket is in the log completely"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_instances_sell_each_unit_exactly_once_on_mariadb() {
    instances_sell_out(&Backend::mariadb().await, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redlock_and_row_lock_instances_together_sell_each_unit_once_on_mariadb() {
    instances_sell_out(&Backend::mariadb().await, true).await;
}
