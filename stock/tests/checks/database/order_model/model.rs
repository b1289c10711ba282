//! The rules of orders, as plainly as the manual has them.

mod carts;

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// A variant and a warehouse.
pub(super) type Key = (u64, u64);

/// The code of an error.
type Refused = &'static str;

pub(super) const WAREHOUSES: [u64; 2] = [0, 1];

/// The variants 1 and 2 are sizes of one product.
pub(super) fn product_of(variant: u64) -> u64 {
    variant.div_ceil(2)
}

#[derive(Debug, Clone)]
pub(super) struct Line {
    pub(super) variant: u64,
    /// Empty if the line names none.
    pub(super) warehouses: Vec<u64>,
    pub(super) quantity: u64,
    pub(super) limit: Option<u64>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Hold {
    locked: u64,
    reserved: u64,
    shipped: u64,
    cancelled: u64,
    refunded: u64,
    expired: u64,
    returned: u64,
    lost: u64,
    lapsed: bool,
    /// Whether its last units have left by expiry.
    ended_by_expiry: bool,
    /// Holds with the same time expire together.
    pub(super) time: Option<u64>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Order {
    is_placed: bool,
    customer: Option<&'static str>,
    limits: BTreeMap<u64, u64>,
    pub(super) holds: BTreeMap<Key, Hold>,
}

/// A record of a response, with its available, locked and reserved units, and its log entry.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) key: Key,
    pub(super) order: u64,
    pub(super) action: &'static str,
    pub(super) quantity: u64,
    pub(super) levels: [u64; 3],
    /// False for an unchanged line of a cart, which only the response has.
    pub(super) is_logged: bool,
}

/// After a refusal, the caller must drop the model and use its earlier copy.
#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    pub(super) available: BTreeMap<Key, u64>,
    pub(super) orders: BTreeMap<u64, Order>,
    pub(super) log: Vec<Entry>,
}

impl Model {
    /// `/lock`. Returns the `expired` of its response.
    pub(super) fn lock(
        &mut self,
        id: u64,
        customer: Option<&'static str>,
        lines: &[Line],
        time: u64,
    ) -> Result<Vec<(Key, u64)>, Refused> {
        let order = self.order(id);
        if customer.is_some() && order.is_placed && order.customer != customer {
            return Err("invalid_request");
        }
        order.is_placed = true;
        order.customer = order.customer.or(customer);
        for line in lines {
            let key = self.lock_line(id, line, line.quantity)?;
            self.hold(id, key).time = Some(time);
        }
        self.check_limits(id, lines)?;
        let holds = &self.order(id).holds;
        let lost = holds.iter().map(|(key, hold)| (*key, hold.lost));
        Ok(lost.filter(|(_, units)| *units > 0).collect())
    }

    /// The order keeps the limits of these lines, and must obey them.
    fn check_limits(&mut self, id: u64, lines: &[Line]) -> Result<(), Refused> {
        let mut named = BTreeMap::<u64, u64>::new();
        for line in lines {
            if let Some(limit) = line.limit {
                let smallest = named.entry(product_of(line.variant)).or_insert(limit);
                *smallest = limit.min(*smallest);
            }
        }
        self.order(id).limits.extend(named);
        lines
            .iter()
            .try_for_each(|line| self.check_limit(id, line.variant))
    }

    /// Locks units in the first warehouse of the line that has them.
    pub(super) fn lock_line(&mut self, id: u64, line: &Line, units: u64) -> Result<Key, Refused> {
        let warehouses = line.warehouses.iter().copied();
        let warehouses = warehouses.chain(line.warehouses.is_empty().then_some(0));
        let mut keys = warehouses.map(|warehouse| (line.variant, warehouse));
        let key = keys.find(|key| self.available[key] >= units);
        let key = key.ok_or("insufficient_stock")?;
        self.change(id, key, "lock", units);
        Ok(key)
    }

    /// A verb without lines.
    pub(super) fn move_all(&mut self, id: u64, verb: &'static str) -> Result<(), Refused> {
        let holds = self.order(id).holds.clone();
        let has_lapsed = holds.values().any(|hold| hold.lapsed);
        if verb == "reserve" && has_lapsed {
            return Err("hold_expired");
        }
        if holds.values().all(|hold| hold.movable(verb) == 0) {
            let is_unpaid = holds.values().all(|hold| hold.ended_by_expiry);
            let is_expiry = has_lapsed && (verb == "unlock" || is_unpaid);
            return Err(if is_expiry {
                "hold_expired"
            } else {
                "hold_not_found"
            });
        }
        for (key, hold) in holds {
            self.change(id, key, verb, hold.movable(verb));
        }
        Ok(())
    }

    /// A verb with lines.
    pub(super) fn move_lines(
        &mut self,
        id: u64,
        verb: &'static str,
        lines: &[Line],
    ) -> Result<(), Refused> {
        let before = self.clone();
        let mut late = Vec::new();
        for (index, line) in lines.iter().enumerate() {
            let is_wider = |it: &Line| it.variant == line.variant && it.width() > line.width();
            match self.move_line(id, verb, line) {
                Ok(0) => {}
                Ok(_) => late.push(line.variant),
                Err(_) if lines[..index].iter().any(is_wider) => {
                    *self = before;
                    let mut sorted = lines.to_vec();
                    sorted.sort_by_key(Line::width);
                    return self.move_lines(id, verb, &sorted);
                }
                Err(code) => return Err(code),
            }
        }
        late.into_iter()
            .try_for_each(|variant| self.check_limit(id, variant))
    }

    /// Returns how many lost units the line has locked again.
    fn move_line(&mut self, id: u64, verb: &'static str, line: &Line) -> Result<u64, Refused> {
        let mut holds = self.holds_in(id, line.variant, &line.warehouses);
        if line.warehouses.len() > 1 {
            holds.sort_by_key(|(_, hold)| hold.movable(verb) < line.quantity);
        }
        let mut missing = line.quantity;
        for (key, hold) in &holds {
            let units = missing.min(hold.movable(verb));
            self.change(id, *key, verb, units);
            missing -= units;
        }
        let all = self.holds_in(id, line.variant, &[]);
        let lost: u64 = all.iter().map(|(_, hold)| hold.lost).sum();
        if verb == "reserve" && (1..=lost).contains(&missing) {
            self.pay_late(id, line, missing)?;
        } else if missing > 0 {
            return Err(shortage(verb, &holds));
        }
        Ok(missing)
    }

    fn pay_late(&mut self, id: u64, line: &Line, mut missing: u64) -> Result<(), Refused> {
        let mut lost_in = self.holds_in(id, line.variant, &line.warehouses);
        if !line.warehouses.is_empty() {
            match self.lock_line(id, line, missing) {
                Ok(key) => self.change(id, key, "reserve", std::mem::take(&mut missing)),
                Err(_) if lost_in.len() > 1 => lost_in.sort_by_key(|(key, _)| *key),
                Err(code) => return Err(code),
            }
        }
        lost_in.sort_by_key(|(key, hold)| self.available[key] < hold.lost.min(missing));
        for (key, hold) in lost_in {
            let units = hold.lost.min(missing);
            if self.available[&key] < units {
                return Err("insufficient_stock");
            }
            self.change(id, key, "lock", units);
            self.change(id, key, "reserve", units);
            missing -= units;
        }
        Ok(())
    }

    /// Expires the holds of an order that have this time.
    pub(super) fn expire(&mut self, id: u64, time: u64) {
        for (key, hold) in self.order(id).holds.clone() {
            if hold.time == Some(time) {
                self.change(id, key, "expire", hold.locked);
            }
        }
    }

    fn check_limit(&self, id: u64, variant: u64) -> Result<(), Refused> {
        let order = &self.orders[&id];
        let product = product_of(variant);
        let orders = self.orders.values();
        let holds = orders
            .filter(|other| other.customer == order.customer)
            .flat_map(|other| &other.holds)
            .filter(|(key, _)| product_of(key.0) == product);
        let units = holds.map(|(_, it)| it.locked + it.reserved + it.shipped - it.returned);
        match order.limits.get(&product) {
            Some(limit) if units.sum::<u64>() > *limit => Err("limit_exceeded"),
            _ => Ok(()),
        }
    }

    /// Moves units that are there, and logs that.
    fn change(&mut self, id: u64, key: Key, verb: &'static str, units: u64) {
        if units == 0 {
            return;
        }
        self.hold(id, key).change(verb, units);
        match verb {
            "lock" => {
                *self.available.get_mut(&key).unwrap() -= units;
                self.regain(id, key, units);
            }
            "reserve" | "deduct" => {}
            _ => *self.available.get_mut(&key).unwrap() += units,
        }
        self.log(id, key, verb, units);
    }

    /// The available, locked and reserved units of a record.
    pub(super) fn levels(&self, key: Key) -> [u64; 3] {
        let holds = || self.orders.values().filter_map(|it| it.holds.get(&key));
        let locked = holds().map(|hold| hold.locked).sum();
        let reserved = holds().map(|hold| hold.reserved).sum();
        [self.available[&key], locked, reserved]
    }

    fn log(&mut self, id: u64, key: Key, verb: &'static str, units: u64) {
        self.log.push(Entry {
            key,
            order: id,
            action: match verb {
                "expire" => "unlock",
                "return" => "add",
                verb => verb,
            },
            quantity: units,
            levels: self.levels(key),
            is_logged: true,
        });
    }

    /// A lock lowers the lost units of its own hold, and then those of the other warehouse.
    fn regain(&mut self, id: u64, key: Key, mut units: u64) {
        for key in [key, (key.0, 1 - key.1)] {
            if let Some(hold) = self.order(id).holds.get_mut(&key) {
                let regained = units.min(hold.lost);
                hold.lost -= regained;
                units -= regained;
            }
        }
    }

    fn holds_in(&mut self, id: u64, variant: u64, named: &[u64]) -> Vec<(Key, Hold)> {
        let warehouses = if named.is_empty() {
            &WAREHOUSES[..]
        } else {
            named
        };
        let holds = &self.order(id).holds;
        let keys = warehouses.iter().map(|warehouse| (variant, *warehouse));
        keys.filter_map(|key| Some((key, holds.get(&key)?.clone())))
            .collect()
    }

    pub(super) fn order(&mut self, id: u64) -> &mut Order {
        self.orders.entry(id).or_default()
    }

    fn hold(&mut self, id: u64, key: Key) -> &mut Hold {
        self.order(id).holds.entry(key).or_default()
    }
}

fn shortage(verb: &str, holds: &[(Key, Hold)]) -> Refused {
    let has_lapsed = holds.iter().any(|(_, hold)| hold.lapsed);
    let is_unpaid = holds.iter().all(|(_, hold)| hold.ended_by_expiry);
    match verb {
        _ if holds.is_empty() => "hold_not_found",
        "unlock" if has_lapsed => "hold_expired",
        "unlock" | "release" | "deduct" if is_unpaid => "hold_expired",
        _ => "hold_exceeded",
    }
}

impl Line {
    /// The number of its warehouses. A line that names none may take from all.
    fn width(&self) -> usize {
        match self.warehouses.len() {
            0 => usize::MAX,
            count => count,
        }
    }
}

impl Hold {
    pub(super) fn movable(&self, verb: &str) -> u64 {
        match verb {
            "reserve" | "unlock" => self.locked,
            "return" => self.shipped - self.returned,
            _ => self.reserved,
        }
    }

    /// The units that a payment can take.
    pub(super) fn payable(&self) -> u64 {
        self.locked + self.lost
    }

    fn change(&mut self, verb: &str, units: u64) {
        let (from, to) = match verb {
            "lock" => (None, &mut self.locked),
            "reserve" => (Some(&mut self.locked), &mut self.reserved),
            "unlock" => (Some(&mut self.locked), &mut self.cancelled),
            "expire" => (Some(&mut self.locked), &mut self.expired),
            "release" => (Some(&mut self.reserved), &mut self.refunded),
            "deduct" => (Some(&mut self.reserved), &mut self.shipped),
            _ => (None, &mut self.returned),
        };
        *to += units;
        if let Some(from) = from {
            *from -= units;
        }
        if verb == "expire" {
            self.lost += units;
        }
        if verb != "return" {
            self.ended_by_expiry = verb == "expire" && self.reserved == 0;
        }
        self.lapsed |= verb == "expire";
        self.time = self.time.filter(|_| self.locked > 0);
    }
}

impl Order {
    /// The body of `GET /v1/orders/{id}`, where `expires_at` says only whether there is a time.
    pub(super) fn body(&self, id: u64) -> Value {
        let line = |(key, hold): (&Key, &Hold)| {
            json!({
                "sku": format!("V{}", key.0), "variant_id": key.0, "warehouse_id": key.1,
                "locked": hold.locked, "reserved": hold.reserved, "expires_at": hold.time.is_some(),
                "shipped": hold.shipped, "cancelled": hold.cancelled, "refunded": hold.refunded,
                "expired": hold.expired, "returned": hold.returned,
            })
        };
        let lines: Value = self.holds.iter().map(line).collect();
        json!({"order_id": id.to_string(), "customer": self.customer, "lines": lines})
    }
}
