//! Baskets, cached reads, waiting for changes, and the arguments that calls take.

use std::time::{Duration, Instant};

use serde_json::json;
use stock::{ChangeCursor, Inventory, Line, NewRecord, PageSize, RecordName, Selection};
use testkit::PATIENCE;

use crate::support::backends::Backend;
use crate::support::inventory::open;
use crate::support::service::Running;

#[tokio::test(flavor = "multi_thread")]
async fn a_basket_from_the_library_is_the_same_request_as_over_http() {
    let running = Running::start().await;
    let inventory = Inventory::builder(&running.database())
        .open()
        .await
        .unwrap();
    inventory.create("TEE", 10).await.unwrap();
    let of_order = |units| Line::new("TEE", units).order("42");
    let minute = Duration::from_mins(1);
    let answer = inventory
        .basket()
        .add([Line::new("TEE", 5)
            .version(0)
            .reason("found")
            .reference("F-1")])
        .lock([of_order(6).expires_in(minute).keep(2)])
        .unlock([of_order(1)])
        .reserve([of_order(4)])
        .release([of_order(1)])
        .deduct([of_order(2)])
        .remove([("TEE", 3)])
        .count([Line::new("TEE", 9).expected(10)])
        .reason("tidying")
        .request_id("all")
        .await
        .unwrap();
    let stocks = Vec::from_iter(answer.records.iter().map(|record| record.stock()));
    assert_eq!(stocks, [15, 15, 15, 15, 15, 13, 10, 9]);
    let last = answer.records[7];
    assert_eq!(
        (last.available(), last.locked(), last.reserved()),
        (7, 1, 1)
    );

    let mut operations = [
        json!({"operation": "add", "quantity": 5, "reason": "found", "reference": "F-1"}),
        json!({"operation": "lock", "quantity": 6, "order_id": 42, "expires_in": 60, "keep": 2}),
        json!({"operation": "unlock", "quantity": 1, "order_id": 42}),
        json!({"operation": "reserve", "quantity": 4, "order_id": 42}),
        json!({"operation": "release", "quantity": 1, "order_id": 42}),
        json!({"operation": "deduct", "quantity": 2, "order_id": 42}),
        json!({"operation": "remove", "quantity": 3}),
        json!({"operation": "reset", "quantity": 9}),
    ];
    for operation in &mut operations {
        let fields = operation.as_object_mut().unwrap();
        fields.insert("sku".into(), json!("TEE"));
        fields.entry("reason").or_insert(json!("tidying"));
    }
    let retry = json!({"request_id": "all", "operations": operations});
    let retry = running.client.post("/v1/operations", retry).await;
    assert_eq!(retry.replayed()["records"][7]["stock"], 9);
}

#[tokio::test]
async fn an_option_of_the_other_kind_of_call_is_rejected_instead_of_ignored() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    inventory.create("TEE", 10).await.unwrap();
    let line = || Line::new("TEE", 1);
    let order = inventory.order("1");
    let basket = || inventory.basket().add([line()]);
    for error in [
        order
            .lock([line(), line().expires_in(PATIENCE)])
            .await
            .err(),
        order
            .reserve()
            .lines([line(), line().version(0)])
            .await
            .err(),
        basket().lock([line().warehouses([0, 1])]).await.err(),
        basket().lock([line().limit(1)]).await.err(),
    ] {
        let error = error.unwrap();
        assert_eq!(error.code(), "invalid_request", "{error}");
        assert_eq!((error.line(), error.sku()), (Some(2), Some("TEE")));
    }
    assert_eq!(inventory.get("TEE").await.unwrap().version, 0);
}

#[tokio::test]
async fn levels_has_each_existing_record_once_and_limits_their_number() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    let outlet = RecordName::sku("TEE").warehouse(2);
    let shirts = inventory.create("TEE", 10).await.unwrap();
    inventory.create(&outlet, 4).await.unwrap();
    inventory.rename_sku("TEE", "SHIRT").await.unwrap();

    let missing = RecordName::sku("TEE").warehouse(3);
    let names = [
        outlet,
        "TEE".into(),
        "SHIRT".into(),
        shirts.key.into(),
        "CAP".into(),
        missing,
    ];
    let levels = inventory.levels(&names).await.unwrap();
    let shown = levels
        .iter()
        .map(|found| (found.sku.as_ref().unwrap().as_str(), found.item.stock()));
    assert_eq!(Vec::from_iter(shown), [("SHIRT", 10), ("SHIRT", 4)]);

    assert_eq!(inventory.levels(["TEE"; 1_000]).await.unwrap().len(), 1);
    let too_many = inventory.levels(["TEE"; 1_001]).await.unwrap_err();
    assert_eq!(too_many.code(), "invalid_request");
}

/// The calls are spawned, as in a web handler, because the compiler then asks more of their types.
#[tokio::test]
async fn calls_take_borrowed_carts_and_the_ids_of_records() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    let handler = tokio::spawn(async move {
        let cart = vec![("TEE".to_owned(), 2), ("MUG".to_owned(), 3)];
        let shirts = inventory.create_all(&cart).await.unwrap()[0].record;
        let other_size = NewRecord::new("TEE-L", 1).product(shirts.product_id);
        inventory.create_all([other_size]).await.unwrap();
        let product = Selection::product(shirts.product_id).warehouse(shirts.key.warehouse_id);
        let sizes = inventory.list(&product, None, PageSize::default()).await;
        assert_eq!(sizes.unwrap().items.len(), 2);

        let order = inventory.order("1");
        order.lock(&cart).await.unwrap();
        // The quantity's type must stay inferable.
        let lines = [("TEE", 2_u32.into()), ("MUG", 3_u32.into())];
        let paid = order.reserve().lines(lines).await.unwrap();
        let retry = order.reserve().lines(lines).request_id(&paid.request_id);
        assert!(retry.await.unwrap().replayed);
        let levels = inventory.levels(cart.iter().map(|(sku, _)| sku)).await;
        Vec::from_iter(levels.unwrap().iter().map(|found| found.item.reserved()))
    });
    assert_eq!(handler.await.unwrap(), [2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_waits_beyond_the_timeout_until_a_change_comes_or_its_wait_is_over() {
    let backend = Backend::sqlite().await;
    let timeout = Duration::from_secs(2);
    let builder = Inventory::builder(&backend.url).timeout(timeout);
    let (follower, writer) = (builder.open().await.unwrap(), open(&backend).await);
    let start = ChangeCursor::default();

    // A follower with a short wait must not spin.
    let (began, wait) = (Instant::now(), Duration::from_millis(30));
    let empty = follower.changes(&start, wait).await.unwrap();
    assert!(empty.items.is_empty() && began.elapsed() >= wait);

    let mut page = std::pin::pin!(follower.changes(&empty.next, Duration::MAX));
    let early = tokio::time::timeout(timeout + wait, &mut page).await;
    assert!(early.is_err(), "{early:?}");
    writer.create("TEE", 3).await.unwrap();
    let page = page.await.unwrap();
    assert_eq!(page.items[0].sku.as_deref(), Some("TEE"));
    assert_eq!(page.items[0].item.entry.after.stock(), 3);
}

#[tokio::test]
async fn a_payment_with_its_items_in_another_sequence_is_a_retry() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    let [a, b, c] = [("A", 1), ("B", 2), ("C", 3)];
    inventory.create_all([a, b, c]).await.unwrap();
    let order = inventory.order("1");
    order.lock([a, b, c]).await.unwrap();
    let pay = |lines: &[(&str, u64)], reference| {
        order
            .reserve()
            .lines(lines)
            .reference(reference)
            .request_id("paid")
    };
    let first = pay(&[b, c, a], "pay-1").await.unwrap();

    for lines in [
        [a, b, c],
        [a, c, b],
        [b, a, c],
        [b, c, a],
        [c, a, b],
        [c, b, a],
    ] {
        let retry = pay(&lines, "pay-1").await.unwrap();
        assert!(retry.replayed && retry.records == first.records);
    }
    for other in [
        pay(&[a, b, c], "pay-2"),
        pay(&[a, b], "pay-1"),
        pay(&[a, b, c, a], "pay-1"),
        pay(&[a, ("B", 3), ("C", 2)], "pay-1"),
    ] {
        assert_eq!(other.await.unwrap_err().code(), "request_conflict");
    }
}
