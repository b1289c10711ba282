//! The ids of requests, orders and customers, and the time until a hold expires.

use std::fmt;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use sha2::{Digest as _, Sha256};

use super::invalid::{InvalidRequest, MAX_EXPIRES_IN, MAX_ID};

/// The id prefix of the requests that unlock expired holds. Clients cannot use such an id, so they
/// cannot block these requests.
const EXPIRY_REQUEST_ID_PREFIX: &str = "expire:";

/// The id of a request, unique over all records and instances: 1 to 64 visible ASCII characters (no
/// spaces).
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RequestId(Arc<str>);

impl RequestId {
    /// Checks an id that a client has chosen.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidRequest::Id`] if the id is not 1 to 64 visible ASCII characters, or starts
    /// with `expire:`.
    pub fn new(text: &str) -> Result<Self, InvalidRequest> {
        let id = validate_id("request id", text)?;
        if text.starts_with(EXPIRY_REQUEST_ID_PREFIX) {
            return Err(InvalidRequest::Id {
                which: "request id",
                reason: "starts with the reserved prefix `expire:`",
            });
        }
        Ok(Self(id))
    }

    /// Makes a new id. Consecutive ids are similar, which is good for database indexes.
    #[must_use]
    pub fn generate() -> Self {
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
    pub(crate) fn new_unchecked(text: String) -> Self {
        Self(text.into())
    }

    /// The id of the request that unlocks this expired hold. Every instance derives the same id,
    /// and that id changes if the hold changes.
    pub(crate) fn for_expiry(hold: u64, expires_at: SystemTime, size: impl fmt::Display) -> Self {
        let expires_at = expires_at.duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(
            format!(
                "{EXPIRY_REQUEST_ID_PREFIX}{hold}:{}:{size}",
                expires_at.as_micros()
            )
            .into(),
        )
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl AsRef<str> for RequestId {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl From<&RequestId> for String {
    fn from(id: &RequestId) -> Self {
        id.as_str().to_owned()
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
    /// Returns [`InvalidRequest::Id`] unless the id has 1 to 64 visible ASCII characters.
    pub fn new(text: &str) -> Result<Self, InvalidRequest> {
        Ok(Self(validate_id("order id", text)?))
    }

    /// The name under which the revisions of this order's cart are stored. The name contains a
    /// space, so it cannot collide with a real order id.
    pub(crate) fn cart_revisions_id(&self) -> Self {
        let name = format!("cart {self}");
        if name.len() <= MAX_ID {
            return Self::new_unchecked(name);
        }
        let digest = Sha256::digest(self.as_str());
        Self::new_unchecked(format!("long cart {}", hex::encode(&digest[..16])))
    }

    /// An id from the database.
    pub(crate) fn new_unchecked(text: String) -> Self {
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

/// The id of a customer: 1 to 64 visible ASCII characters (no spaces).
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Customer(Arc<str>);

impl Customer {
    /// Checks a customer's id.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidRequest::Id`] unless the text has 1 to 64 visible ASCII characters.
    pub fn new(text: &str) -> Result<Self, InvalidRequest> {
        Ok(Self(validate_id("customer", text)?))
    }

    /// An id from the database.
    pub(crate) fn new_unchecked(text: String) -> Self {
        Self(text.into())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// Allows only visible ASCII characters, so that every database compares ids the same way, whatever
/// its collation.
fn validate_id(which: &'static str, text: &str) -> Result<Arc<str>, InvalidRequest> {
    let reason = match text.len() {
        0 => "is empty",
        1..=MAX_ID if text.bytes().all(|byte| byte.is_ascii_graphic()) => return Ok(text.into()),
        1..=MAX_ID => "contains an invalid character",
        _ => "has more than 64 characters",
    };
    Err(InvalidRequest::Id { which, reason })
}

/// The number of seconds until a hold expires: 1 to [`MAX_EXPIRES_IN`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ExpiresIn(u64);

impl ExpiresIn {
    /// Creates a period that starts at the moment of the change, by the database's clock.
    ///
    /// # Errors
    ///
    /// Returns [`InvalidRequest::ExpiresIn`] if the period is zero, or longer than ten years.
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
