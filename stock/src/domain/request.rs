//! A request: one change or several, all or nothing, with an id that makes retries safe.

use std::fmt;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use crate::domain::code::Code;
use crate::domain::operation::{InvalidOperation, InvalidQuantity, Operation, Quantity, StockKey};

/// Most changes in one request.
pub const MAX_CHANGES: usize = 1_000;

/// The longest request id and order id, in characters.
pub const MAX_ID: usize = 64;

/// The longest time until a hold expires: ten years, in seconds.
pub const MAX_EXPIRES_IN: u64 = 10 * 365 * 24 * 60 * 60;

/// The prefix of requests that unlock expired holds. Clients cannot use such an id, so they cannot block these
/// requests.
const EXPIRY: &str = "expire:";

/// The id of a request, unique over all records and instances: 1 to 64 visible ASCII characters (no spaces).
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RequestId(Arc<str>);

impl RequestId {
    /// Checks an id that a client has chosen.
    ///
    /// # Errors
    ///
    /// [`InvalidRequest::Id`], also for ids that begin with `expire:`.
    pub fn new(text: &str) -> Result<Self, InvalidRequest> {
        let id = checked("request id", text)?;
        if text.starts_with(EXPIRY) {
            return Err(InvalidRequest::Id {
                which: "request id",
                reason: "begins with `expire:`",
            });
        }
        Ok(Self(id))
    }

    /// Makes a new id. Consecutive ids are similar, which is good for database indexes.
    #[must_use]
    pub fn make() -> Self {
        let since = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let id = format!(
            "{:014x}{:018x}",
            since.as_micros(),
            rand::random_range(0..1_u128 << 72)
        );
        Self(id.into())
    }

    /// An id from the database.
    pub(crate) fn stored(text: String) -> Self {
        Self(text.into())
    }

    /// The id of the request that unlocks this expired hold. All instances make the same id, and a different one after
    /// the hold has changed.
    pub(crate) fn of_expiry(hold: u64, expires_at: SystemTime, units: u64) -> Self {
        let expires_at = expires_at.duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(format!("{EXPIRY}{hold}:{}:{units}", expires_at.as_micros()).into())
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The id of an order: 1 to 64 visible ASCII characters (no spaces).
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct OrderId(Arc<str>);

impl OrderId {
    /// Checks the id of an order.
    ///
    /// # Errors
    ///
    /// [`InvalidRequest::Id`].
    pub fn new(text: &str) -> Result<Self, InvalidRequest> {
        Ok(Self(checked("order id", text)?))
    }

    /// An id from the database.
    pub(crate) fn stored(text: String) -> Self {
        Self(text.into())
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for OrderId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Allows only graphic ASCII. Then all databases compare ids alike, with any collation.
fn checked(which: &'static str, text: &str) -> Result<Arc<str>, InvalidRequest> {
    let reason = match text.len() {
        0 => "is empty",
        1..=MAX_ID if text.bytes().all(|byte| byte.is_ascii_graphic()) => return Ok(text.into()),
        1..=MAX_ID => "has an invalid character",
        _ => "has more than 64 characters",
    };
    Err(InvalidRequest::Id { which, reason })
}

/// The number of seconds until a hold expires: 1 to [`MAX_EXPIRES_IN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ExpiresIn(u64);

impl ExpiresIn {
    /// Counts from the moment of the change, by the database's clock.
    ///
    /// # Errors
    ///
    /// [`InvalidRequest::ExpiresIn`] for zero, and above ten years.
    pub fn seconds(seconds: u64) -> Result<Self, InvalidRequest> {
        if (1..=MAX_EXPIRES_IN).contains(&seconds) {
            return Ok(Self(seconds));
        }
        Err(InvalidRequest::ExpiresIn { seconds })
    }

    /// The number of seconds.
    #[must_use]
    pub fn get(self) -> u64 {
        self.0
    }
}

/// One operation on one record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The record.
    pub key: StockKey,
    /// The operation.
    pub operation: Operation,
    /// The number of units.
    pub quantity: Quantity,
    /// The order. A lock for an order opens a hold, or adds to one. Other operations then move only units of this hold.
    pub order_id: Option<OrderId>,
    /// When the hold expires, if it is not paid by then. Only with a lock for an order. Replaces the earlier time of an
    /// open hold.
    pub expires_in: Option<ExpiresIn>,
    /// The change is refused if the record has another version.
    pub version: Option<u64>,
    /// The change is refused if the record has another stock. Only with a reset.
    pub expected_stock: Option<u64>,
    /// Unlocks a hold only if it still expires at this moment.
    pub(crate) ended_at: Option<SystemTime>,
}

impl Change {
    /// Makes a change without an order.
    #[must_use]
    pub fn new(key: StockKey, operation: Operation, quantity: Quantity) -> Self {
        Self {
            key,
            operation,
            quantity,
            order_id: None,
            expires_in: None,
            version: None,
            expected_stock: None,
            ended_at: None,
        }
    }

    /// Sets the order.
    #[must_use]
    pub fn order(mut self, order_id: OrderId) -> Self {
        self.order_id = Some(order_id);
        self
    }

    /// Sets the time until the hold expires. Without it, the hold does not expire.
    #[must_use]
    pub fn expires_in(mut self, expires_in: ExpiresIn) -> Self {
        self.expires_in = Some(expires_in);
        self
    }

    fn check(&self) -> Result<(), InvalidRequest> {
        self.quantity.for_operation(self.operation)?;
        if self.expires_in.is_some()
            && (self.operation != Operation::Lock || self.order_id.is_none())
        {
            return Err(InvalidRequest::NothingExpires);
        }
        if self.expected_stock.is_some() && self.operation != Operation::Reset {
            return Err(InvalidRequest::NothingCounted);
        }
        Ok(())
    }
}

/// One change or several, all or nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The request is carried out only once under this id. If it is repeated, it gets the first answer again. Other
    /// changes under the same id are a conflict. This holds for as long as the log is kept.
    pub request_id: RequestId,
    /// 1 to [`MAX_CHANGES`] changes, in this order. Several may concern the same record.
    pub changes: Vec<Change>,
    pub(crate) resident_access: ResidentAccess,
}

/// Which resident records a request may change in the database. Only the resident repository may change them, because
/// it also updates Redis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ResidentAccess {
    Denied,
    AnyEpoch,
    /// Those that are in one of these epochs.
    InEpochs(Vec<u64>),
}

impl ResidentAccess {
    /// Whether the request may change a record in this epoch.
    pub(crate) fn allows(&self, epoch: u64) -> bool {
        match self {
            Self::Denied => false,
            Self::AnyEpoch => true,
            Self::InEpochs(epochs) => epochs.contains(&epoch),
        }
    }
}

impl Request {
    /// Makes a request with a single change and a new id.
    #[must_use]
    pub fn one(change: Change) -> Self {
        Self::batch(vec![change])
    }

    /// Makes a request with several changes and a new id.
    #[must_use]
    pub fn batch(changes: Vec<Change>) -> Self {
        Self {
            request_id: RequestId::make(),
            changes,
            resident_access: ResidentAccess::Denied,
        }
    }

    /// Sets the id.
    #[must_use]
    pub fn id(mut self, request_id: RequestId) -> Self {
        self.request_id = request_id;
        self
    }

    /// Checks everything that does not depend on records.
    ///
    /// # Errors
    ///
    /// [`InvalidRequest`].
    pub fn check(&self) -> Result<(), InvalidRequest> {
        if !(1..=MAX_CHANGES).contains(&self.changes.len()) {
            return Err(InvalidRequest::Changes {
                count: self.changes.len(),
            });
        }
        self.changes.iter().try_for_each(Change::check)
    }

    /// The records of the request, sorted and without duplicates. All transactions lock rows in this order.
    #[must_use]
    pub fn keys(&self) -> Vec<StockKey> {
        let mut keys: Vec<_> = self.changes.iter().map(|change| change.key).collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }
}

/// Why a request is invalid. Messages quote at most a few characters of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the messages say it")]
pub enum InvalidRequest {
    #[error("the {which} {reason}; expected 1 to {MAX_ID} visible ASCII characters")]
    Id {
        which: &'static str,
        reason: &'static str,
    },
    #[error("{count} changes in one request; expected 1 to {MAX_CHANGES}")]
    Changes { count: usize },
    #[error("a hold cannot expire in {seconds} seconds; expected 1 to {MAX_EXPIRES_IN}")]
    ExpiresIn { seconds: u64 },
    #[error("`expires_in` is only for `lock` with an `order_id`")]
    NothingExpires,
    #[error("`expected_stock` is for `reset` only; `version` is for all operations")]
    NothingCounted,
    #[error(transparent)]
    Quantity(#[from] InvalidQuantity),
    #[error(transparent)]
    Operation(#[from] InvalidOperation),
}

impl InvalidRequest {
    /// The code of this error.
    #[must_use]
    pub fn code(&self) -> Code {
        match self {
            Self::Quantity(_) => Code::InvalidQuantity,
            Self::Operation(_) => Code::InvalidOperation,
            _ => Code::InvalidRequest,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_checked_and_not_repeated() {
        let large = "x".repeat(100_000);
        for bad in ["", " ", "a b", "a\n", "ä", large.as_str(), &"x".repeat(65)] {
            for error in [
                RequestId::new(bad).unwrap_err(),
                OrderId::new(bad).unwrap_err(),
            ] {
                assert_eq!(error.code(), "invalid_request");
                assert!(error.to_string().len() < 200, "{error}");
            }
        }
        for good in ["a", "A-1_\"\\'{}", &"x".repeat(64)] {
            assert_eq!(RequestId::new(good).unwrap().as_str(), good);
            assert_eq!(OrderId::new(good).unwrap().to_string(), good);
        }
        assert!(
            RequestId::new("expire:1:2:3").is_err(),
            "it is the sweeper's"
        );
    }

    #[test]
    fn made_ids_are_ids_and_differ() {
        let (first, second) = (RequestId::make(), RequestId::make());
        assert_ne!(first, second);
        assert_eq!(RequestId::new(first.as_str()).unwrap(), first);
    }

    #[test]
    fn invalid_requests_are_refused_without_reading_records() {
        let key = StockKey::new(1, 0).unwrap();
        let change = |operation, units| Change::new(key, operation, Quantity::new(units).unwrap());
        let soon = ExpiresIn::seconds(1).unwrap();
        let order = OrderId::new("o").unwrap();
        for (changes, code) in [
            (vec![], "invalid_request"),
            (
                vec![change(Operation::Add, 1); MAX_CHANGES + 1],
                "invalid_request",
            ),
            (vec![change(Operation::Lock, 0)], "invalid_quantity"),
            (
                vec![change(Operation::Lock, 1).expires_in(soon)],
                "invalid_request",
            ),
            (
                vec![change(Operation::Unlock, 1).order(order).expires_in(soon)],
                "invalid_request",
            ),
        ] {
            assert_eq!(Request::batch(changes).check().unwrap_err().code(), code);
        }
        assert!(ExpiresIn::seconds(0).is_err() && ExpiresIn::seconds(MAX_EXPIRES_IN + 1).is_err());
        assert!(
            Request::batch(vec![change(Operation::Add, 1); MAX_CHANGES])
                .check()
                .is_ok()
        );
    }
}
