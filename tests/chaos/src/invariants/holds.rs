//! Holds agree with the log: they are never negative, add up to the locked and reserved units of
//! the records, and expire once and not too early. Operations without an order never take the units
//! of an order.

use std::collections::BTreeMap;

use super::once::EXPIRY;
use crate::record::{Asked, History, Logged};
use crate::requests::{Call, Key};

/// The name under which the units of operations without an order are counted. The database has no
/// hold for them.
const NO_ORDER: &str = "no order";

/// The hold of an order on a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Holding {
    locked: i64,
    reserved: i64,
    /// When the locked units expire, by the database's clock.
    ends: Option<i64>,
}

pub(super) fn check(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    let mut holdings: BTreeMap<(&str, Key), Holding> = BTreeMap::new();
    let cart_times = cart_times(history);
    for entry in &history.logged {
        let order = entry.order.as_deref().unwrap_or(NO_ORDER);
        let holding = holdings.entry((order, entry.key)).or_default();
        broken
            .extend(follow(holding, entry).map(|what| format!("{order} of {}: {what}", entry.key)));
        if let Some(seconds) = cart_times.get(entry.request_id.as_str()) {
            holding.ends = Some(entry.at + seconds * 1_000_000);
        }
    }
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

/// The seconds of each request that sets a cart. A line that shrinks gets that time too, but its
/// entry does not show it.
fn cart_times(history: &History) -> BTreeMap<&str, i64> {
    let mut times = BTreeMap::new();
    for op in &history.ops {
        if let Asked::Checkout(checkout) = &op.asked
            && let Call::SetCart { seconds, .. } = checkout.call
        {
            times.insert(checkout.id.as_str(), i64::from(seconds));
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
        at,
        ..
    } = entry;
    let ends_by_itself = entry.request_id.starts_with(EXPIRY);
    let (locked, reserved) = match action.as_str() {
        "lock" => (*n, 0),
        "unlock" => (-n, 0),
        "reserve" => (-n, *n),
        "add" | "reset" => (0, 0),
        _ => (0, -n),
    };
    let too_early = ends_by_itself && holding.ends.is_none_or(|ends| *at < ends);
    let ended = format!("ended by itself at {at}, and had until {:?}", holding.ends);
    holding.locked += locked;
    holding.reserved += reserved;
    if action == "lock" {
        holding.ends = entry
            .expires_in
            .map(|seconds| at + seconds * 1_000_000)
            .or(holding.ends);
    }
    if holding.locked < 0 || holding.reserved < 0 {
        return Some(format!(
            "version {version}, {action} {n}, leaves {} locked, {} reserved",
            holding.locked, holding.reserved
        ));
    }
    too_early.then_some(ended)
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
