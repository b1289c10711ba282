//! The codes of all errors.

use std::fmt;

use serde::Serialize;

/// Makes the enum and its functions from one list: variant, HTTP status, name, meaning.
macro_rules! codes {
    ($($code:ident $status:literal $name:literal $meaning:literal,)*) => {
        /// Names a kind of error. The names never change.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
        #[serde(rename_all = "snake_case")]
        #[cfg_attr(feature = "service", derive(utoipa::ToSchema), schema(example = "insufficient_stock"))]
        pub enum Code {
            $(#[doc = $meaning] $code,)*
        }

        impl Code {
            /// Every code.
            pub const ALL: &[Self] = &[$(Self::$code),*];

            /// The name of the code in responses.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)*
                }
            }

            /// The HTTP status of responses with this code.
            #[must_use]
            pub const fn status(self) -> u16 {
                match self {
                    $(Self::$code => $status,)*
                }
            }

            /// A short explanation.
            #[must_use]
            pub const fn meaning(self) -> &'static str {
                match self {
                    $(Self::$code => $meaning,)*
                }
            }
        }
    };
}

codes! {
    InvalidJson 400 "invalid_json" "the body cannot be read",
    Unauthorized 401 "unauthorized" "the token is missing or wrong",
    OriginNotAllowed 403 "origin_not_allowed" "cross-origin request rejected",
    NotFound 404 "not_found" "there is no such record or SKU, or nothing at that path",
    MethodNotAllowed 405 "method_not_allowed" "the path does not support the method; see the header `allow`",
    RequestTimeout 408 "request_timeout" "the body did not arrive in time",
    InsufficientStock 409 "insufficient_stock" "not enough units are available",
    InsufficientLocked 409 "insufficient_locked" "not enough units are locked, or they belong to orders",
    InsufficientReserved 409 "insufficient_reserved" "not enough units are reserved, or they belong to orders",
    HoldNotFound 409 "hold_not_found" "the order has no units of this item",
    HoldExceeded 409 "hold_exceeded" "the order holds fewer units than requested",
    HoldExpired 409 "hold_expired" "the hold of the order has expired",
    HoldChanged 409 "hold_changed" "the hold has changed meanwhile",
    Overflow 409 "overflow" "a level would exceed 2^53 − 1",
    BelowCommitted 409 "below_committed" "`reset` to fewer units than are locked and reserved",
    RequestConflict 409 "request_conflict" "the request id was used for another request",
    VersionConflict 409 "version_conflict" "the record does not match `version` or `expected_stock`",
    AlreadyExists 409 "already_exists" "the record exists with another `product_id` or `stock`, or the SKU or the variant is bound otherwise",
    ChangesPruned 410 "changes_pruned" "changes after this cursor were pruned, or the database was restored: read all records again",
    PayloadTooLarge 413 "payload_too_large" "the body is too long",
    UnsupportedMediaType 415 "unsupported_media_type" "the body is not `application/json`",
    MisdirectedRequest 421 "misdirected_request" "unknown host name",
    InvalidQuantity 422 "invalid_quantity" "the quantity is not a whole number, or not in the allowed range",
    InvalidOperation 422 "invalid_operation" "there is no such operation",
    InvalidRequest 422 "invalid_request" "the request is not valid; `detail` says why",
    Internal 500 "internal" "a bug in the service",
    StoreTooOld 500 "store_too_old" "the database server is too old",
    StoreSchema 500 "store_schema" "the database was not migrated, or migrated by another version",
    StoreDamaged 500 "store_damaged" "a row has values that `stock` never writes",
    StoreError 500 "store_error" "the database rejected the statement",
    Overloaded 503 "overloaded" "too many requests at once",
    LockContended 503 "lock_contended" "another program holds the lock",
    LocksUnavailable 503 "locks_unavailable" "no quorum of lock nodes responds",
    LeaseLost 503 "lease_lost" "the lease ended before the commit; nothing has changed",
    StaleFence 503 "stale_fence" "the record has a larger fencing token; nothing has changed",
    StoreUnavailable 503 "store_unavailable" "the database does not respond; nothing has changed",
    StoreConflict 503 "store_conflict" "a conflict with another transaction; nothing has changed",
    StoreFull 503 "store_full" "the database is full",
    StoreReadOnly 503 "store_read_only" "the database is read-only",
    Resident 503 "resident" "the record is resident: only instances with `STOCK_REPOSITORY=resident` can change it",
    ResidentUnavailable 503 "resident_unavailable" "the Redis of resident records does not respond",
    Timeout 503 "timeout" "the request took too long",
    OutcomeUnknown 503 "outcome_unknown" "the change may have been made; retry the request with its `request_id`",
    NotReady 503 "not_ready" "the instance cannot serve requests now, says `/readyz`; other routes give it only during the start",
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl PartialEq<&str> for Code {
    fn eq(&self, name: &&str) -> bool {
        self.name() == *name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_code_serializes_to_its_name() {
        for &code in Code::ALL {
            assert_eq!(serde_json::to_value(code).unwrap(), code.name());
        }
    }
}
