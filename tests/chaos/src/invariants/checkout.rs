//! Each call of the checkout has the effect that the manual describes, or one of the manual's
//! rejections.
//!
//! The log of each order is replayed on a model, which says what entries the next call must have.
//! This relies on the customers, who make one call of an order at a time.

use std::collections::BTreeMap;

use super::once::EXPIRY;
use crate::record::{Asked, History, Logged, Verdict};
use crate::requests::{Call, Cart, Checkout};

/// A log entry: its variant, its action and its quantity.
type Move<'a> = (u64, &'a str, i64);

/// The units of an order in one variant.
#[derive(Debug, Clone, Copy, Default)]
struct Units {
    locked: i64,
    reserved: i64,
    /// Expired units, which a late payment may lock again.
    lost: i64,
}

/// The model of an order: its units by variant.
#[derive(Debug, Default)]
struct Order(BTreeMap<u64, Units>);

pub(super) fn check(history: &History) -> Vec<String> {
    let mut of_order: BTreeMap<&str, Vec<&Logged>> = BTreeMap::new();
    for entry in &history.logged {
        if let Some(order) = &entry.order {
            of_order.entry(order).or_default().push(entry);
        }
    }
    let mut calls = BTreeMap::new();
    let mut broken = Vec::new();
    for op in &history.ops {
        let Asked::Checkout(Checkout { id, order, call }) = &op.asked else {
            continue;
        };
        calls.insert(id.as_str(), call);
        let entries = of_order.get(order.as_str()).map_or(&[][..], Vec::as_slice);
        if let Verdict::Refused { code } = op.verdict()
            && !may_reject(call, code, entries)
        {
            broken.push(format!("{id} was rejected with {code}"));
        }
    }
    for entries in of_order.values_mut() {
        // The requests of an order have different times, because an expiry never shares a
        // transaction with a call.
        entries.sort_by_key(|entry| (entry.at, entry.position));
        broken.extend(replay(entries, &calls));
    }
    broken.extend(not_shown(history, &calls));
    broken
}

/// Whether the order with these log entries can have got this rejection.
fn may_reject(call: &Call, code: &str, entries: &[&Logged]) -> bool {
    let has_expired = entries.iter().any(|it| it.request_id.starts_with(EXPIRY));
    let is_cancelled = entries.iter().any(|it| it.request_id.ends_with("-cancel"));
    match (call, code) {
        (Call::SetCart { .. }, "insufficient_stock") => true,
        (Call::Pay { .. }, "insufficient_stock") | (Call::Extend { .. }, "hold_expired") => {
            has_expired
        }
        (Call::Pay { .. }, "hold_exceeded") => is_cancelled,
        _ => false,
    }
}

/// Returns the first call of an order that has other entries than the model expects.
fn replay(entries: &[&Logged], calls: &BTreeMap<&str, &Call>) -> Option<String> {
    let mut order = Order::default();
    for request in entries.chunk_by(|one, next| one.request_id == next.request_id) {
        let id = request[0].request_id.as_str();
        let moves = request
            .iter()
            .map(|entry| (entry.key.variant, entry.action.as_str(), entry.quantity));
        let moves: Vec<_> = moves.collect();
        if id.starts_with(EXPIRY) {
            order.expire(&moves);
        } else if let Some(call) = calls.get(id)
            && let Err(what) = order.call(call, &moves)
        {
            return Some(format!("other entries than expected: {id} {what}"));
        }
    }
    None
}

impl Order {
    fn expire(&mut self, moves: &[Move<'_>]) {
        for &(variant, _, quantity) in moves {
            let units = self.0.entry(variant).or_default();
            units.locked -= quantity;
            units.lost += quantity;
        }
    }

    /// Applies the entries of a call. Fails if the call must have other ones.
    fn call(&mut self, call: &Call, moves: &[Move<'_>]) -> Result<(), String> {
        let expected = self.expected(call);
        // A cancellation that has nothing to move is logged as an unlock of no units.
        let is_empty_cancellation = *call == Call::Cancel && matches!(moves, [(_, "unlock", 0)]);
        if expected != moves && !(is_empty_cancellation && expected.is_empty()) {
            return Err(format!("has moved {moves:?}, and not {expected:?}"));
        }
        for &(variant, action, quantity) in moves {
            let units = self.0.entry(variant).or_default();
            match action {
                "lock" => units.locked += quantity,
                "release" => units.reserved -= quantity,
                _ => units.locked -= quantity,
            }
            if action == "reserve" {
                units.reserved += quantity;
            }
        }
        if matches!(call, Call::SetCart { .. } | Call::Pay { .. } | Call::Cancel) {
            self.0.values_mut().for_each(|units| units.lost = 0);
        }
        Ok(())
    }

    /// The entries that the call must have. Empty if the call must move nothing.
    fn expected(&self, call: &Call) -> Vec<Move<'static>> {
        let holds = self.0.iter().map(|(variant, units)| (*variant, *units));
        let locked = holds.clone().filter(|(_, units)| units.locked > 0);
        match call {
            Call::SetCart { cart, .. } => {
                let lines = self.lines(cart).map(|(variant, units, quantity)| {
                    match quantity - units.locked {
                        more @ 0.. => (variant, "lock", more),
                        fewer => (variant, "unlock", -fewer),
                    }
                });
                // Of the unchanged lines, only the first line of the cart is logged.
                let is_logged =
                    |(index, (_, _, units)): &(usize, Move<'_>)| *index == 0 || *units > 0;
                let lines = lines.enumerate().filter(is_logged).map(|(_, line)| line);
                let left = locked.filter(|(variant, _)| !cart.contains_key(variant));
                let left = left.map(|(variant, units)| (variant, "unlock", units.locked));
                lines.chain(left).collect()
            }
            Call::EmptyCart => locked
                .map(|(variant, units)| (variant, "unlock", units.locked))
                .collect(),
            Call::Extend { .. } if self.0.values().any(|units| units.lost > 0) => Vec::new(),
            Call::Extend { .. } => locked.map(|(variant, _)| (variant, "lock", 0)).collect(),
            Call::Pay { cart, .. } => self.payment(cart),
            Call::Cancel => holds
                .flat_map(|(variant, units)| {
                    [
                        (variant, "unlock", units.locked),
                        (variant, "release", units.reserved),
                    ]
                })
                .filter(|(_, _, quantity)| *quantity > 0)
                .collect(),
        }
    }

    /// A payment takes the locked units first, and then locks lost ones again.
    fn payment(&self, cart: &Cart) -> Vec<Move<'static>> {
        let mut moves = Vec::new();
        for (variant, units, quantity) in self.lines(cart) {
            let in_time = quantity.min(units.locked);
            let late = quantity - in_time;
            if late > units.lost {
                return Vec::new();
            }
            moves.extend([
                (variant, "reserve", in_time),
                (variant, "lock", late),
                (variant, "reserve", late),
            ]);
        }
        moves.retain(|(_, _, quantity)| *quantity > 0);
        moves
    }

    /// Each line of a cart: its variant, the order's units of that variant, and its quantity.
    fn lines(&self, cart: &Cart) -> impl Iterator<Item = (u64, Units, i64)> {
        cart.iter().map(|(variant, quantity)| {
            let units = self.0.get(variant).copied().unwrap_or_default();
            (*variant, units, i64::from(*quantity))
        })
    }
}

/// The three calls of the checkout, if the run has never applied them.
fn not_shown(history: &History, calls: &BTreeMap<&str, &Call>) -> Vec<String> {
    let mut missing = vec!["lock", "reserve", "cancel"];
    for entry in &history.logged {
        if let Some(call) = calls.get(entry.request_id.as_str()) {
            missing.retain(|endpoint| *endpoint != call.endpoint());
        }
    }
    let say = |endpoint| format!("the log has no /{endpoint} of a checkout, so nothing was shown");
    missing.into_iter().map(say).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set_cart(lines: &[(u64, u32)]) -> Call {
        let cart = lines.iter().copied().collect();
        Call::SetCart { cart, seconds: 1 }
    }

    fn pay() -> Call {
        Call::Pay {
            cart: Cart::from([(1, 3), (2, 1)]),
            reference: String::new(),
        }
    }

    const CART: [Move<'_>; 2] = [(1, "lock", 3), (2, "lock", 1)];

    const LATE_PAYMENT: [Move<'_>; 4] = [
        (1, "lock", 3),
        (1, "reserve", 3),
        (2, "lock", 1),
        (2, "reserve", 1),
    ];

    fn order() -> Order {
        let mut order = Order::default();
        order.call(&set_cart(&[(1, 3), (2, 1)]), &CART).unwrap();
        order
    }

    #[test]
    fn the_checkout_invariant_requires_a_new_cart_to_replace_the_previous_one() {
        let call = set_cart(&[(1, 2)]);
        let difference = [(1, "unlock", 1), (2, "unlock", 1)];
        assert_eq!(order().call(&call, &difference), Ok(()));
        assert!(order().call(&call, &difference[..1]).is_err());
        assert!(order().call(&call, &[(1, "lock", 2)]).is_err());
    }

    #[test]
    fn the_checkout_invariant_requires_an_entry_for_no_unchanged_line_but_the_first() {
        let call = set_cart(&[(1, 3), (2, 1), (3, 2)]);
        let [first, second, new] = [(1, "lock", 0), (2, "lock", 0), (3, "lock", 2)];
        assert_eq!(order().call(&call, &[first, new]), Ok(()));
        assert!(order().call(&call, &[first, second, new]).is_err());
        assert!(order().call(&call, &[new]).is_err());
    }

    #[test]
    fn the_checkout_invariant_lets_a_payment_lock_only_expired_units() {
        assert!(order().call(&pay(), &LATE_PAYMENT).is_err());
        let mut expired = order();
        expired.expire(&[(1, "unlock", 3), (2, "unlock", 1)]);
        assert_eq!(expired.call(&pay(), &LATE_PAYMENT), Ok(()));
    }

    #[test]
    fn the_checkout_invariant_requires_a_cancel_to_end_all_holds_and_late_payments() {
        assert!(order().call(&Call::Cancel, &[(1, "unlock", 3)]).is_err());
        assert!(order().call(&Call::Cancel, &[(1, "unlock", 0)]).is_err());
        let mut expired = order();
        expired.expire(&[(1, "unlock", 3), (2, "unlock", 1)]);
        assert_eq!(expired.call(&Call::Cancel, &[(1, "unlock", 0)]), Ok(()));
        assert!(expired.call(&pay(), &LATE_PAYMENT).is_err());
    }

    #[test]
    fn the_checkout_invariant_forbids_rejecting_the_payment_of_an_unexpired_cart() {
        assert!(!may_reject(&pay(), "insufficient_stock", &[]));
        assert!(!may_reject(&pay(), "hold_exceeded", &[]));
    }
}
