//! The rules of `replace` and `/cancel`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Key, Line, Model, Refused};

impl Model {
    /// `/lock` with `replace`.
    pub(in super::super) fn replace(
        &mut self,
        id: u64,
        customer: Option<&'static str>,
        lines: &[Line],
        time: u64,
    ) -> Result<(), Refused> {
        let order = self.order(id);
        let is_paid = order
            .holds
            .values()
            .any(|hold| hold.reserved + hold.shipped > 0);
        let is_fixed = order.customer.is_some() || (order.is_placed && is_paid);
        if customer.is_some() && is_fixed && order.customer != customer {
            return Err("invalid_request");
        }
        order.is_placed = true;
        order.customer = order.customer.or(customer);
        self.give_up_expired(id);

        // The order's own units go to the lines with the fewest warehouses first.
        let mut free: BTreeMap<Key, u64> = self.available.keys().map(|key| (*key, 0)).collect();
        free.extend(
            self.order(id)
                .holds
                .iter()
                .map(|(key, hold)| (*key, hold.locked)),
        );
        let mut claims = BTreeMap::new();
        let mut narrowest_first = Vec::from_iter(lines.iter().enumerate());
        narrowest_first.sort_by_key(|(_, line)| line.warehouses.len() > 1);
        for (index, line) in narrowest_first {
            let (key, own) = own_units(line, &free)[0];
            *free.get_mut(&key).unwrap() -= own;
            claims.insert(index, (key, own));
        }
        for (index, line) in lines.iter().enumerate() {
            *free.get_mut(&claims[&index].0).unwrap() += claims[&index].1;
            let mut choices = own_units(line, &free).into_iter();
            let choice = choices.find(|(key, own)| own + self.available[key] >= line.quantity);
            let (key, own) = choice.ok_or("insufficient_stock")?;
            let left = free.get_mut(&key).unwrap();
            *left -= own;
            let is_last = lines[index + 1..]
                .iter()
                .all(|it| it.variant != line.variant);
            if own < line.quantity {
                self.change(id, key, "lock", line.quantity - own);
            } else if is_last && *left > 0 {
                self.change(id, key, "unlock", std::mem::take(left));
            } else {
                self.log(id, key, "lock", 0);
                self.log.last_mut().unwrap().is_logged = index == 0;
            }
            self.hold(id, key).time = Some(time);
        }
        for (key, units) in free {
            self.change(id, key, "unlock", units);
        }
        for variant in 1..=3 {
            let asked = lines
                .iter()
                .filter(|it| it.variant == variant)
                .map(|it| it.quantity);
            let locked = self
                .holds_in(id, variant, &[])
                .into_iter()
                .map(|(_, hold)| hold.locked);
            assert_eq!(
                locked.sum::<u64>(),
                asked.sum::<u64>(),
                "the model itself is wrong"
            );
        }
        self.check_limits(id, lines)
    }

    /// `/cancel`.
    pub(in super::super) fn cancel(&mut self, id: u64) -> Result<(), Refused> {
        let holds = self.order(id).holds.clone();
        let first = *holds.keys().next().ok_or("not_found")?;
        let entries = self.log.len();
        for (key, hold) in &holds {
            self.change(id, *key, "unlock", hold.locked);
            self.change(id, *key, "release", hold.reserved);
        }
        if self.log.len() == entries {
            self.log(id, first, "unlock", 0);
        }
        self.give_up_expired(id);
        Ok(())
    }

    fn give_up_expired(&mut self, id: u64) {
        for hold in self.order(id).holds.values_mut() {
            hold.lost = 0;
            hold.lapsed = false;
        }
    }
}

/// The records of a line, each with the order's own units that the line can take there. Those with
/// most come first.
fn own_units(line: &Line, free: &BTreeMap<Key, u64>) -> Vec<(Key, u64)> {
    let warehouses = line.warehouses.iter().copied();
    let warehouses = warehouses.chain(line.warehouses.is_empty().then_some(0));
    let keys = warehouses.map(|warehouse| (line.variant, warehouse));
    let mut own = Vec::from_iter(keys.map(|key| (key, free[&key].min(line.quantity))));
    own.sort_by_key(|(_, units)| Reverse(*units));
    own
}
