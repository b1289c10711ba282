//! The operations of the API: the seven of the log, and `remove`.

use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::domain::operation::{Operation, Quantity, StockKey};
use crate::domain::request::Change;
use crate::service::problem::{Code, Problem};

const REMOVE: &str = "remove";

/// An operation, as requests name it.
#[derive(Debug, Clone, Copy)]
pub(super) enum OperationName {
    Logged(Operation),
    Remove,
}

impl OperationName {
    pub(super) fn parse(name: &str) -> Result<Self, Problem> {
        if name == REMOVE {
            return Ok(Self::Remove);
        }
        name.parse().map(Self::Logged).map_err(|_| {
            let name: String = name.escape_debug().take(20).collect();
            let known = "lock, unlock, reserve, release, deduct, add, remove or reset";
            Problem::new(
                Code::InvalidOperation,
                format!("unknown operation `{name}`; use {known}"),
            )
        })
    }

    pub(super) fn change(self, key: StockKey, quantity: Quantity) -> Change {
        match self {
            Self::Logged(operation) => Change::new(key, operation, quantity),
            Self::Remove => Change::remove(key, quantity),
        }
    }
}

impl PartialSchema for OperationName {
    fn schema() -> RefOr<Schema> {
        let names = Operation::ALL
            .map(Operation::name)
            .into_iter()
            .chain([REMOVE]);
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("One of the eight operations on a stock record."))
            .enum_values(Some(names))
            .examples(["lock"])
            .into()
    }
}

impl ToSchema for OperationName {
    fn name() -> std::borrow::Cow<'static, str> {
        "Operation".into()
    }
}
