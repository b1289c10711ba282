//! The response to a request.

// The rest of this module is internal, and applies requests in memory. Begin with `work`.
pub(crate) mod changed;
mod draft;
mod invariants;
mod limits;
mod lines;
mod losses;
pub(crate) mod rejection;
mod replace;
mod replay;
pub(crate) mod short_lines;
mod state;
mod whole_order;
pub(crate) mod work;

pub(crate) use self::rejection::{Rejection, RejectionWithLine};
pub(crate) use self::work::{Changeset, UnitOfWork};
use crate::domain::hold::ExpiredLine;
use crate::domain::record::StockRecord;
use crate::domain::request::RequestId;

/// The response to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(not(feature = "internals"), non_exhaustive)]
pub struct Answer {
    /// Its id.
    pub request_id: RequestId,
    /// The record after each change, in the order of the changes. If a cart is
    /// [replayed](Self::replayed), its unchanged lines can have their current records instead.
    pub records: Vec<StockRecord>,
    /// Whether the request had been applied before.
    pub replayed: bool,
    /// After a lock of a whole order: the units that the order has lost by expiry, and has not
    /// locked again.
    pub expired: Vec<ExpiredLine>,
}
