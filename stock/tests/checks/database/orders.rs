//! What keeps the holds of an order together: their expiry, their pruning and their customer.

use std::time::{Duration, SystemTime};

use macro_rules_attribute::apply;
use serde_json::{Value, json};
use stock::internals::expiry::HoldExpiry;
use stock::internals::store::PruningPage;
use stock::{Inventory, Line, NewRecord, PageSize, RecordName};
use testkit::eventually;

use super::on_every_database;
use crate::checks::limits::each_customer_gets_exactly_the_limit;
use crate::support::backends::Backend;
use crate::support::inventory::open;
use crate::support::orders::lock_lines;
use crate::support::program::Service;
use crate::support::records::{fresh_order, make_many};
use crate::support::service::Client;

const HOUR: Duration = Duration::from_hours(1);

/// One instance that shares its transactions, and one that does not.
pub(super) async fn two_instances(backend: &Backend) -> [Service; 2] {
    let start = async |kind| {
        Service::start(&[("DATABASE_URL", &backend.url), ("STOCK_REPOSITORY", kind)]).await
    };
    [start("redlock").await, start("row-lock").await]
}

/// An inventory with ten units of `A` and of `B`, which are sizes of one product.
async fn shop(backend: &Backend) -> Inventory {
    let inventory = open(backend).await;
    let records = ["A", "B"].map(|sku| NewRecord::new(sku, 10).product(7));
    inventory.create_all(records).await.unwrap();
    inventory
}

/// Ends the time of all holds, and waits until an instance has unlocked them.
pub(super) async fn expire_all(backend: &Backend) {
    let timed = "WHERE expires_at IS NOT NULL";
    let overdue = format!("UPDATE stock_holds SET expires_at = '2020-01-01 00:00:00.000' {timed}");
    backend.run_sql(&overdue).await;
    let left = format!("SELECT id FROM stock_holds {timed}");
    eventually(async || backend.run_sql(&left).await.is_empty()).await;
}

#[apply(on_every_database)]
async fn per_customer_purchase_limits_are_exact_across_two_instances(backend: &Backend) {
    let services = two_instances(backend).await;
    let clients = services.each_ref().map(|it| Client::new(it.url()));
    each_customer_gets_exactly_the_limit(&clients.each_ref()).await;
}

/// The lock adds one hold and changes another one, and each page of the expiry has a single hold.
#[apply(on_every_database)]
async fn holds_that_an_order_locked_together_expire_in_one_request(backend: &Backend) {
    let repository = backend.row_lock();
    let keys = make_many(repository.as_ref(), 3, 10).await;
    let order = fresh_order();
    let lock = async |lines: &[_], seconds| {
        let request = lock_lines(lines).expires_in(seconds).of(&order);
        repository.apply_order(request).await.unwrap();
    };
    lock(&[(keys[0], 1), (keys[1], 1)], 600).await;
    lock(&[(keys[1], 1), (keys[2], 3)], 1).await;
    let expiry = HoldExpiry {
        page: PageSize::clamped(1),
        ..HoldExpiry::new(repository.clone())
    };
    let has_expired = async || {
        expiry
            .pass()
            .await
            .unwrap()
            .is_some_and(|it| it.expired > 0)
    };
    eventually(has_expired).await;

    let unlocks =
        "SELECT quantity FROM product_stock_logs WHERE action = 'unlock' ORDER BY quantity";
    assert_eq!(backend.run_sql(unlocks).await, [Some(2), Some(3)]);
    let requests =
        "SELECT COUNT(DISTINCT request_id) FROM product_stock_logs WHERE action = 'unlock'";
    assert_eq!(backend.run_sql(requests).await, [Some(1)]);
}

#[apply(on_every_database)]
async fn an_order_is_pruned_whole_and_then_no_longer_counts_towards_customer_limits(
    backend: &Backend,
) {
    let inventory = shop(backend).await;
    let order = inventory.order("1");
    let lock = order.lock([("A", 5)]).customer("ann").expires_in(HOUR);
    lock.await.unwrap();
    order.lock([("B", 1)]).await.unwrap();
    expire_all(backend).await;
    let prune = async || {
        let pruned =
            backend
                .store
                .prune_holds(SystemTime::now() + HOUR, PruningPage::fixed(1), |_| {});
        pruned.await.unwrap()
    };
    assert_eq!(prune().await, 0);
    assert_eq!(order.reserve().await.unwrap_err().code(), "hold_expired");

    order.reserve().lines([("B", 1)]).await.unwrap();
    order.deduct().await.unwrap();
    let next = inventory.order("2");
    let next = || next.lock([Line::new("A", 1).limit(1)]).customer("ann");
    let error = next().await.unwrap_err();
    let message = error.to_string();
    assert!(message.contains("would have 2 units"), "{message}");
    assert!(message.contains("the limit is 1"), "{message}");
    assert_eq!(
        (error.code().name(), error.line()),
        ("limit_exceeded", Some(1))
    );
    assert_eq!(prune().await, 2);
    assert_eq!(order.status().await.unwrap(), None);
    next().await.unwrap();
    order.lock([("A", 1)]).customer("bob").await.unwrap();
}

/// Requests read only a part of the holds of such an order.
#[apply(on_every_database)]
async fn limits_expiry_and_paging_work_for_an_order_with_a_thousand_closed_holds(
    backend: &Backend,
) {
    let inventory = shop(backend).await;
    let names: Vec<_> = (1..=1_000).map(RecordName::variant).collect();
    let records = names.iter().map(|name| NewRecord::new(name.clone(), 1));
    inventory.create_all(records).await.unwrap();
    let elsewhere = RecordName::sku("A").warehouse(1);
    let record = NewRecord::new(elsewhere.clone(), 10).product(7);
    inventory.create_all([record]).await.unwrap();
    let till = inventory.order("till");
    for names in names.chunks(500) {
        let lines = names.iter().map(|name| (name.clone(), 1));
        till.lock(lines).customer("ann").await.unwrap();
        assert_eq!(till.unlock().await.unwrap().records.len(), 500);
    }
    let other = till.lock([("A", 1)]).customer("bob").await;
    assert_eq!(other.unwrap_err().code(), "invalid_request");
    let lock = till.lock([Line::new("A", 3).limit(3)]).customer("ann");
    lock.expires_in(HOUR).await.unwrap();
    expire_all(backend).await;
    assert_eq!(till.reserve().await.unwrap_err().code(), "hold_expired");
    till.lock([(elsewhere, 1)]).await.unwrap();
    let too_many = till.reserve().lines([("A", 4)]).await;
    assert_eq!(too_many.unwrap_err().code(), "hold_exceeded");
    till.reserve().lines([("A", 3)]).await.unwrap();
    assert_eq!(
        till.lock([("B", 1)]).await.unwrap_err().code(),
        "limit_exceeded"
    );
    assert_eq!(till.deduct().await.unwrap().records.len(), 2);

    let service = Service::start(&[("DATABASE_URL", &backend.url)]).await;
    let client = Client::new(service.url());
    let first = client.get("/v1/orders/till").await.ok();
    let lines = first["lines"].as_array().unwrap();
    assert!(
        lines
            .iter()
            .map(|it| it["variant_id"].as_u64().unwrap())
            .eq(1..=1_000)
    );
    let path = format!("/v1/orders/till?cursor={}", first["next_cursor"]);
    let last = client.get(&path).await.ok();
    let lines = last["lines"].as_array().unwrap().iter();
    let shipped: Value = lines.map(|it| it["shipped"].clone()).collect();
    assert_eq!((shipped, last.get("next_cursor")), (json!([2, 1]), None));
}
