//! The operations on one record, as requests name them.

use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::domain::operation::{Operation as LoggedOperation, Quantity, StockKey};
use crate::domain::request::Change;
use crate::service::problem::{Code, Problem};

/// An operation that the API accepts. The log is limited to seven actions, so add a new operation
/// as an entry in [`ALL_OPERATIONS`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Operation {
    name: &'static str,
    change: fn(StockKey, Quantity) -> Change,
}

const ALL_OPERATIONS: [Operation; 8] = [
    Operation::new("lock", |key, units| {
        Change::new(key, LoggedOperation::Lock, units)
    }),
    Operation::new("unlock", |key, units| {
        Change::new(key, LoggedOperation::Unlock, units)
    }),
    Operation::new("reserve", |key, units| {
        Change::new(key, LoggedOperation::Reserve, units)
    }),
    Operation::new("release", |key, units| {
        Change::new(key, LoggedOperation::Release, units)
    }),
    Operation::new("deduct", |key, units| {
        Change::new(key, LoggedOperation::Deduct, units)
    }),
    Operation::new("add", |key, units| {
        Change::new(key, LoggedOperation::Add, units)
    }),
    Operation::new("reset", |key, units| {
        Change::new(key, LoggedOperation::Reset, units)
    }),
    Operation::new("remove", Change::remove),
];

impl Operation {
    const fn new(name: &'static str, change: fn(StockKey, Quantity) -> Change) -> Self {
        Self { name, change }
    }

    pub(super) fn parse(name: &str) -> Result<Self, Problem> {
        let found = ALL_OPERATIONS
            .into_iter()
            .find(|operation| operation.name == name);
        found.ok_or_else(|| {
            let name: String = name.escape_debug().take(20).collect();
            let known = "lock, unlock, reserve, release, deduct, add, remove or reset";
            let detail = format!("unknown operation `{name}`; use {known}");
            Problem::new(Code::INVALID_OPERATION, detail)
        })
    }

    pub(super) fn change(self, key: StockKey, quantity: Quantity) -> Change {
        (self.change)(key, quantity)
    }
}

impl PartialSchema for Operation {
    fn schema() -> RefOr<Schema> {
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("One of the eight operations on a stock record."))
            .enum_values(Some(ALL_OPERATIONS.map(|operation| operation.name)))
            .examples(["lock"])
            .into()
    }
}

impl ToSchema for Operation {}
