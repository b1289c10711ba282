//! Stock records as Redis hashes, and the messages between instances about them. The messages keep
//! caches up to date.

use std::fmt;

use redis::Value;

use crate::domain::levels::StockLevels;
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::StockRecord;

/// The fields of a record, in the order in which they are read.
pub(crate) const RECORD_FIELDS: [&str; 7] = [
    "id",
    "product_id",
    "stock",
    "available_stock",
    "locked_stock",
    "reserved_stock",
    "version",
];

/// The fields of a record with their values.
pub(crate) fn fields(record: &StockRecord) -> [(&'static str, u64); 7] {
    let (levels, product) = (record.levels, record.product_id.get());
    let values = [
        record.id,
        product,
        levels.stock(),
        levels.available(),
        levels.locked(),
        levels.reserved(),
        record.version,
    ];
    std::array::from_fn(|n| (RECORD_FIELDS[n], values[n]))
}

/// Reads the values of [`RECORD_FIELDS`]. `None` if one is missing or the levels do not add up.
pub(crate) fn parse_record(key: StockKey, values: &[Value]) -> Option<StockRecord> {
    let numbers: Result<Vec<u64>, _> = values.iter().map(redis::from_redis_value_ref).collect();
    let [id, product, stock, available, locked, reserved, version] =
        numbers.ok()?.try_into().ok()?;
    let levels = StockLevels::from_figures(stock, available, locked, reserved)?;
    Some(StockRecord {
        id,
        product_id: Id::new(product).ok()?,
        key,
        levels,
        version,
    })
}

/// The channel for messages between instances that use this database number. Redis shares channels
/// across all database numbers, so the name includes the number unless it is 0.
pub(crate) fn cache_channel_name(db: i64) -> String {
    if db == 0 {
        "product_stock:changed".to_owned()
    } else {
        format!("product_stock:changed:{db}")
    }
}

/// A message to the other instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CacheMessage {
    /// A record has this version now.
    Changed(StockKey, u64),
    /// The cache was cleared, which started a new generation.
    Cleared,
}

impl CacheMessage {
    /// Parses the output of [`Display`](fmt::Display).
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text == "cleared" {
            return Some(Self::Cleared);
        }
        let (place, version) = text.rsplit_once(':')?;
        let (variant, warehouse) = place.split_once(':')?;
        let key = StockKey::new(variant.parse().ok()?, warehouse.parse().ok()?).ok()?;
        Some(Self::Changed(key, version.parse().ok()?))
    }
}

impl fmt::Display for CacheMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Changed(key, version) => {
                write!(f, "{}:{}:{version}", key.variant_id, key.warehouse_id)
            }
            Self::Cleared => f.write_str("cleared"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(text: &str) -> Value {
        Value::BulkString(text.as_bytes().to_vec())
    }

    #[test]
    fn records_round_trip_through_redis_hashes_and_invalid_hashes_are_rejected() {
        let stock = StockKey::new(42, 0).unwrap();
        let written = StockRecord {
            id: 1,
            product_id: Id::new(9).unwrap(),
            key: stock,
            levels: StockLevels::new(3, 2, 1).unwrap(),
            version: 12,
        };
        let mut hash = fields(&written).map(|(_, value)| field(&value.to_string()));
        assert_eq!(parse_record(stock, &hash), Some(written));

        hash[2] = field("7");
        assert_eq!(
            parse_record(stock, &hash),
            None,
            "levels that do not add up are refused"
        );
        for nothing in [
            vec![Value::Nil; 7],
            vec![],
            vec![field("1"); 6],
            vec![field("x"); 7],
        ] {
            assert_eq!(parse_record(stock, &nothing), None, "{nothing:?}");
        }
    }

    #[test]
    fn each_redis_database_number_has_its_own_invalidation_channel() {
        assert_eq!(
            (cache_channel_name(0), cache_channel_name(1)),
            (
                "product_stock:changed".into(),
                "product_stock:changed:1".into()
            )
        );
    }

    #[test]
    fn cache_invalidation_messages_round_trip_and_malformed_ones_are_rejected() {
        let stock = StockKey::new(42, 7).unwrap();
        for hint in [CacheMessage::Changed(stock, 12), CacheMessage::Cleared] {
            assert_eq!(CacheMessage::parse(&hint.to_string()), Some(hint));
        }
        for nonsense in ["", "1", "1:2", "a:b:c", "1:2:x"] {
            assert_eq!(CacheMessage::parse(nonsense), None, "{nonsense}");
        }
    }
}
