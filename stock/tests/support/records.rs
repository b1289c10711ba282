//! Records, requests and ids for tests, and the audit of a record.

use stock::internals::domain::Audit;
use stock::internals::repository::StockRepository;
use stock::internals::store::{self, Store};
use stock::{
    Answer, Change, ExpiresIn, Id, Operation, OrderId, Quantity, Request, RequestId, StockKey,
};

/// Reads a record and its log, which must agree.
pub(crate) async fn reconciled_audit(store: &Store, key: StockKey) -> Audit {
    let audit = store::audit(store, key)
        .await
        .expect("read")
        .expect("there");
    if let Err(discrepancy) = audit.reconcile() {
        panic!("{discrepancy}");
    }
    audit
}

/// Creates a record with this many units.
pub(crate) async fn make(repository: &dyn StockRepository, stock: u64) -> StockKey {
    let key = fresh_key();
    let product = Id::new(1).expect("small");
    repository
        .create(product, key, quantity(stock))
        .await
        .expect("created");
    key
}

/// A new key. Other tests may share the database.
pub(crate) fn fresh_key() -> StockKey {
    StockKey::new(rand::random_range(0..1 << 53), 0).expect("below the limit")
}

/// A quantity of this many units.
pub(crate) fn quantity(units: u64) -> Quantity {
    Quantity::new(units).expect("below the limit")
}

/// The id of a new order.
pub(crate) fn fresh_order() -> OrderId {
    OrderId::new(&format!("order-{:016x}", rand::random::<u64>())).expect("short")
}

/// An expiry in this many seconds.
pub(crate) fn seconds(seconds: u64) -> ExpiresIn {
    ExpiresIn::seconds(seconds).expect("allowed")
}

/// A change that locks this many units.
pub(crate) fn lock(key: StockKey, units: u64) -> Change {
    Change::new(key, Operation::Lock, quantity(units))
}

/// A request that locks one unit of each record.
pub(crate) fn basket(keys: &[StockKey]) -> Request {
    let changes = keys
        .iter()
        .map(|key| Change::new(*key, Operation::Lock, quantity(1)));
    Request::batch(changes.collect()).id(RequestId::generate())
}

/// Creates several records, each with this many units.
pub(crate) async fn make_many(
    repository: &dyn StockRepository,
    records: usize,
    units: u64,
) -> Vec<StockKey> {
    let mut keys = Vec::new();
    for _ in 0..records {
        keys.push(make(repository, units).await);
    }
    keys
}

/// Creates records of one variant in the warehouses 0, 1, 2 …, with these numbers of units.
pub(crate) async fn make_in_warehouses<const N: usize>(
    repository: &dyn StockRepository,
    stocks: [u64; N],
) -> [StockKey; N] {
    let variant = fresh_key().variant_id;
    let keys = std::array::from_fn(|warehouse| {
        StockKey::new(variant.get(), warehouse as u64).expect("small")
    });
    for (key, stock) in keys.into_iter().zip(stocks) {
        repository
            .create(variant, key, quantity(stock))
            .await
            .expect("created");
    }
    keys
}

/// The available, locked and reserved units of each record of an answer.
pub(crate) fn levels_of(answer: &Answer) -> Vec<(u64, u64, u64)> {
    let levels = answer.records.iter().map(|record| record.levels);
    levels
        .map(|levels| (levels.available(), levels.locked(), levels.reserved()))
        .collect()
}
