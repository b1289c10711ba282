//! A request: one change or several, all or nothing, with an id that makes retries safe.

mod change;
mod ids;
mod invalid;
mod whole_order;

use crate::domain::note::{Note, Reason};
use crate::domain::operation::StockKey;

pub use self::change::Change;
pub(crate) use self::change::Intent;
pub use self::ids::{Customer, ExpiresIn, OrderId, RequestId};
pub use self::invalid::{
    InvalidRequest, MAX_CHANGES, MAX_EXPIRES_IN, MAX_ID, MAX_ORDER_RECORDS, MAX_WAREHOUSES,
};
pub(crate) use self::whole_order::WholeOrder;
pub use self::whole_order::{Movement, OrderKind, Portion};

/// One or more changes that are applied together, or not at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The request is applied only once under this id. A retry gets the first response again.
    /// Other changes under the same id are a conflict. This holds for as long as the log is
    /// kept.
    pub request_id: RequestId,
    /// 1 to [`MAX_CHANGES`] changes, in this order. Several may concern the same record.
    pub changes: Vec<Change>,
    pub(crate) resident_access: ResidentAccess,
    /// Set if the request concerns a whole order.
    pub(crate) order: Option<Box<WholeOrder>>,
}

/// Which resident records a request may change in the database. Only the resident repository may
/// change them, because it also updates Redis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ResidentAccess {
    Denied,
    AnyEpoch,
    /// Only records whose current epoch is one of these.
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
        Self::with_id(RequestId::generate(), changes)
    }

    /// Makes a request whose id is known.
    pub(crate) fn with_id(request_id: RequestId, changes: Vec<Change>) -> Self {
        Self {
            request_id,
            changes,
            resident_access: ResidentAccess::Denied,
            order: None,
        }
    }

    /// Makes a request for a whole order. `locks` are the lines of a lock or a replacement, and are
    /// empty for the other kinds. The request does not name the records of the order's holds yet.
    pub(crate) fn for_order(
        request_id: RequestId,
        order_id: OrderId,
        kind: OrderKind,
        locks: Vec<Change>,
        mut note: Note,
    ) -> Self {
        if matches!(kind, OrderKind::Return { .. }) {
            note.reason.get_or_insert_with(Reason::default_for_return);
        }
        let mut order = WholeOrder {
            order_id,
            kind,
            note,
            keys: Vec::new(),
        };
        let changes = locks.into_iter().map(|lock| order.add_order_details(lock));
        let mut request = Self::with_id(request_id, changes.collect());
        if order.kind.has_own_changes() {
            order.note = Note::default();
        }
        request.order = Some(Box::new(order));
        request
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
    /// Returns an [`InvalidRequest`] that says what is wrong.
    pub fn check(&self) -> Result<(), InvalidRequest> {
        if !self.derives_changes_from_holds() && !(1..=MAX_CHANGES).contains(&self.changes.len()) {
            return Err(InvalidRequest::Changes {
                count: self.changes.len(),
            });
        }
        self.changes.iter().try_for_each(Change::check)
    }

    /// The records of the request, sorted and without duplicates. All transactions lock rows in
    /// this order.
    #[must_use]
    pub fn keys(&self) -> Vec<StockKey> {
        let mut keys = Vec::with_capacity(self.changes.len());
        keys.extend(self.changes.iter().flat_map(Change::candidate_keys));
        if let Some(order) = &self.order {
            keys.extend(&order.keys);
        }
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// Adds more records whose rows must be locked. Applies only to a request for a whole order.
    pub(crate) fn add_rows_to_lock(&mut self, keys: &[StockKey]) {
        if let Some(order) = &mut self.order {
            order.keys.extend(keys);
        }
    }

    /// Returns the record of each line, using the first warehouse that the line names.
    pub(crate) fn first_key_of_each_line(&self) -> Vec<StockKey> {
        let changed = self.changes.iter().map(|change| change.key);
        let moved = self.lines().iter().map(Portion::first_key);
        changed.chain(moved).collect()
    }

    /// The whole order that the request concerns. `None` for a basket.
    pub(crate) fn order_id(&self) -> Option<&OrderId> {
        Some(&self.order.as_ref()?.order_id)
    }

    /// What the request does with its whole order. `None` for a basket.
    pub(crate) fn order_kind(&self) -> Option<&OrderKind> {
        Some(&self.order.as_ref()?.kind)
    }

    /// Whether the request has no changes of its own, because they follow from the holds of its
    /// order.
    pub(crate) fn derives_changes_from_holds(&self) -> bool {
        self.order_kind()
            .is_some_and(|kind| !kind.has_own_changes())
    }

    /// Whether the request may give holds a new expiry time.
    pub(crate) fn sets_expiry(&self) -> bool {
        let mut changes = self.changes.iter();
        changes.any(|change| change.expires_in.is_some())
            || self.order_kind().and_then(OrderKind::expires_in).is_some()
    }

    /// The lines of a move or a return.
    pub(crate) fn lines(&self) -> &[Portion] {
        self.order_kind().map_or(&[], OrderKind::lines)
    }

    /// The customer that the request names.
    pub(crate) fn customer(&self) -> Option<&Customer> {
        self.order_kind()?.customer()
    }

    /// Returns a digest of the details of the request that its log entries do not show, or `None`
    /// if the entries show everything.
    pub(crate) fn fingerprint(&self) -> Option<String> {
        self.order.as_ref()?.fingerprint(&self.changes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::operation::{Operation, Quantity};

    #[test]
    fn invalid_request_ids_and_order_ids_are_rejected_with_a_short_error() {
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
    fn new_random_request_ids_are_valid_and_distinct() {
        let (first, second) = (RequestId::generate(), RequestId::generate());
        assert_ne!(first, second);
        assert_eq!(RequestId::new(first.as_str()).unwrap(), first);
    }

    #[test]
    fn invalid_requests_are_rejected_without_reading_records() {
        let key = StockKey::new(1, 0).unwrap();
        let change = |operation, units| Change::new(key, operation, Quantity::new(units).unwrap());
        let none = Quantity::new(0).unwrap();
        let soon = ExpiresIn::seconds(1).unwrap();
        let order = OrderId::new("o").unwrap();
        for (changes, code) in [
            (vec![], "invalid_request"),
            (
                vec![change(Operation::Add, 1); MAX_CHANGES + 1],
                "invalid_request",
            ),
            (vec![change(Operation::Lock, 0)], "invalid_quantity"),
            (vec![Change::remove(key, none)], "invalid_quantity"),
            (
                vec![change(Operation::Add, 1).keep(none)],
                "invalid_request",
            ),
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
