//! Pins the texts that other versions read: the messages between instances, and what the database
//! stores of a request.
//!
//! NOTE: never edit a line of the files in `tests/`. Databases contain these texts, and instances
//! of the last release send them during a rollout.

use super::*;
use crate::domain::hold::Held;
use crate::domain::note::{Note, Reason, Reference};
use crate::domain::operation::{Operation, Quantity};
use crate::domain::record::StockRow;
use crate::domain::request::{
    Change, Customer, ExpiresIn, Movement, OrderId, OrderKind, Portion, RequestId,
};
use crate::domain::unit_of_work::{RejectionWithLine, UnitOfWork};
use crate::store::StoreError;
use crate::store::conflict::ConflictCause;

/// The records of the orders.
const KEYS: [WireKey; 3] = [[1, 0], [1, 2], [3, 0]];

/// The record of a stock take.
const COUNTED: WireKey = [4, 0];

const LOCK: OrderKind = OrderKind::Lock { customer: None };

const REPLACE: OrderKind = OrderKind::Replace { customer: None };

#[test]
fn forwarded_requests_round_trip_in_the_pinned_wire_format() {
    let mut lines = Vec::new();
    for request in requests() {
        let job = WireJob {
            fence: 7,
            millis: 900,
            request: WireRequest::of(&request),
            round_trip_micros: None,
        };
        let text = serde_json::to_string(&job).unwrap();
        let received: WireJob = serde_json::from_str(&text).unwrap();
        assert_eq!(received.request.parse(), Some(request), "{text}");
        lines.push(text);
    }
    assert_pinned("requests.txt", &lines);
}

#[test]
fn replies_to_forwarded_requests_round_trip_in_the_pinned_wire_format() {
    let request = &requests()[0];
    let text_of = |result: JobResult| serde_json::to_string(&Reply::from(result)).unwrap();
    let lines = Vec::from_iter(results().into_iter().map(text_of));
    assert_pinned("replies.txt", &lines);

    for text in lines {
        let reply: Reply = serde_json::from_str(&text).unwrap();
        let is_decided = !matches!(
            reply,
            Reply::OtherFence(_) | Reply::Returned | Reply::Unknown
        );
        let received = reply.into_result(request).map(text_of);
        assert_eq!(received, is_decided.then_some(text));
    }
}

#[test]
fn requests_are_stored_in_the_pinned_format_and_their_retries_are_recognized() {
    let mut work = UnitOfWork::default();
    for key in KEYS.into_iter().chain([COUNTED]) {
        work.put_row(row(key), None);
    }
    let requests = requests();
    for is_retry in [false, true] {
        for request in &requests {
            let id = &request.request_id;
            let done = work.apply_or_replay(request);
            let done = done.unwrap_or_else(|rejected| panic!("{id}: {rejected:?}"));
            assert_eq!(done.replayed, is_retry, "{id}");
        }
    }

    let changeset = work.into_changeset();
    let mut lines = Vec::new();
    for request in &requests {
        let id = &request.request_id;
        let entries = changeset.entries.iter();
        for entry in entries.filter(|entry| entry.request_id == *id) {
            lines.push(format!(
                "{id}: {} {} of {:?}, reason {:?}, reference {:?}, asked {:?}",
                entry.action.name(),
                entry.quantity.get(),
                encode_key(entry.key),
                entry.note.reason.as_ref().map(Reason::as_str),
                entry.note.reference.as_ref().map(Reference::as_str),
                entry.note.asked,
            ));
        }
    }
    for row in &changeset.customer_rows {
        lines.push(format!(
            "customer row {:?} {}: {:?}, turn and limit {:?}",
            row.order_id.as_str(),
            row.position,
            row.customer.as_str(),
            row.check.map(|check| (check.turn, check.limit)),
        ));
    }
    assert_pinned("stored.txt", &lines);
}

fn assert_pinned(file: &str, lines: &[String]) {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/forwarding/wire/tests");
    let pinned = std::fs::read_to_string(format!("{folder}/{file}")).unwrap();
    let actual = lines.join("\n");
    assert!(pinned.lines().eq(lines), "{file} differs from:\n{actual}\n");
}

/// Every kind of request, in a sequence in which each succeeds.
fn requests() -> Vec<Request> {
    let orders = [whole_orders(), orders_in_parts(), carts()].concat();
    let request = |mut request: Request| {
        request.add_rows_to_lock(&KEYS.map(stock_key));
        request
    };
    orders.into_iter().map(request).chain(baskets()).collect()
}

fn whole_orders() -> Vec<Request> {
    let plain = || vec![line(1, &[0], 2), line(3, &[0], 1)];
    let choosy = vec![
        line(1, &[2, 0], 2).keep(units(5)),
        line(3, &[0], 1).keep(units(4)),
    ];
    let extend = |count| OrderKind::Extend {
        expires_in: seconds(count),
    };
    let all = OrderKind::move_all;
    let of_customer = || OrderKind::Lock {
        customer: Some(customer()),
    };
    vec![
        order("lock", "a", LOCK, plain()),
        order("extend", "a", extend(60), vec![]),
        noted("extend-noted", "a", extend(90), vec![]),
        order("reserve", "a", all(Movement::Reserve), vec![]),
        noted("deduct-noted", "a", all(Movement::Deduct), vec![]),
        noted("lock-choosy", "b", LOCK, expiring(choosy, 900)),
        order("unlock", "b", all(Movement::Unlock), vec![]),
        order("cancel-nothing", "b", OrderKind::Cancel, vec![]),
        order("lock-customer", "c", of_customer(), plain()),
        order("lock-limit", "c", of_customer(), limited_lines()),
        noted("reserve-noted", "c", all(Movement::Reserve), vec![]),
        order("release", "c", all(Movement::Release), vec![]),
    ]
}

fn orders_in_parts() -> Vec<Request> {
    let part = |movement, line| OrderKind::Move {
        movement,
        lines: vec![line],
    };
    let back = |line| OrderKind::Return { lines: vec![line] };
    let here = |count| Portion::of(&line(1, &[0], count));
    let anywhere = |count| here(count).in_any_warehouse();
    let paid = Portion::of(&line(1, &[2, 0], 6).keep(units(1)));
    vec![
        order(
            "lock-nine",
            "d",
            LOCK,
            expiring(vec![line(1, &[0], 9)], 900),
        ),
        order("reserve-lines", "d", part(Movement::Reserve, paid), vec![]),
        order(
            "unlock-lines",
            "d",
            part(Movement::Unlock, anywhere(1)),
            vec![],
        ),
        order(
            "release-lines",
            "d",
            part(Movement::Release, here(1)),
            vec![],
        ),
        noted(
            "deduct-lines",
            "d",
            part(Movement::Deduct, anywhere(3)),
            vec![],
        ),
        order("return", "d", back(anywhere(1)), vec![]),
        noted("return-noted", "d", back(here(1)), vec![]),
        noted("cancel-noted", "d", OrderKind::Cancel, vec![]),
    ]
}

fn carts() -> Vec<Request> {
    let choosy = || vec![line(1, &[2, 0], 2).keep(units(5))];
    let of_customer = OrderKind::Replace {
        customer: Some(customer()),
    };
    vec![
        order("replace", "e", REPLACE, vec![line(3, &[0], 3)]),
        order("replace-choosy", "e", REPLACE, expiring(choosy(), 60)),
        order("replace-same", "e", REPLACE, expiring(choosy(), 60)),
        noted(
            "replace-full",
            "e",
            of_customer,
            expiring(limited_lines(), 900),
        ),
        order("cancel", "e", OrderKind::Cancel, vec![]),
        order("replace-long-id", &"x".repeat(64), REPLACE, choosy()),
    ]
}

fn baskets() -> Vec<Request> {
    let key = stock_key([3, 0]);
    let change = |operation, count| Change::new(key, operation, units(count));
    let held = change(Operation::Lock, 2).order(OrderId::new("f").unwrap());
    let counted = Change {
        expected_stock: Some(100),
        version: Some(0),
        ..Change::new(stock_key(COUNTED), Operation::Reset, units(50))
    };
    let basket = |id, changes| Request::with_id(RequestId::new(id).unwrap(), changes);
    vec![
        basket("add", vec![change(Operation::Add, 1)]),
        basket("hold", vec![held.expires_in(seconds(60)).keep(units(1))]),
        basket("stock-take", vec![counted, Change::remove(key, units(1))]),
    ]
}

/// A verdict for every kind of reply.
fn results() -> Vec<JobResult> {
    let key = stock_key([1, 2]);
    let records = vec![decode_record((102, 11, [1, 2], [3, 4, 5], 6)).unwrap()];
    let request_id = RequestId::new("lock").unwrap();
    let done = |replayed, expired| {
        Ok(Answer {
            request_id: request_id.clone(),
            records: records.clone(),
            replayed,
            expired,
        })
    };
    let lost = [Some(2), None].map(|quantity| ExpiredLine { key, quantity });
    let mut results = vec![done(false, Vec::new()), done(true, lost.to_vec())];
    results.extend(shortages().map(|shortage| {
        let rejected = Rejection::not_allowed(key, shortage).at_line(1);
        Err(JobError::rejected(rejected, records.clone()))
    }));
    let needs_rows = JobError::NeedsRows {
        order_id: OrderId::new("a").unwrap(),
        keys: vec![key],
    };
    let lost_commit = StoreError::Unknown(Box::new(ConflictCause::RowChanged.into()));
    results.extend([
        Err(needs_rows),
        Err(JobError::OtherFence(8)),
        Err(Rejection::NotFound { key }.into()),
        Err(lost_commit.into()),
        Err(JobError::rejected(several_short_lines(key), records)),
    ]);
    results
}

fn several_short_lines(key: StockKey) -> RejectionWithLine {
    let [shortage, ..] = shortages();
    let further = [(2, [3, 0], 0), (4, [1, 2], 1)];
    let further = further.map(|short| decode_line_shortage(short).unwrap());
    RejectionWithLine {
        further_shortages: further.into(),
        ..Rejection::not_allowed(key, shortage).at_line(1)
    }
}

fn shortages() -> [RejectionReason; 4] {
    let available = 3;
    let quantity = 5;
    [
        RejectionReason::Levels(LevelsError::InsufficientStock {
            available,
            quantity,
        }),
        RejectionReason::Kept {
            available,
            quantity,
            keep: 2,
        },
        RejectionReason::NoWarehouse { quantity, most: 4 },
        RejectionReason::LimitExceeded {
            product_id: Id::new(11).unwrap(),
            limit: 6,
            units: 7,
        },
    ]
}

fn order(id: &str, order_id: &str, kind: OrderKind, locks: Vec<Change>) -> Request {
    let (id, order_id) = (RequestId::new(id).unwrap(), OrderId::new(order_id).unwrap());
    Request::for_order(id, order_id, kind, locks, Note::default())
}

fn noted(id: &str, order_id: &str, kind: OrderKind, locks: Vec<Change>) -> Request {
    let (id, order_id) = (RequestId::new(id).unwrap(), OrderId::new(order_id).unwrap());
    let note = Note {
        reason: Some(Reason::new("phone").unwrap()),
        reference: Some(Reference::new("note \"7\"").unwrap()),
        asked: None,
    };
    Request::for_order(id, order_id, kind, locks, note)
}

fn customer() -> Customer {
    Customer::new("customer-1").unwrap()
}

fn expiring(locks: Vec<Change>, count: u64) -> Vec<Change> {
    let expiring = |lock: Change| lock.expires_in(seconds(count));
    locks.into_iter().map(expiring).collect()
}

fn limited_lines() -> Vec<Change> {
    let limited = Change {
        limit: Some(units(20)),
        ..line(1, &[0, 2], 1)
    };
    vec![limited, line(3, &[0], 1)]
}

fn line(variant: u64, warehouses: &[u64], count: u64) -> Change {
    let warehouse_ids = Vec::from_iter(warehouses.iter().map(|&id| Id::new(id).unwrap()));
    Change::lock_in_first_of(Id::new(variant).unwrap(), &warehouse_ids, units(count)).unwrap()
}

fn row([variant, warehouse]: WireKey) -> StockRow {
    let id = variant * 100 + warehouse;
    let levels = [100, 0, 0];
    StockRow {
        record: decode_record((id, variant + 10, [variant, warehouse], levels, 0)).unwrap(),
        fence: 0,
        held: Held::default(),
        pruned_version: 0,
        resident_epoch: None,
    }
}

fn stock_key(numbers: WireKey) -> StockKey {
    decode_key(numbers).unwrap()
}

fn units(count: u64) -> Quantity {
    Quantity::new(count).unwrap()
}

fn seconds(count: u64) -> ExpiresIn {
    ExpiresIn::seconds(count).unwrap()
}
