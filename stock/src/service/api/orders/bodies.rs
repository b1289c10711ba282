//! The bodies of requests for whole orders.

use serde::Deserialize;
use utoipa::ToSchema;

use crate::domain::note::{Reason, Reference};
use crate::domain::operation::{Quantity, StockKey};
use crate::domain::order::{OrderLine, OrderRequest, Verb};
use crate::domain::request::{ExpiresIn, OrderId, RequestId};
use crate::inventory::RecordName;
use crate::service::api::input::{CheckedInUrl, SentKeys};
use crate::service::api::lines::record_name;
use crate::service::api::numbers::{IdInput, Number};
use crate::service::problem::Problem;

/// Makes a type for the body of a request: the given fields, and those of every request for an order.
macro_rules! body {
    ($(#[$about:meta])* $name:ident { $($own:tt)* }) => {
        #[derive(Debug, Deserialize, ToSchema)]
        #[serde(deny_unknown_fields, expecting = "a JSON object")]
        $(#[$about])*
        pub(super) struct $name {
            /// Needed here or as the header `Idempotency-Key`. A request with the same id is carried out only once.
            #[schema(min_length = 1, max_length = 64, pattern = "^[!-~]+$")]
            request_id: Option<String>,
            $($own)*
            /// Why the order is changed. The log keeps it.
            #[schema(min_length = 1, max_length = 32)]
            reason: Option<String>,
            /// The number of a document. The log keeps it.
            #[schema(min_length = 1, max_length = 64)]
            reference: Option<String>,
        }

        impl $name {
            pub(super) fn id(&self, sent: &SentKeys) -> Result<RequestId, Problem> {
                sent.request_id(self.request_id.as_deref())
            }

            pub(super) fn request(&self, order_id: OrderId, verb: Verb, sent: &SentKeys) -> Result<OrderRequest, Problem> {
                let mut request = OrderRequest::new(order_id, verb).id(self.id(sent)?);
                request.reason = self.reason.as_deref().map(Reason::new).transpose()?;
                request.reference = self.reference.as_deref().map(Reference::new).transpose()?;
                Ok(request)
            }
        }
    };
}

body! {
    /// The lines of an order.
    #[schema(example = json!({"request_id": "order-44-lock", "expires_in": 900, "lines": [{"variant_id": 1, "quantity": 2}]}))]
    OrderLock {
        /// Locked in this order.
        #[schema(min_items = 1, max_items = 500)]
        pub(super) lines: Vec<OrderLineInput>,
        /// Seconds until the units are available again if the order is not paid. At most ten years.
        expires_in: Option<Number>,
        /// The `keep` of lines that have none.
        keep: Option<Number>,
    }
}

body! {
    /// A request that moves the units of an order.
    #[schema(example = json!({"request_id": "order-44-paid"}))]
    OrderMove {}
}

body! {
    /// The new time of an order.
    #[schema(example = json!({"request_id": "order-44-extend", "expires_in": 600}))]
    OrderExtension {
        /// Seconds from now until the locked units are available again. At most ten years.
        expires_in: Number,
    }
}

impl CheckedInUrl for OrderLock {
    const FIELDS: &[&str] = &[
        "request_id",
        "expires_in",
        "variant_id",
        "warehouse_id",
        "quantity",
    ];
}

impl CheckedInUrl for OrderMove {
    const FIELDS: &[&str] = &["request_id"];
}

impl CheckedInUrl for OrderExtension {
    const FIELDS: &[&str] = &["request_id", "expires_in"];
}

/// A line of an order. It needs either `sku` or `variant_id`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a JSON object")]
#[schema(as = OrderLine)]
pub(super) struct OrderLineInput {
    #[schema(min_length = 1, max_length = 128)]
    sku: Option<String>,
    #[schema(value_type = Option<IdInput>)]
    variant_id: Option<Number>,
    /// The default is 0.
    #[schema(value_type = Option<IdInput>)]
    warehouse_id: Option<Number>,
    /// Instead of `warehouse_id`: the first of these warehouses that has the whole quantity gets the hold.
    #[schema(value_type = Option<Vec<IdInput>>, min_items = 1, max_items = 16)]
    warehouse_ids: Option<Vec<Number>>,
    /// Number of units.
    quantity: Number,
    /// The line is refused, or its warehouse is passed over, if fewer units would stay available.
    keep: Option<Number>,
}

impl OrderLock {
    pub(super) fn expires_in(&self) -> Result<Option<ExpiresIn>, Problem> {
        self.expires_in.as_ref().map(seconds).transpose()
    }

    pub(super) fn keep(&self) -> Result<Option<Quantity>, Problem> {
        self.keep.as_ref().map(Number::keep).transpose()
    }
}

impl OrderExtension {
    pub(super) fn verb(&self) -> Result<Verb, Problem> {
        seconds(&self.expires_in).map(Verb::Extend)
    }
}

impl OrderLineInput {
    pub(super) fn record_name(&self) -> Result<RecordName, Problem> {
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

    /// The line for the record that it names. `keep` counts unless the line has its own.
    pub(super) fn checked(
        &self,
        key: StockKey,
        keep: Option<Quantity>,
    ) -> Result<OrderLine, Problem> {
        let mut line = OrderLine::new(key, self.quantity.quantity()?);
        if let Some(ids) = &self.warehouse_ids {
            let ids = ids.iter().map(|id| id.id("an id in warehouse_ids"));
            line.warehouse_ids = ids.collect::<Result<_, _>>()?;
        }
        line.keep = self.keep.as_ref().map(Number::keep).transpose()?.or(keep);
        line.change()?;
        Ok(line)
    }
}

fn seconds(number: &Number) -> Result<ExpiresIn, Problem> {
    Ok(ExpiresIn::seconds(number.get("expires_in")?)?)
}
