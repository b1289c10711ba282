//! The unit of work alone: random requests keep all rules of levels, holds and log, and a refused
//! request changes nothing.

use std::collections::HashMap;

use proptest::prelude::*;
use stock::internals::domain::{Changeset, HoldRow, Rejection, StockRow, UnitOfWork};
use stock::{
    Change, ExpiresIn, Held, Id, LogEntry, Operation, OrderId, Quantity, Request, StockKey,
    StockLevels, StockRecord,
};

use crate::support::failpoints;

fn key(number: u64) -> StockKey {
    StockKey::new(number, 0).unwrap()
}

fn row(number: u64, available: u64) -> StockRow {
    StockRow {
        record: StockRecord {
            id: number + 100,
            product_id: Id::new(1).unwrap(),
            key: key(number),
            levels: StockLevels::new(available, 0, 0).unwrap(),
            version: 0,
        },
        fence: 3,
        held: Held::default(),
        pruned_version: 0,
        resident_epoch: None,
    }
}

fn change(number: u64, operation: Operation, units: u64) -> Change {
    Change::new(key(number), operation, Quantity::new(units).unwrap())
}

fn order(number: u64) -> OrderId {
    OrderId::new(&format!("order-{number}")).unwrap()
}

/// A database in memory.
#[derive(Debug, Clone, Default)]
struct Shelf {
    rows: HashMap<StockKey, StockRow>,
    holds: HashMap<(StockKey, OrderId), HoldRow>,
    log: Vec<LogEntry>,
}

impl Shelf {
    fn new() -> Self {
        let rows = (0..3).map(|number| (key(number), row(number, 10)));
        Self {
            rows: rows.collect(),
            ..Self::default()
        }
    }

    fn unit_of_work(&self) -> UnitOfWork {
        let mut work = UnitOfWork::default();
        self.rows
            .values()
            .for_each(|row| work.put_row(*row, Some(7)));
        self.holds
            .values()
            .for_each(|hold| work.put_hold_row(hold.clone()));
        let mut log = self.log.clone();
        log.sort_by(|a, b| (&a.request_id, a.position).cmp(&(&b.request_id, b.position)));
        work.put_logged_entries(log);
        work
    }

    fn write(&mut self, changeset: Changeset) {
        for write in changeset.rows {
            let before = self.rows.insert(write.row.record.key, write.row).unwrap();
            assert_eq!(
                (before.record.version, before.fence),
                (write.version, write.fence)
            );
        }
        for mut row in changeset.holds {
            row.hold.id.get_or_insert(1);
            self.holds
                .insert((row.hold.key, row.hold.order_id.clone()), row);
        }
        self.log.extend(changeset.entries);
    }

    /// Log and holds must add up to the rows.
    fn check(&self) {
        for row in self.rows.values() {
            let entries: Vec<_> = self
                .log
                .iter()
                .filter(|entry| entry.key == row.record.key)
                .collect();
            assert_eq!(entries.len() as u64, row.record.version);
            let mut levels = StockLevels::new(10, 0, 0).unwrap();
            for (version, entry) in (1..).zip(entries) {
                assert_eq!(
                    (entry.version, entry.before),
                    (version, levels),
                    "{entry:?}"
                );
                levels = levels.apply(entry.action, entry.quantity).unwrap();
                assert_eq!(entry.after, levels);
            }
            assert_eq!(levels, row.record.levels);
            let holds = self
                .holds
                .values()
                .map(|stored| &stored.hold)
                .filter(|hold| hold.key == row.record.key);
            let held = holds.fold(Held::default(), |sum, hold| Held {
                locked: sum.locked + hold.held.locked,
                reserved: sum.reserved + hold.held.reserved,
            });
            assert_eq!(held, row.held);
            assert!(held.locked <= levels.locked() && held.reserved <= levels.reserved());
        }
    }
}

fn changes() -> impl Strategy<Value = Vec<Change>> {
    let operation = proptest::sample::select(Operation::ALL.to_vec());
    let one = (
        0..3_u64,
        operation,
        1..6_u64,
        proptest::option::of(0..3_u64),
        proptest::bool::ANY,
    );
    let one = one.prop_map(|(number, operation, units, of_order, expires)| {
        let mut change = change(number, operation, units);
        change.order_id = of_order.map(order);
        let expires = expires && operation == Operation::Lock && of_order.is_some();
        change.expires_in = expires.then(|| ExpiresIn::seconds(60).unwrap());
        change
    });
    proptest::collection::vec(one, 1..4)
}

proptest! {
    /// One transaction for each request, or for all of them: answers and levels are the same.
    #[test]
    fn combined_and_separate_requests_give_the_same_levels_and_match_the_log(requests in proptest::collection::vec(changes(), 1..40), at_once in 1..10_usize) {
        let requests: Vec<_> = requests.into_iter().map(Request::batch).collect();
        let (mut one_by_one, mut combined) = (Shelf::new(), Shelf::new());
        for requests in requests.chunks(at_once) {
            let mut work = combined.unit_of_work();
            for request in requests {
                let mut alone = one_by_one.unit_of_work();
                let answer = alone.apply_or_replay(request);
                prop_assert_eq!(&answer, &work.apply_or_replay(request));
                let changeset = alone.into_changeset();
                prop_assert_eq!(changeset == Changeset::default(), answer.is_err(), "a rejected request leaves no trace");
                one_by_one.write(changeset);
            }
            combined.write(work.into_changeset());
            combined.check();
        }
        prop_assert_eq!(&one_by_one.rows, &combined.rows);
        // All requests once more: they get their first answers, and there is nothing to write.
        let mut again = combined.unit_of_work();
        for request in &requests {
            let known = combined.log.iter().any(|entry| entry.request_id == request.request_id);
            if known {
                prop_assert!(again.apply_or_replay(request).unwrap().replayed);
            }
        }
        prop_assert_eq!(again.into_changeset(), Changeset::default());
    }
}

#[test]
fn a_request_that_comes_twice_in_one_transaction_is_applied_once() {
    let mut work = Shelf::new().unit_of_work();
    let request = Request::batch(vec![
        change(0, Operation::Lock, 10),
        change(1, Operation::Add, 1),
    ]);
    let first = work.apply_or_replay(&request).unwrap();
    assert!(!first.replayed);
    let second = work.apply_or_replay(&request).unwrap();
    assert_eq!((second.replayed, second.records), (true, first.records));
    let other = Request::one(change(0, Operation::Add, 1)).id(request.request_id);
    assert_eq!(
        work.apply_or_replay(&other).unwrap_err().rejection.code(),
        "request_conflict"
    );
    assert_eq!(work.into_changeset().entries.len(), 2);
}

#[test]
fn a_unit_of_work_sorts_its_rows_log_entries_and_holds_by_record() {
    let mut work = Shelf::new().unit_of_work();
    for number in [2, 0, 1, 0] {
        let lock = change(number, Operation::Lock, 1).order(order(9 - number));
        work.apply_or_replay(&Request::batch(vec![lock])).unwrap();
    }
    let changeset = work.into_changeset();
    assert!(
        changeset
            .rows
            .is_sorted_by_key(|write| write.row.record.key)
    );
    assert!(
        changeset
            .entries
            .is_sorted_by_key(|entry| (entry.key, entry.version))
    );
    assert!(changeset.holds.is_sorted_by_key(|row| row.hold.key));
    assert_eq!(
        (
            changeset.rows.len(),
            changeset.entries.len(),
            changeset.holds.len()
        ),
        (3, 4, 3)
    );
    assert!(
        changeset
            .rows
            .iter()
            .all(|write| (write.fence, write.row.fence) == (3, 7)),
        "{:?}",
        changeset.rows
    );
}

#[test]
fn a_unit_of_work_rejects_a_change_to_a_resident_record() {
    let mut work = UnitOfWork::default();
    work.put_row(
        StockRow {
            resident_epoch: Some(1),
            ..row(0, 10)
        },
        None,
    );
    let rejection = work
        .apply_or_replay(&Request::batch(vec![change(0, Operation::Add, 1)]))
        .unwrap_err()
        .rejection;
    assert_eq!(rejection, Rejection::Resident { key: key(0) });
}

#[test]
fn retrying_a_request_whose_log_entries_are_partly_pruned_is_a_conflict() {
    let request = Request::batch(vec![
        change(0, Operation::Add, 1),
        change(1, Operation::Add, 1),
    ]);
    let mut shelf = Shelf::new();
    let mut work = shelf.unit_of_work();
    work.apply_or_replay(&request).unwrap();
    shelf.write(work.into_changeset());
    shelf.log.remove(0);
    assert_eq!(
        shelf
            .unit_of_work()
            .apply_or_replay(&request)
            .unwrap_err()
            .rejection
            .code(),
        "request_conflict"
    );
}

#[test]
fn one_unit_of_work_applies_twenty_thousand_requests() {
    let mut work = UnitOfWork::default();
    (0..100).for_each(|number| work.put_row(row(number, 1_000_000), None));
    let requests: Vec<_> = (0..20_000)
        .map(|number| Request::batch(vec![change(number % 100, Operation::Lock, 1)]))
        .collect();

    requests.iter().for_each(|request| {
        work.apply_or_replay(request).unwrap();
    });
    let entries = work.into_changeset().entries.len();

    assert_eq!(entries, 20_000);
}

/// Locks a unit for an order, lets `damage` tamper with the work, and asks for its changeset.
fn finish_after(damage: impl FnOnce(&mut UnitOfWork)) {
    let mut work = Shelf::new().unit_of_work();
    let lock = change(0, Operation::Lock, 1).order(order(1));
    work.apply_or_replay(&Request::one(lock)).unwrap();
    damage(&mut work);
    work.into_changeset();
}

#[cfg(debug_assertions)]
#[test]
fn a_changeset_that_disagrees_with_itself_is_never_saved() {
    crate::support::own_process::own_process!();
    let message = |damage: fn(&mut UnitOfWork)| {
        let panic = std::panic::catch_unwind(|| finish_after(damage)).unwrap_err();
        *panic.downcast::<String>().unwrap()
    };
    finish_after(|_| ());
    assert!(message(|work| work.put_row(row(0, 9), None)).contains("must rise"));
    failpoints::plant("held-sums-not-moved");
    assert!(message(|_| ()).contains("must move with its holds"));
}
