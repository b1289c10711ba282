//! The codes of error answers: those of the library, and those that only the service has.

use std::borrow::Cow;

use serde::{Serialize, Serializer};
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::domain::code::Code;

/// The `code` of an error answer. [`Code`] is public and exhaustive, so further codes go here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum ProblemCode {
    Library(Code),
    Forbidden,
}

impl ProblemCode {
    /// Every code, in the order of the statuses.
    pub(in crate::service) fn all() -> Vec<Self> {
        let mut all: Vec<_> = Code::ALL.iter().copied().map(Self::Library).collect();
        all.push(Self::Forbidden);
        all.sort_by_key(|code| code.status());
        all
    }

    pub(in crate::service) fn name(self) -> &'static str {
        match self {
            Self::Library(code) => code.name(),
            Self::Forbidden => "forbidden",
        }
    }

    pub(in crate::service) fn status(self) -> u16 {
        match self {
            Self::Library(code) => code.status(),
            Self::Forbidden => 403,
        }
    }

    pub(in crate::service) fn meaning(self) -> &'static str {
        match self {
            Self::Library(code) => code.meaning(),
            Self::Forbidden => "the scope of the token does not allow the request",
        }
    }
}

impl From<Code> for ProblemCode {
    fn from(code: Code) -> Self {
        Self::Library(code)
    }
}

impl Serialize for ProblemCode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl PartialSchema for ProblemCode {
    fn schema() -> RefOr<Schema> {
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("Names a kind of error. The names never change."))
            .enum_values(Some(Self::all().into_iter().map(Self::name)))
            .examples([Code::InsufficientStock.name()])
            .into()
    }
}

impl ToSchema for ProblemCode {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("Code")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_table_of_codes_is_current() {
        let rows = ProblemCode::all().into_iter().map(|code| {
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
