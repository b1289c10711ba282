//! Checks of an `Inventory` that hold with every kind of repository behind it.

use stock::internals::instance::instance_of;
use stock::{
    Change, Id, Inventory, NewRecord, Operation, OrderId, PageSize, RecordName, Request, Selection,
};

use crate::support::records::{lock, quantity, reconciled_audit};

/// No double has one of these ids, so any rounding shows.
pub(crate) async fn the_largest_ids_stay_exact(inventory: &Inventory) {
    let [variant, warehouse, product] = [0, 2, 4].map(|less| Id::MAX.get() - less);
    let name = RecordName::sku("SNOWFLAKE").warehouse(warehouse);
    let wanted = NewRecord::new(name.clone(), 10).variant(variant);
    let neighbour = NewRecord::new(RecordName::variant(variant - 1).warehouse(warehouse), 3);
    let created = inventory.create_all([wanted.product(product), neighbour]);
    let created = created.await.unwrap();
    let (key, neighbour) = (created[0].record.key, created[1].record.key);
    assert_eq!(
        (key.variant_id.get(), key.warehouse_id.get()),
        (variant, warehouse)
    );
    assert_eq!(inventory.key(name.clone()).await.unwrap(), key);

    let order = OrderId::new("42").unwrap();
    let pay = Change::new(key, Operation::Reserve, quantity(1)).order(order.clone());
    for changes in [
        vec![lock(key, 2).order(order.clone()), lock(neighbour, 1)],
        vec![pay],
        vec![lock(key, 1).order(order)],
    ] {
        let answer = inventory.apply(Request::batch(changes)).await.unwrap();
        assert_eq!(answer.records[0].product_id.get(), product);
    }

    let page = PageSize::default();
    let holds = inventory
        .open_holds(name.clone(), None, page)
        .await
        .unwrap()
        .items;
    let hold = &holds[0].item;
    assert_eq!(
        (holds.len(), hold.key, hold.held.locked, hold.held.reserved),
        (1, key, 2, 1)
    );
    assert_eq!(holds[0].sku.as_ref().unwrap().as_str(), "SNOWFLAKE");
    let log = inventory.log(name.clone(), None, page).await.unwrap().items;
    assert_eq!(
        log.iter()
            .map(|found| found.item.entry.key)
            .collect::<Vec<_>>(),
        [key; 4]
    );
    let record = inventory.get(name).await.unwrap();
    assert_eq!((record.product_id.get(), record.available()), (product, 7));
    for selection in [
        Selection::product(product),
        Selection::variant(variant),
        Selection::variants([variant]),
    ] {
        let selection = selection.warehouse(warehouse);
        let found = inventory.list(&selection, None, page).await.unwrap().items;
        assert_eq!(
            found.iter().map(|found| found.item.key).collect::<Vec<_>>(),
            [key]
        );
    }
    reconciled_audit(instance_of(inventory).store(), key).await;
}

/// Several lines name one record, and only their order says which of them is refused.
pub(crate) async fn a_refusal_names_its_line(inventory: &Inventory) {
    let plenty = inventory.create("PLENTY", 100).await.unwrap().key;
    let scarce = inventory.create("SCARCE", 2).await.unwrap().key;
    let missing = inventory
        .key(RecordName::sku("PLENTY").warehouse(9))
        .await
        .unwrap();
    for (keys, code, line) in [
        (
            vec![plenty, scarce, scarce, scarce, scarce],
            "insufficient_stock",
            4,
        ),
        (vec![plenty, plenty, missing], "not_found", 3),
    ] {
        let changes = keys.iter().map(|key| lock(*key, 1)).collect();
        let error = inventory.apply(Request::batch(changes)).await.unwrap_err();
        assert_eq!(
            (error.code().name(), error.line()),
            (code, Some(line)),
            "{error}"
        );
    }
    let lines = [("SCARCE", 1), ("PLENTY", 1), ("SCARCE", 2), ("SCARCE", 2)];
    let error = inventory.order("7").lock(lines).await.unwrap_err();
    assert_eq!(error.line(), Some(3), "{error}");
    assert_eq!(inventory.get("PLENTY").await.unwrap().available(), 100);
}
