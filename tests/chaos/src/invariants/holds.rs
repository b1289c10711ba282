//! Holds agree with the log: they are never negative, add up to the locked and reserved units of
//! the records, and expire once and not too early. Operations without an order never take the units
//! of an order.

use std::collections::BTreeMap;

use super::once::EXPIRY;
use crate::clock::unix_micros;
use crate::record::{Asked, History, Logged};
use crate::requests::{Call, Checkout, Key};

/// The name under which the units of operations without an order are counted. The database has no
/// hold for them.
const NO_ORDER: &str = "no order";

/// The hold of an order on a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Holding {
    locked: i64,
    reserved: i64,
}

pub(super) fn check(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    let mut holdings: BTreeMap<(&str, Key), Holding> = BTreeMap::new();
    for entry in &history.logged {
        let order = entry.order.as_deref().unwrap_or(NO_ORDER);
        let holding = holdings.entry((order, entry.key)).or_default();
        broken
            .extend(follow(holding, entry).map(|what| format!("{order} of {}: {what}", entry.key)));
    }
    broken.extend(early_expiries(history));
    broken.extend(other_than_held(history, &holdings));
    broken.extend(other_than_levels(history, &holdings));
    if !history
        .logged
        .iter()
        .any(|entry| entry.request_id.starts_with(EXPIRY))
    {
        broken.push("no hold ended by itself, so nothing was shown".to_owned());
    }
    broken
}

/// The holds that have expired before the time that they were last given.
fn early_expiries(history: &History) -> Vec<String> {
    let times = times_of_holds(history);
    let early = |entry: &Logged| {
        let order = entry.order.as_deref().unwrap_or(NO_ORDER);
        let given = times.range((order, entry.key, 0)..=(order, entry.key, entry.at));
        let ends = given.last().map(|(_, ends)| *ends);
        let (key, at) = (entry.key, entry.at);
        ends.is_none_or(|ends| at < ends)
            .then(|| format!("{order} of {key}: ended by itself at {at}, and had until {ends:?}"))
    };
    let entries = history.logged.iter();
    let expiries = entries.filter(|entry| entry.request_id.starts_with(EXPIRY));
    expiries.filter_map(early).collect()
}

/// Until when each hold must last, by its order, its record, and the time of the entry that says
/// so.
///
/// The seconds count from a moment between the sending of a request and its entries. A cart gives
/// them to all its lines, also to those that shrink or are not logged.
fn times_of_holds(history: &History) -> BTreeMap<(&str, Key, i64), i64> {
    let ops = history.ops.iter();
    let ops = BTreeMap::from_iter(ops.filter_map(|op| Some((op.asked.id()?, op))));
    let mut times = BTreeMap::new();
    for entry in &history.logged {
        let (Some(order), Some(op)) = (&entry.order, ops.get(&*entry.request_id)) else {
            continue;
        };
        let (keys, seconds) = match (&op.asked, entry.expires_in) {
            (
                Asked::Checkout(Checkout {
                    call: Call::SetCart { cart, seconds },
                    ..
                }),
                _,
            ) => (
                cart.keys().copied().map(Key::of).collect(),
                (*seconds).into(),
            ),
            (_, Some(seconds)) => (vec![entry.key], seconds),
            _ => continue,
        };
        let ends = unix_micros(op.at) + seconds * 1_000_000;
        for key in keys {
            // Requests that share a transaction have one time, so either may have come last.
            let time = times.entry((&**order, key, entry.at)).or_insert(ends);
            *time = ends.min(*time);
        }
    }
    times
}

/// Applies an entry. Returns the error in it, if there is one.
fn follow(holding: &mut Holding, entry: &Logged) -> Option<String> {
    let Logged {
        action,
        quantity: n,
        version,
        ..
    } = entry;
    let (locked, reserved) = match action.as_str() {
        "lock" => (*n, 0),
        "unlock" => (-n, 0),
        "reserve" => (-n, *n),
        "add" | "reset" => (0, 0),
        _ => (0, -n),
    };
    holding.locked += locked;
    holding.reserved += reserved;
    (holding.locked < 0 || holding.reserved < 0).then(|| {
        format!(
            "version {version}, {action} {n}, leaves {} locked, {} reserved",
            holding.locked, holding.reserved
        )
    })
}

/// Compares the holds in the database with those from the log.
fn other_than_held(history: &History, holdings: &BTreeMap<(&str, Key), Holding>) -> Vec<String> {
    let is = |holding: &Holding| (holding.locked, holding.reserved);
    let mut held: BTreeMap<(&str, Key), (i64, i64)> = history
        .held
        .iter()
        .map(|held| ((&*held.order, held.key), (held.locked, held.reserved)))
        .collect();
    let mut broken = Vec::new();
    for ((order, key), holding) in holdings {
        let has = held.remove(&(*order, *key)).unwrap_or_default();
        if *order != NO_ORDER && has != is(holding) {
            broken.push(format!(
                "{order} of {key} holds {has:?}, and by the log {:?}",
                is(holding)
            ));
        }
    }
    broken.extend(
        held.into_keys()
            .map(|(order, key)| format!("{order} holds of {key}, and has no log")),
    );
    broken
}

/// Compares the sums of the holds with the levels.
fn other_than_levels(history: &History, holdings: &BTreeMap<(&str, Key), Holding>) -> Vec<String> {
    let of = |key: Key| {
        holdings
            .iter()
            .filter(move |((_, of), _)| *of == key)
            .map(|(_, holding)| holding)
    };
    let wrong = history.stored.iter().filter_map(|stored| {
        let (locked, reserved) =
            (of(stored.key).map(|it| it.locked).sum(), of(stored.key).map(|it| it.reserved).sum());
        let [_, has_locked, has_reserved] = stored.levels;
        ((has_locked, has_reserved) != (locked, reserved)).then(|| {
            let key = stored.key;
            format!(
                "{key} has {has_locked} locked and {has_reserved} reserved, orders hold {locked} and {reserved}"
            )
        })
    });
    wrong.collect()
}
