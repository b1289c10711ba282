//! The codes of error responses: those of the library, and those that only the service has.

use serde::{Serialize, Serializer};
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::domain::code::Code as LibraryCode;

/// The `code` of an error response.
///
/// The library's enum is public and exhaustive, so it cannot gain variants. Add a new code as a
/// constant here instead, and list it in [`all`](Self::all).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) struct Code {
    pub(in crate::service) name: &'static str,
    pub(in crate::service) status: u16,
    pub(in crate::service) meaning: &'static str,
}

/// Defines a constant for each library code that the service itself returns.
macro_rules! library_codes {
    ($($name:ident = $code:ident,)*) => {
        $(pub(in crate::service) const $name: Self = Self::from_library(LibraryCode::$code);)*
    };
}

impl Code {
    pub(in crate::service) const FORBIDDEN: Self = Self {
        name: "forbidden",
        status: 403,
        meaning: "the token's scope does not allow this request",
    };

    pub(in crate::service) const LIMIT_EXCEEDED: Self = Self {
        name: "limit_exceeded",
        status: 409,
        meaning: "the customer would exceed the product's purchase limit",
    };

    library_codes! {
        INVALID_JSON = InvalidJson,
        UNAUTHORIZED = Unauthorized,
        ORIGIN_NOT_ALLOWED = OriginNotAllowed,
        NOT_FOUND = NotFound,
        METHOD_NOT_ALLOWED = MethodNotAllowed,
        REQUEST_TIMEOUT = RequestTimeout,
        CHANGES_PRUNED = ChangesPruned,
        PAYLOAD_TOO_LARGE = PayloadTooLarge,
        UNSUPPORTED_MEDIA_TYPE = UnsupportedMediaType,
        MISDIRECTED_REQUEST = MisdirectedRequest,
        INVALID_QUANTITY = InvalidQuantity,
        INVALID_OPERATION = InvalidOperation,
        INVALID_REQUEST = InvalidRequest,
        INTERNAL = Internal,
        OVERLOADED = Overloaded,
        TIMEOUT = Timeout,
        OUTCOME_UNKNOWN = OutcomeUnknown,
        NOT_READY = NotReady,
    }

    /// Returns every code, sorted by status.
    pub(in crate::service) fn all() -> Vec<Self> {
        let mut all: Vec<_> = LibraryCode::ALL
            .iter()
            .copied()
            .map(Self::from_library)
            .collect();
        all.extend([Self::FORBIDDEN, Self::LIMIT_EXCEEDED]);
        all.sort_by_key(|code| code.status);
        all
    }

    const fn from_library(code: LibraryCode) -> Self {
        Self {
            name: code.name(),
            status: code.status(),
            meaning: code.meaning(),
        }
    }
}

impl From<LibraryCode> for Code {
    fn from(code: LibraryCode) -> Self {
        Self::from_library(code)
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl PartialSchema for Code {
    fn schema() -> RefOr<Schema> {
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("Identifies the kind of error. Codes never change."))
            .enum_values(Some(Self::all().into_iter().map(|code| code.name)))
            .examples([LibraryCode::InsufficientStock.name()])
            .into()
    }
}

impl ToSchema for Code {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_table_of_codes_is_current() {
        let rows = Code::all().into_iter().map(|code| {
            [
                code.status.to_string(),
                format!("`{}`", code.name),
                code.meaning.to_owned(),
            ]
        });
        let codes = testkit::documents::table(["status", "code", "meaning"], rows);
        testkit::documents::assert_current("stock/docs/api.md", "codes", &codes);
    }
}
