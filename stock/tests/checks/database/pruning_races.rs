//! A customer's limit holds if an order is locked again while it is pruned. SQLite has one writer,
//! and so no such race.

use std::cell::Cell;
use std::time::{Duration, SystemTime};

use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use stock::internals::domain::with_limit;
use stock::internals::repository::RepositoryError;
use stock::internals::store::PruningPage;
use stock::{Answer, OrderId, StockKey};
use testkit::eventually;

use super::on_every_database;
use crate::support::backends::Backend;
use crate::support::orders::{Step, line_in};
use crate::support::records::{fresh_order, make_in_warehouses, quantity};

const HOUR: Duration = Duration::from_hours(1);

/// The name of the lock for which the trigger waits.
const GATE: &str = "CONCAT(DATABASE(), ':gate')";

/// Conditions for a session in the server's list.
const AT_THE_GATE: &str = "STATE = 'User lock'";
const DELETES_CUSTOMERS: &str = "INFO LIKE '%DELETE stock_customer_orders%'";
const READS_CUSTOMERS: &str = "INFO LIKE '%SELECT order_id, position, customer%'";

/// The lock has read the rows of its order, and has not yet written.
async fn pruning_keeps_an_order_that_a_lock_has_read(backend: &Backend) {
    let (order, key) = cancelled_order(backend).await;
    let gate = close_gate(backend, "INSERT ON stock_customer_orders").await;
    let has_ended = Cell::new(false);
    let pruning = async {
        eventually(async || has_session(backend, AT_THE_GATE).await).await;
        let pruned = prune(backend).await;
        has_ended.set(true);
        pruned
    };
    let opening = open_gate(backend, gate, DELETES_CUSTOMERS, &has_ended);
    let (locked, pruned, ()) = tokio::join!(lock_one(backend, &order, key), pruning, opening);
    locked.unwrap();
    assert_limit_is_reached(backend, key).await;
    assert_eq!(pruned, 0);
}

mod pruning_keeps_an_order_that_a_lock_has_read {
    super::on_every_database!(
        pruning_keeps_an_order_that_a_lock_has_read,
        servers,
        mariadb
    );
    super::on_every_database!(
        pruning_keeps_an_order_that_a_lock_has_read,
        containers,
        mysql9
    );
}

/// The lock still finds the holds of its order, but no longer its customer.
async fn a_lock_that_waits_for_pruning_begins_a_new_order(backend: &Backend) {
    let (order, key) = cancelled_order(backend).await;
    let gate = close_gate(backend, "DELETE ON stock_holds").await;
    let has_ended = Cell::new(false);
    let locking = async {
        eventually(async || has_session(backend, AT_THE_GATE).await).await;
        let locked = lock_one(backend, &order, key).await;
        has_ended.set(true);
        locked
    };
    let opening = open_gate(backend, gate, READS_CUSTOMERS, &has_ended);
    let (locked, pruned, ()) = tokio::join!(locking, prune(backend), opening);
    locked.unwrap();
    assert_limit_is_reached(backend, key).await;
    assert_eq!(pruned, 1);
}

mod a_lock_that_waits_for_pruning_begins_a_new_order {
    super::on_every_database!(
        a_lock_that_waits_for_pruning_begins_a_new_order,
        servers,
        mariadb
    );
    super::on_every_database!(
        a_lock_that_waits_for_pruning_begins_a_new_order,
        containers,
        mysql9
    );
}

/// The open transaction stands for a frozen instance, which has placed another order of the
/// customer.
async fn a_check_does_not_wait_for_an_uncommitted_order(backend: &Backend) {
    let (_, key) = cancelled_order(backend).await;
    let mut frozen = MySqlConnection::connect(&backend.url).await.unwrap();
    let insert = "BEGIN; INSERT INTO stock_customer_orders (order_id, position, customer) VALUES ('open', 0, 'ann')";
    frozen.execute(insert).await.unwrap();
    lock_one(backend, &fresh_order(), key).await.unwrap();
    frozen.close().await.unwrap();
}

mod a_check_does_not_wait_for_an_uncommitted_order {
    super::on_every_database!(
        a_check_does_not_wait_for_an_uncommitted_order,
        servers,
        mariadb
    );
    super::on_every_database!(
        a_check_does_not_wait_for_an_uncommitted_order,
        containers,
        mysql9
    );
}

async fn pruning_leaves_an_order_that_stays_locked_to_the_next_pass(backend: &Backend) {
    cancelled_order(backend).await;
    let mut frozen = MySqlConnection::connect(&backend.url).await.unwrap();
    let read = "BEGIN; SELECT * FROM stock_customer_orders LOCK IN SHARE MODE";
    frozen.execute(read).await.unwrap();
    assert_eq!(prune(backend).await, 0);
    frozen.execute("ROLLBACK").await.unwrap();
    assert_eq!(prune(backend).await, 1);
}

mod pruning_leaves_an_order_that_stays_locked_to_the_next_pass {
    super::on_every_database!(
        pruning_leaves_an_order_that_stays_locked_to_the_next_pass,
        servers,
        mariadb
    );
}

/// Returns an order of the customer with one closed hold, and another record of the same product.
async fn cancelled_order(backend: &Backend) -> (OrderId, StockKey) {
    let repository = backend.row_lock();
    let [first, second] = make_in_warehouses(repository.as_ref(), [10; 2]).await;
    let order = fresh_order();
    lock_one(backend, &order, first).await.unwrap();
    let cancel = Step::UNLOCK.of(&order);
    repository.apply_order(cancel).await.unwrap();
    (order, second)
}

/// Locks one unit for the customer, whose limit is 1.
async fn lock_one(
    backend: &Backend,
    order: &OrderId,
    key: StockKey,
) -> Result<Answer, RepositoryError> {
    let line = with_limit(line_in(&[key], 1), quantity(1));
    let request = Step::lock(&[line]).customer("ann").of(order);
    let repository = backend.row_lock();
    repository.apply_order(request).await
}

async fn assert_limit_is_reached(backend: &Backend, key: StockKey) {
    let error = lock_one(backend, &fresh_order(), key).await.unwrap_err();
    assert!(error.to_string().contains("the limit is 1"), "{error}");
}

async fn prune(backend: &Backend) -> u64 {
    let before = SystemTime::now() + HOUR;
    let pruned = backend
        .store
        .prune_holds(before, PruningPage::fixed(100), |_| {});
    pruned.await.unwrap()
}

/// Makes each statement with this event wait until the returned connection is closed.
async fn close_gate(backend: &Backend, event: &str) -> MySqlConnection {
    let mut gate = MySqlConnection::connect(&backend.url).await.unwrap();
    let close = format!("DO GET_LOCK({GATE}, 0)");
    gate.execute(AssertSqlSafe(close)).await.unwrap();
    let trigger = format!(
        "CREATE TRIGGER gate BEFORE {event} FOR EACH ROW
            SET @passed = IF(GET_LOCK({GATE}, 60), RELEASE_LOCK({GATE}), 0)"
    );
    backend.run_sql(&trigger).await;
    gate
}

/// Opens the gate when the other side of the race has reached this statement, or has ended without
/// waiting.
async fn open_gate(
    backend: &Backend,
    gate: MySqlConnection,
    statement: &str,
    has_ended: &Cell<bool>,
) {
    eventually(async || has_ended.get() || has_session(backend, statement).await).await;
    gate.close().await.unwrap();
}

async fn has_session(backend: &Backend, condition: &str) -> bool {
    let sessions = format!(
        "SELECT 1 FROM information_schema.PROCESSLIST
        WHERE DB = DATABASE() AND COALESCE(INFO, '') NOT LIKE '%PROCESSLIST%' AND {condition}"
    );
    !backend.run_sql(&sessions).await.is_empty()
}
