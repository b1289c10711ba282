//! The cost of a page of open orders does not grow with the history.

use stock::{OrderSelection, PageSize};

use super::tables::Tables;
use crate::support::own_process::own_process;

const RECORDS: u64 = 1_000;

/// Gives each of these orders a hold in each of the first 100 records. `units` is 0 or 1.
async fn add_orders(tables: &Tables, first: u64, last: u64, units: u64) {
    let state = if units == 0 { "closed" } else { "open" };
    let holds = format!(
        "INSERT INTO stock_holds (order_id, stock_id, variant_id, warehouse_id, locked, reserved, state)
        SELECT 20000000 + o.id, s.id, s.id, 0, 0, {units}, '{state}'
        FROM product_stocks AS o CROSS JOIN product_stocks AS s
        WHERE o.id BETWEEN {first} AND {last} AND s.id <= 100"
    );
    let records = format!(
        "UPDATE product_stocks SET available_stock = available_stock - {held},
            reserved_stock = reserved_stock + {held}, held_reserved = held_reserved + {held}
        WHERE id <= 100",
        held = units * (last - first + 1)
    );
    tables.backend.run_sql(&holds).await;
    tables.backend.run_sql(&records).await;
    tables.checkpoint().await;
}

async fn cost_of_page(tables: &Tables) -> u64 {
    let (paid, store) = (OrderSelection::reserved(), &tables.backend.store);
    let before = tables.meter().await;
    let page = store.open_orders(&paid, None, PageSize::clamped(5)).await;
    let cost = tables.meter().await - before;
    let page = page.unwrap();
    let units = Vec::from_iter(page.items.iter().map(|order| order.held.reserved));
    assert_eq!((units, page.next.is_some()), (vec![100; 5], true));
    cost
}

/// The finished orders have the same records as the open ones, and their ids come first. The tables
/// start with 1,000 holds, so the history grows from 5,000 holds to 50,000.
async fn check(tables: Tables) {
    add_orders(&tables, 1, 40, 0).await;
    add_orders(&tables, 901, 910, 1).await;
    let short_history = cost_of_page(&tables).await;
    add_orders(&tables, 41, 490, 0).await;
    let long_history = cost_of_page(&tables).await;
    println!("a page has read {short_history}, and then {long_history}");
    assert!((1..=2 * short_history).contains(&long_history));
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_times_the_history_at_most_doubles_the_cost_of_a_page_on_sqlite() {
    own_process!();
    check(Tables::sqlite(RECORDS).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_times_the_history_at_most_doubles_the_cost_of_a_page_on_mariadb() {
    check(Tables::mariadb(RECORDS).await).await;
}

mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn ten_times_the_history_at_most_doubles_the_cost_of_a_page_on_mysql() {
        check(Tables::mysql(RECORDS).await).await;
    }
}
