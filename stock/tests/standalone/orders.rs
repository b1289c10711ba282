//! Orders and write-offs through `Inventory`.

use std::time::Duration;

use stock::{Inventory, Line, PageSize};
use tempfile::TempDir;

use crate::support::records::levels_of;

/// An inventory with 10 shirts and 5 mugs.
async fn shop(folder: &TempDir) -> Inventory {
    let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    let inventory = Inventory::builder(&url).open().await.unwrap();
    inventory.create("TEE-M", 10).await.unwrap();
    inventory.create("MUG", 5).await.unwrap();
    inventory
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_locked_extended_reserved_released_and_unlocked_through_the_library() {
    let folder = TempDir::new().unwrap();
    let inventory = shop(&folder).await;
    let order = inventory.order("42");
    let place = || {
        order
            .lock([("TEE-M", 2)])
            .expires_in(Duration::from_millis(900_500))
    };
    assert_eq!(
        levels_of(&place().request_id("42-lock").await.unwrap()),
        [(8, 2, 0)]
    );
    assert!(place().request_id("42-lock").await.unwrap().replayed);
    order.extend(Duration::from_mins(10)).await.unwrap();
    assert_eq!(levels_of(&order.reserve().await.unwrap()), [(8, 0, 2)]);
    assert_eq!(
        levels_of(&order.release().reason("returned").await.unwrap()),
        [(10, 0, 0)]
    );
    place().await.unwrap();
    assert_eq!(levels_of(&order.unlock().await.unwrap()), [(10, 0, 0)]);
    assert_eq!(order.deduct().await.unwrap_err().code(), "hold_not_found");

    let log = inventory
        .log("TEE-M", None, PageSize::default())
        .await
        .unwrap();
    assert_eq!(log.items[1].item.entry.expires_in.unwrap().get(), 901);
    assert_eq!(
        log.items[2]
            .item
            .entry
            .note
            .reason
            .as_ref()
            .unwrap()
            .as_str(),
        "returned"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_order_reports_the_number_of_its_failing_line() {
    let folder = TempDir::new().unwrap();
    let inventory = shop(&folder).await;
    for (line, code) in [
        (Line::new("MUG", 6), "insufficient_stock"),
        (
            Line::new("MUG", 1).warehouses([3, 0]).keep(5),
            "insufficient_stock",
        ),
        (Line::new("MUG", 1).warehouses([]), "invalid_request"),
        (Line::new("MUG", 0), "invalid_quantity"),
        (Line::new("HAT", 1), "not_found"),
    ] {
        let error = inventory
            .order("42")
            .lock([Line::new("TEE-M", 1), line])
            .await
            .unwrap_err();
        assert_eq!(
            (error.code().name(), error.line()),
            (code, Some(2)),
            "{error}"
        );
    }
    assert_eq!(inventory.get("TEE-M").await.unwrap().version, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn added_and_removed_units_change_the_stock_and_invalid_removals_are_rejected() {
    let folder = TempDir::new().unwrap();
    let inventory = shop(&folder).await;
    inventory
        .add("MUG", 2)
        .reference("delivery 7")
        .await
        .unwrap();
    for _ in 0..2 {
        let record = inventory
            .remove("MUG", 3)
            .reason("broken")
            .request_id("a")
            .await;
        assert_eq!(record.unwrap().levels.stock(), 4);
    }
    assert_eq!(
        inventory.remove("MUG", 5).await.unwrap_err().code(),
        "insufficient_stock"
    );
    assert_eq!(
        inventory
            .remove("MUG", 1)
            .reason("")
            .await
            .unwrap_err()
            .code(),
        "invalid_request"
    );
}
