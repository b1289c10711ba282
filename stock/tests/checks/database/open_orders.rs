//! The list of the orders that have locked or reserved units.

use std::time::{Duration, SystemTime};

use macro_rules_attribute::apply;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use stock::internals::expiry::HoldExpiry;
use stock::{
    Code, Inventory, MAX_INTEGER, OpenOrder, OrderId, OrderSelection, PageSize, RecordName,
};
use testkit::{eventually, seeded_rng};

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::inventory::open;

/// Ids that a collation, a conversion to numbers, or an escape would confuse.
const ORDERS: [&str; 16] = [
    "a", "A", "a!", "aa", "B", "_", "%", "10", "9", "09", "1e1", "'", "\"", "\\", "!", "~",
];

const SKUS: [&str; 3] = ["MUG", "TEE", "CAP"];

/// The id, the customer, both sums and both times of an order.
type Cells = Vec<Option<String>>;

#[apply(on_every_database)]
async fn the_open_orders_of_a_random_shop_equal_a_plain_query(backend: &Backend) {
    let mut random = seeded_rng();
    let inventory = open(backend).await;
    let records = SKUS.map(|sku| [0, 1].map(|id| (RecordName::sku(sku).warehouse(id), 1_000)));
    inventory.create_all(records.concat()).await.unwrap();
    for day in ["2020-01-01", "2020-01-02"] {
        for _ in 0..40 {
            change_an_order(&inventory, &mut random).await;
        }
        expire_some_holds(backend, day, &mut random).await;
        assert!(!plain_query(backend, "TRUE", "TRUE").await.is_empty());
        for (selection, having) in [
            (OrderSelection::all(), "TRUE"),
            (OrderSelection::locked(), "SUM(locked) > 0"),
            (OrderSelection::reserved(), "SUM(reserved) > 0"),
        ] {
            let warehouse = random.random_range(0..2_u64);
            let narrowed = selection.clone().warehouse(warehouse);
            let in_warehouse = format!("warehouse_id = {warehouse}");
            for (selection, filter) in [(selection, "TRUE"), (narrowed, &in_warehouse)] {
                let size = PageSize::clamped(random.random_range(1..=8));
                assert_eq!(
                    all_pages(&inventory, &selection, size).await,
                    plain_query(backend, filter, having).await,
                    "{selection:?}, {size:?}"
                );
            }
        }
    }
}

async fn change_an_order(inventory: &Inventory, random: &mut StdRng) {
    let id = *ORDERS.choose(random).unwrap();
    let order = inventory.order(id);
    let count = random.random_range(1..=SKUS.len());
    let skus = Vec::from_iter(SKUS.sample(random, count));
    let lines = Vec::from_iter(skus.into_iter().map(|sku| {
        let name = RecordName::sku(*sku).warehouse(random.random_range(0..2_u64));
        (name, random.random_range(1..=3_u64))
    }));
    let expiry = Duration::from_secs(random.random_range(1_000..9_000));
    let result = match random.random_range(0..11) {
        0 | 1 => order.lock(lines).await.map(drop),
        2 | 3 => order.lock(lines).expires_in(expiry).await.map(drop),
        4 => {
            let cart = order.lock(lines).replace().expires_in(expiry);
            cart.customer(format!("of-{id}")).await.map(drop)
        }
        5 | 6 => order.reserve().await.map(drop),
        7 => order.reserve().lines([(SKUS[0], 1)]).await.map(drop),
        8 => order.deduct().lines([(SKUS[1], 1)]).await.map(drop),
        9 => order.deduct().await.map(drop),
        _ => order.cancel().await.map(drop),
    };
    // The order's state often rules out the request.
    if let Err(error) = result {
        assert!(!error.is_retryable(), "{error}");
    }
}

/// A hold must not expire twice at the same time, because the second expiry would count as a retry.
async fn expire_some_holds(backend: &Backend, day: &str, random: &mut StdRng) {
    let remainder = random.random_range(0..4);
    let expire = format!(
        "UPDATE stock_holds SET expires_at = '{day} 00:00:00.000'
        WHERE expires_at IS NOT NULL AND id % 4 = {remainder}"
    );
    backend.run_sql(&expire).await;
    let expiry = HoldExpiry::new(backend.row_lock());
    let due = "SELECT id FROM stock_holds WHERE expires_at < '2021-01-01'";
    eventually(async || expiry.pass().await.is_ok() && backend.run_sql(due).await.is_empty()).await;
}

async fn all_pages(
    inventory: &Inventory,
    selection: &OrderSelection,
    size: PageSize,
) -> Vec<Cells> {
    let mut found = Vec::new();
    let mut cursor = None;
    loop {
        let page = inventory.open_orders(selection, cursor, size);
        let page = page.await.unwrap();
        found.extend(page.items.iter().map(cells));
        if page.next.is_none() {
            return found;
        }
        assert_eq!(page.items.len(), size.get() as usize);
        assert!(found.len() < ORDERS.len(), "{found:?}");
        cursor = page.next;
    }
}

fn cells(order: &OpenOrder) -> Cells {
    let time = |time: SystemTime| {
        let time = jiff::Timestamp::try_from(time).unwrap();
        time.strftime("%F %T%.3f").to_string()
    };
    vec![
        Some(order.order_id.to_string()),
        order.customer.clone(),
        Some(order.held.locked.to_string()),
        Some(order.held.reserved.to_string()),
        Some(time(order.created_at)),
        order.expires_at.map(time),
    ]
}

/// Scans all holds, and leaves the sorting to Rust. The times are cut to milliseconds.
async fn plain_query(backend: &Backend, filter: &str, having: &str) -> Vec<Cells> {
    let sql = format!(
        "SELECT order_id, (SELECT MIN(customer) FROM stock_customer_orders WHERE order_id = h.order_id),
            SUM(locked), SUM(reserved), SUBSTR(MIN(created_at), 1, 23), SUBSTR(MIN(expires_at), 1, 23)
        FROM stock_holds AS h WHERE locked + reserved > 0 AND {filter} GROUP BY order_id HAVING {having}"
    );
    let mut rows = backend.query(&sql).await;
    rows.sort();
    rows
}

/// No inventory is open, so nothing unlocks the hold.
#[apply(on_every_database)]
async fn an_expired_cart_is_listed_until_it_is_unlocked(backend: &Backend) {
    let inventory = open(backend).await;
    inventory.create("MUG", 5).await.unwrap();
    inventory.order("42").lock([("MUG", 2)]).await.unwrap();
    inventory.close().await;
    let expire = "UPDATE stock_holds SET expires_at = '1970-01-02 00:00:00.000'";
    backend.run_sql(expire).await;

    let carts = OrderSelection::locked();
    let page = backend.store.open_orders(&carts, None, PageSize::default());
    let order = &page.await.unwrap().items[0];
    let expired_at = SystemTime::UNIX_EPOCH + Duration::from_hours(24);
    assert_eq!((order.held.locked, order.expires_at), (2, Some(expired_at)));
}

#[apply(on_every_database)]
async fn the_list_of_open_orders_handles_the_largest_numbers(backend: &Backend) {
    // Together, these records have more than 2^63 units.
    let inventory = open(backend).await;
    let lines = Vec::from_iter((0..1_025).map(|number| (format!("SKU-{number}"), MAX_INTEGER)));
    for lines in lines.chunks(1_000) {
        inventory.create_all(lines.to_vec()).await.unwrap();
    }
    for sql in [
        "UPDATE product_stocks SET available_stock = 0, locked_stock = stock, held_locked = stock",
        "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
        SELECT 'huge', id, variant_id, 0, stock, 0, 'open' FROM product_stocks",
    ] {
        backend.run_sql(sql).await;
    }
    let (all, size) = (OrderSelection::all(), PageSize::default());
    let page = inventory.open_orders(&all, OrderId::new("h").ok(), size);
    assert_eq!(page.await.unwrap().items[0].held.locked, MAX_INTEGER);

    let nowhere = all.warehouse(u64::MAX);
    let error = inventory.open_orders(&nowhere, None, size).await;
    assert_eq!(error.unwrap_err().code(), Code::InvalidRequest);
}
