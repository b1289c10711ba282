//! The codes of all errors.

use std::fmt;

use serde::Serialize;

/// Generates `Code` and its methods from a list that gives each code's variant, HTTP status, name
/// and meaning.
macro_rules! codes {
    ($($code:ident $status:literal $name:literal $meaning:literal,)*) => {
        /// Identifies the kind of error. Codes never change.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
        #[serde(rename_all = "snake_case")]
        #[cfg_attr(feature = "service", derive(utoipa::ToSchema), schema(examples("insufficient_stock")))]
        #[non_exhaustive]
        pub enum Code {
            $(#[doc = $meaning] $code,)*
        }

        impl Code {
            /// Every code, sorted by status.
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
    InvalidJson 400 "invalid_json" "the body cannot be read or parsed",
    Unauthorized 401 "unauthorized" "the token is missing or wrong",
    OriginNotAllowed 403 "origin_not_allowed" "the request comes from a website that `STOCK_ORIGINS` does not list",
    Forbidden 403 "forbidden" "the token's scope does not allow this request",
    NotFound 404 "not_found" "the record, SKU or path does not exist",
    MethodNotAllowed 405 "method_not_allowed" "the path does not support this method; the `allow` header lists the ones it does",
    RequestTimeout 408 "request_timeout" "the body did not arrive in time",
    InsufficientStock 409 "insufficient_stock" "not enough units are available",
    InsufficientLocked 409 "insufficient_locked" "not enough units are locked, or they belong to orders",
    InsufficientReserved 409 "insufficient_reserved" "not enough units are reserved, or they belong to orders",
    HoldNotFound 409 "hold_not_found" "the order has no units of this item",
    HoldExceeded 409 "hold_exceeded" "the order holds fewer units than requested",
    HoldExpired 409 "hold_expired" "the order's hold has expired",
    HoldChanged 409 "hold_changed" "the hold changed before it could expire",
    Overflow 409 "overflow" "a level would exceed 2^53 − 1",
    BelowCommitted 409 "below_committed" "`reset` would leave fewer units than are locked and reserved",
    RequestConflict 409 "request_conflict" "the request id was already used for a different request",
    VersionConflict 409 "version_conflict" "the record does not match `version` or `expected_stock`",
    AlreadyExists 409 "already_exists" "the record exists with a different `product_id` or `stock`, the SKU belongs to another variant, or the variant already has another SKU",
    LimitExceeded 409 "limit_exceeded" "the customer would exceed the product's purchase limit",
    ChangesPruned 410 "changes_pruned" "changes after this cursor were pruned, or the database was restored, so discard your copy and read all records again",
    PayloadTooLarge 413 "payload_too_large" "the body is too large",
    UnsupportedMediaType 415 "unsupported_media_type" "the body is not `application/json`",
    MisdirectedRequest 421 "misdirected_request" "the service does not recognize the host name in the request",
    InvalidQuantity 422 "invalid_quantity" "the quantity is not a whole number, or is out of range",
    InvalidOperation 422 "invalid_operation" "the operation does not exist",
    InvalidRequest 422 "invalid_request" "the request is invalid, and `detail` says why",
    Internal 500 "internal" "the service hit a bug",
    StoreTooOld 500 "store_too_old" "the database server is too old",
    StoreSchema 500 "store_schema" "the database has not been migrated, or was migrated by a different version",
    StoreDamaged 500 "store_damaged" "a row contains values that `stock` never writes",
    StoreError 500 "store_error" "the database rejected the statement",
    Overloaded 503 "overloaded" "too many requests are in progress",
    LockContended 503 "lock_contended" "another program holds the lock",
    LeaseLost 503 "lease_lost" "the lease ended before the commit, so nothing was changed",
    StaleFence 503 "stale_fence" "the record has a larger fencing token than the lease, so nothing was changed",
    StoreUnavailable 503 "store_unavailable" "the database is not responding, so nothing was changed",
    StoreConflict 503 "store_conflict" "the request conflicted with another transaction, so nothing was changed",
    StoreFull 503 "store_full" "the database is full",
    StoreReadOnly 503 "store_read_only" "the database is read-only",
    Resident 503 "resident" "the record is resident, so only instances with `STOCK_REPOSITORY=resident` can change it",
    ResidentUnavailable 503 "resident_unavailable" "the Redis server for resident records is not responding",
    Timeout 503 "timeout" "the request took too long",
    OutcomeUnknown 503 "outcome_unknown" "the change may have been applied, so retry with the same `request_id`",
    NotReady 503 "not_ready" "the instance cannot serve requests right now. Endpoints other than `/readyz` return this only during startup",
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

    #[test]
    fn generated_table_of_codes_is_current() {
        let rows = Code::ALL.iter().map(|code| {
            [
                code.status().to_string(),
                format!("`{}`", code.name()),
                code.meaning().to_owned(),
            ]
        });
        let codes = testkit::documents::table(["status", "code", "meaning"], rows);
        testkit::documents::assert_current("stock/docs/api.md", "codes", &codes);
    }
}
