//! The parts of a request: operation, quantity, and record.
//!
//! Library, service and demo share these types, so each value is checked in one place.

use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;

/// The largest quantity and level: 2^53 − 1, the last integer that every JSON parser reads exactly.
pub const MAX_INTEGER: u64 = (1 << 53) - 1;

/// One of the seven operations on a stock record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "service", derive(utoipa::ToSchema))]
#[cfg_attr(
    feature = "service",
    schema(rename_all = "lowercase", example = "lock")
)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub enum Operation {
    /// An order was placed: available → locked.
    Lock,
    /// An order was cancelled: locked → available.
    Unlock,
    /// An order was paid: locked → reserved.
    Reserve,
    /// An order was refunded: reserved → available.
    Release,
    /// An order was shipped: reserved → gone.
    Deduct,
    /// Goods were received: stock and available rise.
    Add,
    /// The stock was counted: stock becomes the counted value, and locked and reserved are
    /// unchanged.
    Reset,
}

impl Operation {
    /// Every operation, in the sequence of an order's life cycle.
    pub const ALL: [Self; 7] = [
        Self::Lock,
        Self::Unlock,
        Self::Reserve,
        Self::Release,
        Self::Deduct,
        Self::Add,
        Self::Reset,
    ];

    /// The name used in URLs, logs and the database.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Lock => "lock",
            Self::Unlock => "unlock",
            Self::Reserve => "reserve",
            Self::Release => "release",
            Self::Deduct => "deduct",
            Self::Add => "add",
            Self::Reset => "reset",
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Operation {
    type Err = InvalidOperation;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let unknown = || InvalidOperation(name.escape_debug().take(20).collect());
        Self::ALL
            .into_iter()
            .find(|operation| operation.name() == name)
            .ok_or_else(unknown)
    }
}

/// The error for an unknown operation, with the first characters of its name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown operation `{0}`; use lock, unlock, reserve, release, deduct, add or reset")]
pub struct InvalidOperation(String);

/// How many units: 0 to 2^53 − 1.
///
/// Zero is allowed for a reset only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Quantity(u64);

impl Quantity {
    /// Creates a quantity of `units`.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidQuantity`] if the number is above 2^53 − 1.
    pub fn new(units: u64) -> Result<Self, InvalidQuantity> {
        if units > MAX_INTEGER {
            return Err(InvalidQuantity {
                quantity: units,
                least: 0,
            });
        }
        Ok(Self(units))
    }

    /// The number of units.
    #[must_use]
    pub fn get(self) -> u64 {
        self.0
    }

    /// The number of units, if `operation` allows it.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidQuantity`] for zero units, except with a reset.
    pub(crate) fn for_operation(self, operation: Operation) -> Result<u64, InvalidQuantity> {
        // Allow zero units only for a reset, which sets the stock to a counted number, and a shelf
        // can be empty. All other operations move at least one unit.
        let least = u64::from(operation != Operation::Reset);
        if self.0 < least {
            return Err(InvalidQuantity {
                quantity: self.0,
                least,
            });
        }
        Ok(self.0)
    }
}

/// A quantity that the operation does not allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the quantity {quantity} is outside {least} to {MAX_INTEGER}")]
#[non_exhaustive]
pub struct InvalidQuantity {
    /// The quantity.
    pub quantity: u64,
    /// The smallest allowed quantity.
    pub least: u64,
}

/// The number of a product, a variant or a warehouse: 0 to 2^63 − 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Id(u64);

impl Id {
    /// The largest id: 2^63 − 1, the last integer that the databases store.
    pub const MAX: Self = Self(i64::MAX.cast_unsigned());

    /// Creates an id from `number`.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidId`] if the number is above 2^63 − 1.
    pub fn new(number: u64) -> Result<Self, InvalidId> {
        if number > Self::MAX.0 {
            return Err(InvalidId { number });
        }
        Ok(Self(number))
    }

    /// The number.
    #[must_use]
    pub fn get(self) -> u64 {
        self.0
    }
}

/// Lets methods take an id or a plain number.
impl Borrow<u64> for Id {
    fn borrow(&self) -> &u64 {
        &self.0
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The error for an id that is too large.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the id {number} exceeds the maximum of {}", Id::MAX)]
#[non_exhaustive]
pub struct InvalidId {
    /// The id.
    pub number: u64,
}

/// The key of a record: a variant in a warehouse. Warehouse 0 is the default one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct StockKey {
    /// The variant of a product.
    pub variant_id: Id,
    /// The warehouse.
    pub warehouse_id: Id,
}

impl StockKey {
    /// Creates the key of a variant in a warehouse.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidId`] if either number is above 2^63 − 1.
    pub fn new(variant_id: u64, warehouse_id: u64) -> Result<Self, InvalidId> {
        Ok(Self {
            variant_id: Id::new(variant_id)?,
            warehouse_id: Id::new(warehouse_id)?,
        })
    }

    /// The lock resource of this record. It is the same in every program that shares the stock.
    #[must_use]
    pub fn lock_key(self) -> String {
        format!(
            "lock:product_stock:{}:{}",
            self.variant_id, self.warehouse_id
        )
    }
}

impl FromStr for StockKey {
    type Err = InvalidStockKey;

    /// `VARIANT/WAREHOUSE`, as in paths.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers = text.split_once('/').and_then(|(variant, warehouse)| {
            Some((variant.parse().ok()?, warehouse.parse().ok()?))
        });
        numbers
            .and_then(|(variant, warehouse)| Self::new(variant, warehouse).ok())
            .ok_or(InvalidStockKey)
    }
}

/// The error for a text that is not a valid record key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected a record as VARIANT/WAREHOUSE, such as 42/0, with each id from 0 to {}",
    Id::MAX
)]
#[non_exhaustive]
pub struct InvalidStockKey;

impl fmt::Display for StockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "variant {} in warehouse {}",
            self.variant_id, self.warehouse_id
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operation_names_round_trip_and_unknown_names_are_rejected() {
        for operation in Operation::ALL {
            assert_eq!(operation.to_string().parse(), Ok(operation));
        }
        assert!(
            "Lock"
                .parse::<Operation>()
                .unwrap_err()
                .to_string()
                .starts_with("unknown operation `Lock`; use lock")
        );
    }

    #[test]
    fn a_quantity_above_the_largest_safe_json_integer_is_rejected() {
        assert_eq!(
            Quantity::new(MAX_INTEGER).map(Quantity::get),
            Ok(MAX_INTEGER)
        );
        let error = Quantity::new(MAX_INTEGER + 1).unwrap_err();
        assert!(error.to_string().contains("9007199254740992"), "{error}");
    }

    #[test]
    fn only_the_reset_operation_accepts_a_quantity_of_zero() {
        let nothing = Quantity::new(0).unwrap();
        for operation in Operation::ALL {
            let allowed = nothing.for_operation(operation).is_ok();
            assert_eq!(allowed, operation == Operation::Reset, "{operation}");
        }
    }

    #[test]
    fn a_stock_key_is_parsed_only_from_variant_slash_warehouse() {
        assert_eq!(
            "42/7".parse(),
            StockKey::new(42, 7).map_err(|_| InvalidStockKey)
        );
        for wrong in [
            "42",
            "42/",
            "/0",
            "-1/0",
            "42/0/1",
            "42 / 0",
            "9223372036854775808/0",
        ] {
            assert_eq!(wrong.parse::<StockKey>(), Err(InvalidStockKey), "{wrong}");
        }
    }

    #[test]
    fn the_lock_key_of_a_record_has_the_format_that_other_programs_use() {
        let key = StockKey::new(42, 0).unwrap();
        assert_eq!(key.lock_key(), "lock:product_stock:42:0");
        assert!(StockKey::new(Id::MAX.get() + 1, 0).is_err());
    }
}
