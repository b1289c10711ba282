//! Finds the holds that requests need, however many closed ones their orders have.
//!
//! Most orders are small, and the cheapest query reads all their holds. That query has a row limit.
//! If the limit is exceeded, the search is repeated, and for large orders it then reads only the
//! holds that the requests can change.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use super::parse_hold_row;
use crate::domain::hold_row::HoldRow;
use crate::domain::operation::Id;
use crate::domain::request::{MAX_ORDER_RECORDS, OrderId, OrderKind, Request};
use crate::store::db::statement::{Hex, Sql, Statement, micros, unhex};
use crate::store::{Store, StoreError};

/// An order with more holds than this counts as large.
const MAX_HOLDS_OF_SMALL_ORDER: usize = 200;

/// The most holds that one query reads to explain the rejections of several orders. Beyond that,
/// each order gets a query.
const MAX_HOLDS_PER_SHARED_QUERY: usize = 2 * MAX_ORDER_RECORDS;

/// The factor by which the row limit grows if many small orders exceed it together.
const LIMIT_GROWTH_WHEN_EXCEEDED: usize = 4;

const SELECT_HOLDS_OF_ORDERS: Sql = select_hold_rows!(
    concat!(
        "JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]')) AS k
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order) ON h.order_id = ",
        unhex!(ascii, "k.o")
    ),
    concat!(
        "json_each(?) AS k CROSS JOIN stock_holds AS h ON h.order_id = ",
        unhex!(sqlite, "k.value ->> 0")
    ),
    "LIMIT ?"
);

/// Selects the holds for pairs of order and variant, in all warehouses.
const SELECT_HOLDS_BY_ORDER_AND_VARIANT: Sql = select_hold_rows!(
    concat!("JSON_TABLE(?, '$[*]' COLUMNS (o VARCHAR(128) CHARACTER SET ascii PATH '$[0]', v BIGINT PATH '$[1]')) AS k
        STRAIGHT_JOIN product_stocks AS r FORCE INDEX (product_stocks_key) ON r.variant_id = k.v
        STRAIGHT_JOIN stock_holds AS h FORCE INDEX (stock_holds_order)
            ON h.stock_id = r.id AND h.order_id = ", unhex!(ascii, "k.o")),
    concat!("json_each(?) AS k CROSS JOIN product_stocks AS r ON r.variant_id = k.value ->> 1
        CROSS JOIN stock_holds AS h ON h.stock_id = r.id AND h.order_id = ", unhex!(sqlite, "k.value ->> 0")),
    ""
);

/// Makes a statement that reads some holds of one order.
macro_rules! select_holds_of_order {
    ($rest:literal) => {
        select_hold_rows!(
            "stock_holds AS h FORCE INDEX (stock_holds_live)",
            "stock_holds AS h INDEXED BY stock_holds_live",
            $rest
        )
    };
}

/// Also finds lost units in expired holds that were stored without `lapsed`.
const SELECT_OPEN_HOLDS_OF_ORDER: Sql = select_holds_of_order!(
    "WHERE h.order_id = ? AND lapsed = 0 AND state IN ('open', 'expired')
        AND (state = 'open' OR lost > 0)"
);
const SELECT_LAPSED_HOLDS_OF_ORDER: Sql =
    select_holds_of_order!("WHERE h.order_id = ? AND lapsed > 0");

/// This has to scan all holds of the order, so only replacements and cancellations use it.
const SELECT_LOST_OR_REPLACED_HOLDS: Sql =
    select_holds_of_order!("WHERE h.order_id = ? AND (lost > 0 OR replaced > 0)");

/// Reads one hold of the order, preferring a closed hold. The row names the order's customer, and a
/// closed hold shows that not all holds have expired.
const SELECT_ONE_HOLD_PREFERRING_CLOSED: Sql =
    select_holds_of_order!("WHERE h.order_id = ? LIMIT 1");

/// Builds the queries for the holds that a set of requests needs.
pub(in crate::store) struct HoldSearch<'a> {
    requests: &'a [&'a Request],
    /// The orders whose holds are all read.
    small: BTreeSet<&'a OrderId>,
    large: BTreeSet<&'a OrderId>,
    /// The row limit of the query for all small orders together.
    limit: usize,
}

impl<'a> HoldSearch<'a> {
    pub(in crate::store) fn new(requests: &'a [&'a Request]) -> Self {
        let mut small = BTreeSet::new();
        let mut size = 0;
        for request in requests {
            small.extend(request.changes.iter().filter_map(|change| change.hold_of()));
            size += request.changes.len();
            if let Some(order) = &request.order {
                small.insert(&order.order_id);
                size += order.keys.len();
            }
        }
        Self {
            requests,
            small,
            large: BTreeSet::new(),
            limit: MAX_HOLDS_OF_SMALL_ORDER + 2 * size,
        }
    }

    /// The statement for the small orders, if there are any.
    pub(in crate::store) fn select_small_orders(&self) -> Option<Statement<'static>> {
        (!self.small.is_empty()).then(|| select_by_orders(self.small.iter().copied(), self.limit))
    }

    /// The statements for the large orders.
    pub(in crate::store) fn select_large_orders(&self) -> Vec<Statement<'a>> {
        let mut variants = BTreeSet::<(&OrderId, Id)>::new();
        let mut whole = BTreeSet::new();
        let mut replaced_or_cancelled = BTreeSet::new();
        for request in self.requests.iter().filter(|_| !self.large.is_empty()) {
            let changes = request.changes.iter();
            variants.extend(
                changes.filter_map(|change| Some((change.hold_of()?, change.key.variant_id))),
            );
            if let Some(order) = &request.order {
                variants.extend(
                    order
                        .kind
                        .lines()
                        .iter()
                        .map(|line| (&order.order_id, line.variant_id)),
                );
                whole.insert(&order.order_id);
                if let OrderKind::Replace { .. } | OrderKind::Cancel = order.kind {
                    replaced_or_cancelled.insert(&order.order_id);
                }
            }
        }
        let mut statements = Vec::new();
        for &order_id in whole.intersection(&self.large) {
            let of_order = |sql| Statement::new(sql, [order_id.as_str().into()]);
            statements.extend(
                [
                    &SELECT_ONE_HOLD_PREFERRING_CLOSED,
                    &SELECT_OPEN_HOLDS_OF_ORDER,
                    &SELECT_LAPSED_HOLDS_OF_ORDER,
                ]
                .map(of_order),
            );
            statements.extend(
                replaced_or_cancelled
                    .contains(order_id)
                    .then(|| of_order(&SELECT_LOST_OR_REPLACED_HOLDS)),
            );
        }
        variants.retain(|(order_id, _)| self.large.contains(order_id));
        if !variants.is_empty() {
            let rows = variants.iter();
            let rows =
                rows.map(|(order_id, variant_id)| (Hex(order_id.as_str()), variant_id.get()));
            statements.push(
                Statement::new(&SELECT_HOLDS_BY_ORDER_AND_VARIANT, []).bind_rows_as_json(rows),
            );
        }
        statements
    }

    /// Checks the result of the query for small orders. Returns true if it exceeded the limit, so
    /// that the caller must search again. Then some orders count as large from now on, or else the
    /// limit grows.
    pub(in crate::store) fn adjust_if_limit_exceeded(&mut self, found: &[HoldRow]) -> bool {
        if found.len() <= self.limit {
            return false;
        }
        let mut counts = HashMap::<&OrderId, usize>::new();
        for row in found {
            *counts.entry(&row.hold.order_id).or_default() += 1;
        }
        // The query has found too many holds. So move some orders to `large`, for which the next
        // search reads only the holds that the requests can change. Move an order if it has more
        // than `MAX_HOLDS_OF_SMALL_ORDER` holds, or if its requests name single variants and so do
        // not need its other holds.
        let whole = self
            .requests
            .iter()
            .filter_map(|request| request.order.as_ref());
        let whole: BTreeSet<_> = whole.map(|order| &order.order_id).collect();
        let is_large =
            |id: &&OrderId| !whole.contains(id) || counts.get(id) > Some(&MAX_HOLDS_OF_SMALL_ORDER);
        let large: Vec<_> = self.small.iter().copied().filter(is_large).collect();
        if large.is_empty() {
            self.limit *= LIMIT_GROWTH_WHEN_EXCEEDED;
        }
        self.large.extend(large);
        self.small.retain(|id| !self.large.contains(id));
        true
    }
}

impl Store {
    /// The holds that a request for a whole order needs, sorted by record. Locks nothing.
    pub(crate) async fn holds_for_request(
        &self,
        request: &Request,
    ) -> Result<Vec<HoldRow>, StoreError> {
        let read = |requests| self.read_holds_for(requests);
        let own = [Arc::new(request.clone())];
        let found = self.shared.holds_of_requests.run(&own, read).await?;
        let holds = request
            .order
            .as_ref()
            .and_then(|order| found.get(&order.order_id));
        Ok(holds.cloned().unwrap_or_default())
    }

    async fn read_holds_for(
        &self,
        requests: Vec<Arc<Request>>,
    ) -> Result<HashMap<OrderId, Vec<HoldRow>>, StoreError> {
        let requests = Vec::from_iter(requests.iter().map(Arc::as_ref));
        let mut search = HoldSearch::new(&requests);
        let mut holds = Vec::new();
        while let Some(statement) = search.select_small_orders() {
            let found = self.query_rows(statement, parse_hold_row).await?;
            if !search.adjust_if_limit_exceeded(&found) {
                holds = found;
                break;
            }
        }
        for statement in search.select_large_orders() {
            holds.extend(self.query_rows(statement, parse_hold_row).await?);
        }
        holds.sort_by_key(|row| row.hold.key);
        let mut by_order = HashMap::<_, Vec<HoldRow>>::new();
        for row in holds {
            let of_order = by_order.entry(row.hold.order_id.clone()).or_default();
            if of_order
                .last()
                .is_none_or(|last| last.hold.key != row.hold.key)
            {
                of_order.push(row);
            }
        }
        Ok(by_order)
    }

    /// Returns all holds of an order, or `None` if there are more than `MAX_ORDER_RECORDS`. Locks
    /// nothing.
    pub(crate) async fn all_holds_unless_too_many(
        &self,
        order_id: &OrderId,
    ) -> Result<Option<Vec<HoldRow>>, StoreError> {
        let read = |orders: Vec<OrderId>| async move {
            let orders = BTreeSet::from_iter(&orders);
            self.query_rows(
                select_by_orders(orders.into_iter(), MAX_HOLDS_PER_SHARED_QUERY),
                parse_hold_row,
            )
            .await
        };
        let found = self
            .shared
            .holds_of_orders
            .run(std::slice::from_ref(order_id), read)
            .await?;
        let holds = if found.len() > MAX_HOLDS_PER_SHARED_QUERY {
            self.query_rows(
                select_by_orders([order_id].into_iter(), MAX_ORDER_RECORDS),
                parse_hold_row,
            )
            .await?
        } else {
            Vec::from_iter(
                found
                    .iter()
                    .filter(|row| row.hold.order_id == *order_id)
                    .cloned(),
            )
        };
        Ok((holds.len() <= MAX_ORDER_RECORDS).then_some(holds))
    }
}

/// Reads the holds of these orders with a limit of `limit + 1`. The extra row tells the caller that
/// there are too many.
fn select_by_orders<'a>(
    orders: impl Iterator<Item = &'a OrderId>,
    limit: usize,
) -> Statement<'static> {
    let orders = orders.map(|order_id| [Hex(order_id.as_str())]);
    Statement::new(&SELECT_HOLDS_OF_ORDERS, [])
        .bind_rows_as_json(orders)
        .bind(limit as u64 + 1)
}
