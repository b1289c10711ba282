//! A request for a whole order moves every hold of the order. No order is paid or extended after
//! one of its holds has expired. This relies on the buyers, who lock each order once.

use std::collections::BTreeMap;

use super::once::EXPIRY;
use crate::record::{Asked, History, Logged};
use crate::requests::Key;

/// Units of each record.
type Units = BTreeMap<Key, i64>;

pub(super) fn check(history: &History) -> Vec<String> {
    let mut of_order: BTreeMap<&str, Vec<&Logged>> = BTreeMap::new();
    for entry in &history.logged {
        if let Some(order) = &entry.order {
            of_order.entry(order).or_default().push(entry);
        }
    }
    let mut broken = not_shown(history);
    for op in &history.ops {
        let Asked::Order(asked) = &op.asked else {
            continue;
        };
        let entries = of_order
            .get(asked.order.as_str())
            .map_or(&[][..], Vec::as_slice);
        let wrong = wrong(&asked.id, &asked.verb, entries);
        broken.extend(wrong.map(|what| format!("{} of {}: {what}", asked.verb, asked.order)));
    }
    broken
}

/// Compares what a request has moved with what its order had locked. `entries` are all entries of
/// the order.
fn wrong(id: &str, verb: &str, entries: &[&Logged]) -> Option<String> {
    let units = |counts: &dyn Fn(&Logged) -> bool| {
        let mut units = Units::new();
        for entry in entries.iter().filter(|entry| counts(entry)) {
            *units.entry(entry.key).or_default() += entry.quantity;
        }
        units
    };
    let locked = units(&|entry| entry.action == "lock");
    let moved = units(&|entry| entry.request_id == id);
    let is_whole = match verb {
        _ if moved.is_empty() => true,
        "extend" => moved.keys().eq(locked.keys()),
        "unlock" => {
            locked == units(&|entry| entry.request_id == id || entry.request_id.starts_with(EXPIRY))
        }
        _ => moved == locked,
    };
    (!is_whole).then(|| format!("moved {moved:?} of {locked:?}"))
}

/// The kinds of requests that the run has never carried out.
fn not_shown(history: &History) -> Vec<String> {
    let has = |is: fn(&Logged) -> bool| history.logged.iter().any(is);
    let shown = [
        (
            "extension",
            has(|entry| entry.action == "lock" && entry.quantity == 0),
        ),
        (
            "removal",
            has(|entry| entry.action == "reset" && entry.version > 0),
        ),
        (
            "lock in another warehouse",
            has(|entry| entry.action == "lock" && entry.key.warehouse > 0),
        ),
    ];
    let missing = shown.into_iter().filter(|(_, is_shown)| !is_shown);
    missing
        .map(|(what, _)| format!("the log has no {what}, so nothing was shown"))
        .collect()
}
