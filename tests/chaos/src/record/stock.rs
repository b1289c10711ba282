//! Requests to stock instances, their answers, and the final contents of the database.

use anyhow::Context;
use testkit::{Row, SqlServer};

use crate::clock::Nanos;
use crate::requests::{Checkout, Key, Levels, Line, Part, WholeOrder};

/// Errors that are temporary. Nothing has changed after them.
pub(crate) const TEMPORARY_ERRORS: [&str; 7] = [
    "lock_contended",
    "locks_unavailable",
    "lease_lost",
    "stale_fence",
    "overloaded",
    "store_unavailable",
    "store_conflict",
];

/// The request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Asked {
    /// Changes under an id.
    Change { id: String, parts: Vec<Part> },
    /// A request for a whole order.
    Order(WholeOrder),
    /// A request of the checkout.
    Checkout(Checkout),
    /// A read of a record.
    Read,
}

impl Asked {
    /// The request id. A read has none.
    pub(crate) fn id(&self) -> Option<&str> {
        match self {
            Self::Change { id, .. }
            | Self::Order(WholeOrder { id, .. })
            | Self::Checkout(Checkout { id, .. }) => Some(id),
            Self::Read => None,
        }
    }

    /// Whether the Redis of resident records may answer the request before the database has it.
    pub(crate) fn may_be_promised(&self) -> bool {
        match self {
            Self::Change { parts, .. } => parts.iter().all(|part| part.operation == "lock"),
            Self::Order(order) => {
                let is_plain = |line: &Line| line.warehouses.len() == 1 && line.keep == 0;
                order.verb == "lock" && order.lines.iter().all(is_plain)
            }
            Self::Checkout(_) | Self::Read => false,
        }
    }
}

/// A request, with all its attempts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Op {
    pub(crate) buyer: u64,
    pub(crate) asked: Asked,
    /// The time before the first attempt.
    pub(crate) at: Nanos,
    pub(crate) attempts: u32,
    /// `None` if no answer ever arrived.
    pub(crate) told: Option<Told>,
}

impl Op {
    /// The outcome, which is unknown if no answer ever arrived.
    pub(crate) fn verdict(&self) -> &Verdict {
        self.told
            .as_ref()
            .map_or(&Verdict::Unknown, |told| &told.verdict)
    }
}

/// The last answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Told {
    /// The time of the answer.
    pub(crate) at: Nanos,
    pub(crate) verdict: Verdict,
}

/// The kind of answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The request was carried out, with these records after it.
    Done { records: Vec<Levels> },
    /// The request was refused, and will not be carried out.
    Refused { code: String },
    /// The request may have been carried out.
    Unknown,
}

/// A record in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stored {
    pub(crate) key: Key,
    pub(crate) version: u64,
    /// The units at the beginning.
    pub(crate) opening: i64,
    /// Available, locked, reserved.
    pub(crate) levels: [i64; 3],
}

/// A log entry in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Logged {
    pub(crate) key: Key,
    pub(crate) request_id: String,
    pub(crate) position: usize,
    pub(crate) action: String,
    pub(crate) quantity: i64,
    /// Available, locked, reserved.
    pub(crate) before: [i64; 3],
    pub(crate) after: [i64; 3],
    pub(crate) fence: Option<u64>,
    pub(crate) version: u64,
    /// The order, if there is one.
    pub(crate) order: Option<String>,
    /// The requested time until the order's hold expires, in seconds.
    pub(crate) expires_in: Option<i64>,
    /// The time of the entry, in microseconds by the database's clock.
    pub(crate) at: i64,
}

/// A hold in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Held {
    pub(crate) order: String,
    pub(crate) key: Key,
    pub(crate) locked: i64,
    pub(crate) reserved: i64,
}

const HOLDS: &str =
    "SELECT order_id, variant_id, locked, reserved, warehouse_id FROM stock_holds ORDER BY id";

const RECORDS: &str = "SELECT variant_id, version, available_stock, locked_stock, reserved_stock, warehouse_id \
                       FROM product_stocks ORDER BY variant_id, warehouse_id";

const LOG: &str = "SELECT variant_id, request_id, position, action, quantity, before_available, before_locked, \
                   before_reserved, after_available, after_locked, after_reserved, fence, version, order_id, expires_in, \
                   TIMESTAMPDIFF(MICROSECOND, '1970-01-01', created_at), warehouse_id \
                   FROM product_stock_logs ORDER BY variant_id, warehouse_id, version, position, id";

/// Reads the records. Each began with `opening` units.
pub(crate) async fn stored(
    server: &SqlServer,
    database: &str,
    opening: u64,
) -> anyhow::Result<Vec<Stored>> {
    let rows = server.query(database, RECORDS).await?;
    let opening = i64::try_from(opening)?;
    rows.iter()
        .map(|row| {
            Ok(Stored {
                key: key(row, 0, 5)?,
                version: number(row, 1)?,
                opening,
                levels: levels(row, 2)?,
            })
        })
        .collect()
}

/// Reads the log.
pub(crate) async fn logged(server: &SqlServer, database: &str) -> anyhow::Result<Vec<Logged>> {
    let rows = server.query(database, LOG).await?;
    rows.iter().map(entry).collect()
}

/// Reads the holds.
pub(crate) async fn held(server: &SqlServer, database: &str) -> anyhow::Result<Vec<Held>> {
    let rows = server.query(database, HOLDS).await?;
    let hold = |row: &Row| {
        let order = text(row, 0)?.to_owned();
        Ok(Held {
            order,
            key: key(row, 1, 4)?,
            locked: number(row, 2)?,
            reserved: number(row, 3)?,
        })
    };
    rows.iter().map(hold).collect()
}

fn entry(row: &Row) -> anyhow::Result<Logged> {
    Ok(Logged {
        key: key(row, 0, 16)?,
        request_id: text(row, 1)?.to_owned(),
        position: number(row, 2)?,
        action: text(row, 3)?.to_owned(),
        quantity: number(row, 4)?,
        before: levels(row, 5)?,
        after: levels(row, 8)?,
        fence: row
            .get(11)
            .and_then(Option::as_ref)
            .map(|fence| fence.parse())
            .transpose()?,
        version: number(row, 12)?,
        order: row.get(13).cloned().flatten(),
        expires_in: row
            .get(14)
            .and_then(Option::as_ref)
            .map(|seconds| seconds.parse())
            .transpose()?,
        at: number(row, 15)?,
    })
}

fn key(row: &Row, variant: usize, warehouse: usize) -> anyhow::Result<Key> {
    Ok(Key {
        variant: number(row, variant)?,
        warehouse: number(row, warehouse)?,
    })
}

fn levels(row: &Row, first: usize) -> anyhow::Result<[i64; 3]> {
    Ok([
        number(row, first)?,
        number(row, first + 1)?,
        number(row, first + 2)?,
    ])
}

fn text(row: &Row, at: usize) -> anyhow::Result<&str> {
    row.get(at)
        .and_then(Option::as_deref)
        .context("a column without a value")
}

fn number<N: std::str::FromStr<Err = std::num::ParseIntError>>(
    row: &Row,
    at: usize,
) -> anyhow::Result<N> {
    Ok(text(row, at)?.parse()?)
}
