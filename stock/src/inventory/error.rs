//! The one error type of [`Inventory`](super::Inventory).

use std::collections::HashMap;
use std::fmt;
use std::time::Duration;

use super::order_totals::OrderTotals;
use super::short_line::ShortLine;
use crate::domain::code::Code;
use crate::domain::note::InvalidText;
use crate::domain::operation::{Id, InvalidId, InvalidQuantity, StockKey};
use crate::domain::plural::count_of;
use crate::domain::record::StockRecord;
use crate::domain::request::{InvalidRequest, OrderId, RequestId};
use crate::domain::sku::{InvalidSku, Sku};
use crate::domain::unit_of_work::Rejection;
use crate::engine::JobError;
use crate::error_chain::chain;
use crate::repository::RepositoryError;
use crate::store::StoreError;
use crate::store::feed::CursorFault;

/// How long to wait before a retry, unless the error knows better.
const DEFAULT_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Why a call failed. It has the same [code](Self::code) and details as the HTTP service's error.
///
/// Nothing has changed, unless the code is `outcome_unknown`, or a creation or a rename has ended
/// with `timeout`. If the error [is retryable](Self::is_retryable), repeat the call, and give a
/// change the same [request id](Self::request_id).
#[derive(Clone)]
pub struct Error {
    kind: Box<ErrorKind>,
    line: Option<usize>,
    /// The record of the line, for a cause that names no record itself.
    key: Option<StockKey>,
    sku: Option<Sku>,
    /// Text to append to the message, such as what happened to the order's units.
    explanation: Option<Box<str>>,
    order: Option<Box<OrderTotals>>,
    short: Box<[ShortLine]>,
}

/// The cause of an [`Error`].
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum ErrorKind {
    /// An invalid or rejected request, or a failure of the database, the lock nodes or Redis.
    #[error(transparent)]
    Repository(#[from] RepositoryError),
    #[error(transparent)]
    InvalidSku(#[from] InvalidSku),
    #[error(transparent)]
    InvalidId(#[from] InvalidId),
    /// Any other invalid argument.
    #[error("{0}")]
    Invalid(String),
    #[error("no variant has the SKU `{sku}`")]
    UnknownSku { sku: Sku },
    /// The SKU belongs to another variant, or the variant has another SKU. The fields describe the
    /// existing binding.
    #[error(
        "the SKU `{sku}` belongs to variant {variant_id}; a SKU can name only one variant, and a \
         variant can have only one SKU"
    )]
    AlreadyBound { sku: Sku, variant_id: Id },
    /// The record exists with another product, or was created with another stock.
    #[error(
        "{} already exists with product {} and {}; use `add` or a count to change its stock",
        record.key, record.product_id, count_of(record.levels.stock(), "unit")
    )]
    AlreadyExists { record: StockRecord },
    /// The inventory could not be [opened](super::InventoryBuilder::open).
    #[error("{message}")]
    Open { message: String, is_retryable: bool },
    #[error("the inventory is closed")]
    Closed,
    /// The health check has found a server without which the inventory cannot work.
    #[error("{problems}")]
    NotReady {
        problems: String,
        retry_after: Duration,
    },
    #[error("too many requests at once")]
    TooManyReads,
    #[error("the request took too long")]
    Timeout,
    #[error("request {0} timed out but may still be applied; retry it with the same id")]
    StillRunning(RequestId),
    #[error("{cause}: discard your copy, get a new cursor, and read all records again")]
    ChangesPruned { cause: CursorFault },
}

impl Error {
    /// The stable name of this kind of error, as the HTTP service gives it.
    ///
    /// # Examples
    ///
    /// Match on the code rather than the message, whose wording can change.
    ///
    /// ```
    /// use stock::Code;
    ///
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create("TEE-M", 2).await?;
    /// let order = inventory.order("42");
    ///
    /// let too_many = order.lock([("TEE-M", 3)]).await.unwrap_err();
    /// assert_eq!(too_many.code(), Code::InsufficientStock);
    /// assert_eq!(too_many.code().name(), "insufficient_stock");
    /// assert_eq!(too_many.sku(), Some("TEE-M"));
    /// assert_eq!(too_many.available(), Some(2));
    ///
    /// let unknown_sku = order.lock([("TEE-XL", 1)]).await.unwrap_err();
    /// assert_eq!(unknown_sku.code(), Code::NotFound);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn code(&self) -> Code {
        match self.kind() {
            ErrorKind::Repository(error) => error.code(),
            ErrorKind::InvalidSku(_) | ErrorKind::InvalidId(_) | ErrorKind::Invalid(_) => {
                Code::InvalidRequest
            }
            ErrorKind::UnknownSku { .. } => Code::NotFound,
            ErrorKind::AlreadyBound { .. } | ErrorKind::AlreadyExists { .. } => Code::AlreadyExists,
            ErrorKind::Open { .. } | ErrorKind::Closed | ErrorKind::NotReady { .. } => {
                Code::NotReady
            }
            ErrorKind::TooManyReads => Code::Overloaded,
            ErrorKind::Timeout => Code::Timeout,
            ErrorKind::StillRunning(_) => Code::OutcomeUnknown,
            ErrorKind::ChangesPruned { .. } => Code::ChangesPruned,
        }
    }

    /// Whether the same call may succeed later, because a server is down or busy. Retry a change
    /// with the same request id, so that it is applied only once. A rejection, such as
    /// `insufficient_stock`, is not retryable, and neither is a call to a closed inventory.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        match self.kind() {
            ErrorKind::Closed => false,
            ErrorKind::Open { is_retryable, .. } => *is_retryable,
            _ => self.code().status() == 503,
        }
    }

    /// How long to wait before a retry, or `None` if the error [is not
    /// retryable](Self::is_retryable).
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        match self.kind() {
            ErrorKind::Repository(RepositoryError::LockContended { retry_after, .. })
            | ErrorKind::NotReady { retry_after, .. } => Some(*retry_after),
            _ => self.is_retryable().then_some(DEFAULT_RETRY_DELAY),
        }
    }

    /// The cause, with its values.
    pub(crate) fn kind(&self) -> &ErrorKind {
        &self.kind
    }

    /// The line that caused the error, if the call had a list of them. The first line is 1.
    #[must_use]
    pub fn line(&self) -> Option<usize> {
        self.line
    }

    /// The record that caused the error, if its key is known.
    #[must_use]
    pub fn key(&self) -> Option<StockKey> {
        match self.kind() {
            ErrorKind::Repository(
                RepositoryError::Rejected(
                    Rejection::NotAllowed { key, .. }
                    | Rejection::NotFound { key }
                    | Rejection::Resident { key },
                )
                | RepositoryError::LockContended { key, .. }
                | RepositoryError::LeaseLost { key }
                | RepositoryError::StaleFence { key, .. },
            ) => Some(*key),
            ErrorKind::AlreadyExists { record } => Some(record.key),
            _ => self.key,
        }
    }

    /// The SKU that caused the error, if there is one.
    #[must_use]
    pub fn sku(&self) -> Option<&str> {
        match self.kind() {
            ErrorKind::UnknownSku { sku } | ErrorKind::AlreadyBound { sku, .. } => {
                Some(sku.as_str())
            }
            _ => self.sku.as_ref().map(Sku::as_str),
        }
    }

    /// The variant of the [record](Self::key) that caused the error, or the variant that already
    /// has the [SKU](Self::sku).
    #[must_use]
    pub fn variant_id(&self) -> Option<Id> {
        match self.kind() {
            ErrorKind::AlreadyBound { variant_id, .. } => Some(*variant_id),
            _ => Some(self.key()?.variant_id),
        }
    }

    /// The existing record, if a new one conflicts with it.
    #[must_use]
    pub fn record(&self) -> Option<StockRecord> {
        match self.kind() {
            ErrorKind::AlreadyExists { record } => Some(*record),
            _ => None,
        }
    }

    /// The id with which to retry the change, if its outcome is unknown. If the call had no id,
    /// this is the one that was generated for it.
    #[must_use]
    pub fn request_id(&self) -> Option<&RequestId> {
        match self.kind() {
            ErrorKind::Repository(error) => error.request_id(),
            ErrorKind::StillRunning(request_id) => Some(request_id),
            _ => None,
        }
    }

    /// What happened to the order's units, if a request to move them was rejected. This lets a
    /// program tell a duplicate payment from a payment for a cancelled order. Returns `None` for an
    /// order with more than 500 records.
    #[must_use]
    pub fn order(&self) -> Option<OrderTotals> {
        self.order.as_deref().copied()
    }

    /// The largest quantity with which the line would have succeeded, if too few units are
    /// available.
    #[must_use]
    pub fn available(&self) -> Option<u64> {
        match self.kind() {
            ErrorKind::Repository(RepositoryError::Rejected(Rejection::NotAllowed {
                reason,
                ..
            })) => reason.available(),
            _ => None,
        }
    }

    /// Every line that lacks units, if an order's [lock](super::Order::lock) has failed with
    /// `insufficient_stock`, and otherwise none. The first is the error's own [line](Self::line).
    /// The list ends before a line that fails for another reason, such as a missing record.
    ///
    /// # Examples
    ///
    /// Give each short line what it can have, and drop those that can have nothing. That cart has
    /// enough stock, unless another buyer is faster. If no line is left,
    /// [unlock](super::Order::unlock) the order instead.
    ///
    /// ```
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let folder = tempfile::tempdir()?;
    /// # let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    /// # let inventory = stock::Inventory::builder(&url).open().await?;
    /// inventory.create_all([("TEE-M", 2), ("MUG", 5), ("CAP", 0)]).await?;
    /// let order = inventory.order("42");
    ///
    /// let mut cart = vec![("TEE-M", 3), ("MUG", 1), ("CAP", 1)];
    /// let error = order.lock(&cart).replace().await.unwrap_err();
    /// for short in error.short() {
    ///     cart[short.line - 1].1 = short.available;
    /// }
    /// cart.retain(|(_, quantity)| *quantity > 0);
    /// assert_eq!(cart, [("TEE-M", 2), ("MUG", 1)]);
    /// order.lock(&cart).replace().await?;
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn short(&self) -> &[ShortLine] {
        &self.short
    }

    pub(super) fn with_short_lines(mut self, lines: Vec<ShortLine>) -> Self {
        self.short = lines.into();
        self
    }

    /// Adds the SKUs of the error's record and of its short lines.
    pub(super) fn with_skus(mut self, skus: &HashMap<Id, Sku>) -> Self {
        let sku_of = |key: StockKey| skus.get(&key.variant_id).cloned();
        self.sku = self.key().and_then(sku_of);
        for short in &mut self.short {
            short.sku = sku_of(short.key);
        }
        self
    }

    pub(super) fn with_totals(mut self, totals: OrderTotals) -> Self {
        self.order = Some(Box::new(totals));
        self
    }

    /// Returns the id of the order, if the error is about units that the order does not hold.
    pub(super) fn order_lacking_units(&self) -> Option<&OrderId> {
        let ErrorKind::Repository(RepositoryError::Rejected(rejection)) = self.kind() else {
            return None;
        };
        match rejection {
            Rejection::NotAllowed { reason, .. } => reason.order_id(),
            Rejection::NothingHeld { order_id, .. } => Some(order_id),
            _ => None,
        }
    }

    pub(super) fn with_explanation(mut self, explanation: Option<String>) -> Self {
        self.explanation = explanation.map(Into::into);
        self
    }

    /// An invalid argument.
    pub(crate) fn invalid(reason: impl Into<String>) -> Self {
        ErrorKind::Invalid(reason.into()).into()
    }

    /// Attributes the error to the line at this zero-based index in the caller's list.
    pub(crate) fn at_line_index(mut self, index: usize) -> Self {
        self.line = Some(index + 1);
        self
    }

    /// Attributes the error to the line at this zero-based index, whose record has this key.
    pub(super) fn at_line_with_key(mut self, index: usize, key: StockKey) -> Self {
        self.key = Some(key);
        self.at_line_index(index)
    }

    /// Adds the SKU of the error's line or record. An outage has neither, and gets no SKU.
    pub(super) fn with_named_sku(mut self, sku: Option<&str>) -> Self {
        if self.line.is_some() || self.key().is_some() {
            self.sku = sku.and_then(|sku| Sku::new(sku).ok());
        }
        self
    }

    /// Converts the error of a job, and attributes it to the line that caused it, if any. `keys`
    /// holds the record key of each line.
    pub(super) fn from_job_error(job_error: JobError, keys: &[StockKey]) -> Self {
        let line = match &job_error {
            JobError::Rejected { line, .. } => line.filter(|line| *line < keys.len()),
            _ => None,
        };
        let error = Self::from(job_error.into_repository_error());
        // If the failure names no line, blame the first line with the failed record. All lines of
        // that record are affected alike.
        let first_of_record = || keys.iter().position(|key| Some(*key) == error.key());
        match line.or_else(first_of_record) {
            Some(index) => error.at_line_with_key(index, keys[index]),
            None => error,
        }
    }

    /// Removes the line number, which means nothing in a call for a single record.
    pub(crate) fn without_line(mut self) -> Self {
        self.line = None;
        self
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        let mut cause = self.kind.to_string();
        // The layers below the inventory know only ids, which mean nothing to a shop with SKUs.
        if let (Some(key), Some(sku)) = (self.key(), &self.sku) {
            let by_sku = format!("`{sku}` in warehouse {}", key.warehouse_id);
            cause = cause.replacen(&key.to_string(), &by_sku, 1);
        }
        match &self.explanation {
            Some(explanation) => write!(f, "{cause}; {explanation}"),
            None => f.write_str(&cause),
        }
    }
}

/// Shows the code and the message with its causes, because `unwrap` and `main` print this.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Error")
            .field("code", &self.code())
            .field("message", &chain(self))
            .finish()
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.kind.source()
    }
}

impl From<ErrorKind> for Error {
    fn from(kind: ErrorKind) -> Self {
        Self {
            kind: Box::new(kind),
            line: None,
            key: None,
            sku: None,
            explanation: None,
            order: None,
            short: Box::default(),
        }
    }
}

/// Implements `From` for each source type by first converting it to the type after the arrow.
macro_rules! convert {
    ($($source:ty => $through:ty,)*) => {$(
        impl From<$source> for Error {
            fn from(error: $source) -> Self {
                <$through>::from(error).into()
            }
        }
    )*};
}

convert! {
    RepositoryError => ErrorKind,
    InvalidSku => ErrorKind,
    InvalidId => ErrorKind,
    StoreError => RepositoryError,
    Rejection => RepositoryError,
    InvalidRequest => RepositoryError,
    InvalidQuantity => InvalidRequest,
    InvalidText => InvalidRequest,
}
