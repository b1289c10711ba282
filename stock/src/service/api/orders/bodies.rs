//! The request bodies of the order endpoints, and their conversion into inventory calls.

use std::time::Duration;

use serde::Deserialize;
use utoipa::ToSchema;

use crate::domain::operation::Quantity;
use crate::domain::request::{MAX_ORDER_RECORDS, MAX_WAREHOUSES};
use crate::domain::sku::Sku;
use crate::inventory::{Call, Line, LockOrder, MoveOrder, Order, RecordName};
use crate::service::api::input::{BoundedList, IdempotencyHeaders, LineCount, ListElement};
use crate::service::api::lines::{convert_lines, record_name};
use crate::service::api::numbers::{IdInput, Number, OrderIdInput};
use crate::service::problem::Problem;

/// Defines a request body with the given fields, plus those that all order requests share.
///
/// OpenAPI lists the fields sorted by name, so their order here does not reach generated clients.
macro_rules! order_body {
    ($(#[$about:meta])* $name:ident { $($own:tt)* }) => {
        #[derive(Debug, Deserialize, ToSchema)]
        #[serde(deny_unknown_fields, expecting = "a JSON object")]
        $(#[$about])*
        pub(super) struct $name {
            /// The idempotency key: each id is applied only once. Required, unless you send an
            /// `Idempotency-Key` header.
            #[schema(min_length = 1, max_length = 64, pattern = "^[!-~]+$")]
            request_id: Option<String>,
            $($own)*
            /// The reason for the change, which is stored in the log.
            #[schema(min_length = 1, max_length = 32)]
            reason: Option<String>,
            /// A document number, which is stored in the log.
            #[schema(min_length = 1, max_length = 64)]
            reference: Option<String>,
        }

        impl $name {
            /// Adds the request id, the reason and the reference to a call.
            pub(super) fn with_options<'a, A>(&self, call: Call<'a, A>, sent: &IdempotencyHeaders) -> Result<Call<'a, A>, Problem> {
                let id = sent.request_id(self.request_id.as_deref())?;
                let mut call = call.request_id(id.as_str());
                if let Some(reason) = &self.reason {
                    call = call.reason(reason);
                }
                if let Some(reference) = &self.reference {
                    call = call.reference(reference);
                }
                Ok(call)
            }
        }
    };
}

order_body! {
    /// A request to lock the lines of an order.
    #[schema(example = json!({"request_id": "order-45-lock", "expires_in": 900, "customer": "drop-7:c17",
        "lines": [{"sku": "TEE-M", "quantity": 2, "limit": 2}, {"sku": "MUG", "quantity": 1}]}))]
    OrderLock {
        /// The lines, in the order in which to lock them.
        #[schema(value_type = Vec<OrderLineInput>, min_items = 1, max_items = 500)]
        lines: BoundedList<OrderLineInput>,
        /// Your id for the customer, required if a line has a `limit`. An order's first lock fixes
        /// its customer, and later locks may omit it. If the first lock names none, only a lock
        /// with `replace` can add one, and only while nothing is paid. A number is read as its
        /// digits.
        #[schema(value_type = Option<String>, min_length = 1, max_length = 64, pattern = "^[!-~]+$")]
        customer: Option<OrderIdInput>,
        /// How many seconds the units stay locked if the order is not paid, up to ten years.
        expires_in: Option<Number>,
        /// The default `keep` for all lines.
        keep: Option<Number>,
        /// If true, `lines` replaces everything that the order had locked. Otherwise the lines are
        /// locked on top of what it holds.
        replace: Option<bool>,
    }
}

order_body! {
    /// A request to cancel an order.
    #[schema(example = json!({"request_id": "order-45-cancel"}))]
    OrderCancellation {}
}

order_body! {
    /// A request that moves the units of an order.
    #[schema(example = json!({"request_id": "order-45-paid"}))]
    OrderMove {
        /// The units to move. If you omit this field, the request moves all the order's units.
        #[schema(value_type = Option<Vec<OrderLineInput>>, min_items = 1, max_items = 500)]
        lines: Option<BoundedList<OrderLineInput>>,
    }
}

order_body! {
    /// A request to restock shipped units.
    #[schema(example = json!({"request_id": "order-45-return", "lines": [{"sku": "TEE-M", "quantity": 1}]}))]
    OrderReturn {
        #[schema(value_type = Vec<OrderLineInput>, min_items = 1, max_items = 500)]
        lines: BoundedList<OrderLineInput>,
    }
}

order_body! {
    /// A request to change when an order expires.
    #[schema(example = json!({"request_id": "order-45-extend", "expires_in": 600}))]
    OrderExtension {
        /// How many seconds from now the locked units expire, up to ten years.
        expires_in: Number,
    }
}

impl LineCount for OrderLock {
    fn line_count(&self) -> usize {
        self.lines().count_for_memory_limit()
    }
}

impl LineCount for OrderMove {
    fn line_count(&self) -> usize {
        self.lines().count_for_memory_limit()
    }
}

impl LineCount for OrderCancellation {}

impl LineCount for OrderReturn {
    fn line_count(&self) -> usize {
        self.lines().count_for_memory_limit()
    }
}

impl LineCount for OrderExtension {}

/// A line of an order. It needs either `sku` or `variant_id`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(as = OrderLine)]
pub(super) struct OrderLineInput {
    #[schema(min_length = 1, max_length = 128)]
    sku: Option<String>,
    #[schema(value_type = Option<IdInput>)]
    variant_id: Option<Number>,
    /// By default, a lock uses warehouse 0, while other requests draw on all the variant's holds,
    /// lowest warehouse first.
    #[schema(value_type = Option<IdInput>)]
    warehouse_id: Option<Number>,
    /// A list to use instead of `warehouse_id`. A lock picks the first warehouse that has the
    /// whole quantity.
    #[schema(value_type = Option<Vec<IdInput>>, min_items = 1, max_items = 16)]
    warehouse_ids: Option<BoundedList<Warehouse>>,
    /// Number of units.
    quantity: Number,
    /// Skips a warehouse, or rejects the line, if locking would leave fewer than this many units
    /// available.
    keep: Option<Number>,
    /// The most units of the product that the customer may have across all orders. Only a lock
    /// reads it.
    limit: Option<Number>,
}

impl ListElement for OrderLineInput {
    const MAX_COUNT: usize = MAX_ORDER_RECORDS;
    const PLURAL_NAME: &str = "lines";
}

#[derive(Debug, Deserialize)]
#[serde(transparent)]
struct Warehouse(Number);

impl ListElement for Warehouse {
    const MAX_COUNT: usize = MAX_WAREHOUSES;
    const PLURAL_NAME: &str = "warehouses";
}

/// The lines of a body.
#[derive(Clone, Copy)]
pub(super) struct Lines<'a>(&'a [OrderLineInput]);

impl<'a> Lines<'a> {
    /// Counts the lines for the memory limit. Every eight `warehouse_ids` count as one more line,
    /// because they take as much memory.
    fn count_for_memory_limit(self) -> usize {
        let lists = self.0.iter().filter_map(|line| line.warehouse_ids.as_ref());
        self.0.len() + lists.map(|ids| ids.len()).sum::<usize>() / 8
    }

    /// The SKU of each line.
    pub(super) fn skus(self) -> impl Iterator<Item = Option<&'a str>> {
        self.0.iter().map(|line| line.sku.as_deref())
    }

    /// Validates and converts the lines. `keep` is the default for lines that do not set their own.
    fn validate(self, keep: Option<Quantity>) -> Result<Vec<Line>, Problem> {
        convert_lines(self.0, |line| line.to_validated_line(keep))
    }
}

impl OrderLock {
    pub(super) fn build_call<'a>(&self, order: &Order<'a>) -> Result<Call<'a, LockOrder>, Problem> {
        let expires_in = self.expires_in.as_ref().map(parse_expires_in).transpose()?;
        let keep = self
            .keep
            .as_ref()
            .map(Number::to_units_to_keep)
            .transpose()?;
        let mut call = order.lock(self.lines().validate(keep)?);
        if let Some(expires_in) = expires_in {
            call = call.expires_in(expires_in);
        }
        if let Some(customer) = &self.customer {
            call = call.customer(customer.as_str());
        }
        if self.replace == Some(true) {
            call = call.replace();
        }
        Ok(call)
    }

    pub(super) fn lines(&self) -> Lines<'_> {
        Lines(&self.lines)
    }
}

impl OrderMove {
    /// Adds the lines to a call, if there are any.
    pub(super) fn add_lines_to_call<'a>(
        &self,
        call: Call<'a, MoveOrder>,
    ) -> Result<Call<'a, MoveOrder>, Problem> {
        if self.lines.is_none() {
            return Ok(call);
        }
        Ok(call.lines(self.lines().validate(None)?))
    }

    pub(super) fn lines(&self) -> Lines<'_> {
        Lines(self.lines.as_deref().unwrap_or_default())
    }
}

impl OrderReturn {
    pub(super) fn build_call<'a>(&self, order: &Order<'a>) -> Result<Call<'a, MoveOrder>, Problem> {
        Ok(order.return_lines(self.lines().validate(None)?))
    }

    pub(super) fn lines(&self) -> Lines<'_> {
        Lines(&self.lines)
    }
}

impl OrderCancellation {
    pub(super) fn lines(&self) -> Lines<'_> {
        Lines(&[])
    }
}

impl OrderExtension {
    pub(super) fn build_call<'a>(&self, order: &Order<'a>) -> Result<Call<'a, MoveOrder>, Problem> {
        Ok(order.extend(parse_expires_in(&self.expires_in)?))
    }

    pub(super) fn lines(&self) -> Lines<'_> {
        Lines(&[])
    }
}

impl OrderLineInput {
    /// Validates and converts the line. `keep` applies unless the line sets its own.
    fn to_validated_line(&self, keep: Option<Quantity>) -> Result<Line, Problem> {
        let line = self.build_line(self.record_name()?, keep);
        line.map_err(|problem| self.add_sku_to(problem))
    }

    fn record_name(&self) -> Result<RecordName, Problem> {
        if self.warehouse_id.is_some() && self.warehouse_ids.is_some() {
            return Err(Problem::invalid(
                "expected either `warehouse_id` or `warehouse_ids`",
            ));
        }
        record_name(
            self.sku.as_deref(),
            self.variant_id.as_ref(),
            self.warehouse_id.as_ref(),
        )
    }

    fn build_line(&self, name: RecordName, keep: Option<Quantity>) -> Result<Line, Problem> {
        let mut line = Line::new(name, self.quantity.quantity()?.get());
        if let Some(ids) = &self.warehouse_ids {
            let id = |Warehouse(id): &Warehouse| Ok(id.id("an id in warehouse_ids")?.get());
            line = line.warehouses(ids.iter().map(id).collect::<Result<Vec<_>, Problem>>()?);
        }
        let own_keep = self
            .keep
            .as_ref()
            .map(Number::to_units_to_keep)
            .transpose()?;
        if let Some(keep) = own_keep.or(keep) {
            line = line.keep(keep.get());
        }
        if let Some(limit) = &self.limit {
            line = line.limit(limit.to_safe_integer("limit")?);
        }
        Ok(line)
    }

    fn add_sku_to(&self, problem: Problem) -> Problem {
        let sku = self.sku.as_deref().and_then(|sku| Sku::new(sku).ok());
        problem.with_sku(sku.as_ref())
    }
}

fn parse_expires_in(number: &Number) -> Result<Duration, Problem> {
    number.to_expiry_seconds().map(Duration::from_secs)
}
