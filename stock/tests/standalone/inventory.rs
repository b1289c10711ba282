//! Opening and closing an inventory.

mod calls;
mod manual;
mod rejections;

use std::sync::Arc;
use std::time::Duration;

use stock::internals::instance::instance_of;
use stock::{Inventory, OrderSelection, PageSize, RepositoryKind, Request, Selection};
use testkit::eventually;

use crate::support::backends::{Backend, sim_locks};
use crate::support::inventory::open;
use crate::support::records::lock;

#[tokio::test]
async fn an_invalid_inventory_setting_is_rejected_with_its_builder_name() {
    let server = || Inventory::builder("mysql://shop:secret@localhost/shop");
    for (builder, named) in [
        (
            Inventory::builder("postgres://shop:secret@localhost/shop"),
            "no supported scheme",
        ),
        (server().repository(RepositoryKind::Resident), "`locks`"),
        (
            server()
                .locks(sim_locks())
                .repository(RepositoryKind::Resident),
            "`cache`",
        ),
        (
            Inventory::builder("sqlite:unused.db").repository(RepositoryKind::Resident),
            "`locks`",
        ),
        (server().timeout(Duration::ZERO), "`timeout` is 0ns"),
        (server().timeout(Duration::MAX), "`timeout` is"),
        (server().connections(1), "`connections` is 1"),
        (
            server().connections(u32::MAX),
            "`connections` is 4294967295",
        ),
        (
            server().retention(Duration::from_secs(5)),
            "`retention` is 5s",
        ),
    ] {
        assert!(!format!("{builder:?}").contains("secret"));
        let error = builder.open().await.unwrap_err();
        let text = error.to_string();
        assert!(text.contains(named) && !text.contains("secret"), "{text}");
        assert_eq!(error.code(), "invalid_request");
    }
}

#[tokio::test]
async fn opening_a_database_without_tables_fails_if_migration_is_off() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}", folder.path().join("shop.db").display());
    let error = Inventory::builder(&url)
        .migrate(false)
        .open()
        .await
        .unwrap_err();
    assert_eq!(error.code(), "not_ready");
    assert!(!error.is_retryable());
    let said = format!("{:#}", anyhow::Error::from(error));
    assert!(
        said.contains("shop.db") && said.contains("migrate"),
        "{said}"
    );
}

#[tokio::test]
async fn an_inventory_uses_the_callers_redlock_and_does_not_close_it() {
    let (backend, redlock) = (Backend::sqlite().await, sim_locks());
    let builder = Inventory::builder(&backend.url).locks(redlock.clone());
    let inventory = builder.open().await.unwrap();
    let key = inventory.create("TEE", 5).await.unwrap().key;
    inventory.apply(Request::one(lock(key, 1))).await.unwrap();
    assert!(backend.store.read(key).await.unwrap().unwrap().fence > 0);

    let _own = redlock.lock("report").await.unwrap();
    assert!(inventory.close().await);
    assert!(inventory.apply(Request::one(lock(key, 1))).await.is_err());
    let _free = redlock.lock(key.lock_key()).await.unwrap();
}

#[tokio::test]
async fn a_dropped_inventory_leaves_no_task_holding_its_database() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    let store = Arc::downgrade(instance_of(&inventory).store());
    drop((inventory.clone(), inventory));
    eventually(async || store.upgrade().is_none()).await;
}

#[tokio::test]
async fn a_reused_request_id_is_a_conflict_even_with_an_unknown_sku() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    inventory.create("TEE", 5).await.unwrap();
    inventory.remove("TEE", 1).request_id("used").await.unwrap();
    for (id, code) in [("used", "request_conflict"), ("new", "not_found")] {
        let removed = inventory.remove("X", 1).request_id(id).await;
        assert_eq!(removed.unwrap_err().code(), code);
        let locked = inventory.order("1").lock([("X", 1)]).request_id(id).await;
        assert_eq!(locked.unwrap_err().code(), code);
    }
}

#[tokio::test]
async fn every_call_to_a_closed_inventory_says_so_and_is_not_retryable() {
    let backend = Backend::sqlite().await;
    let inventory = open(&backend).await;
    inventory.create("TEE", 5).await.unwrap();
    let cursor = inventory.latest_cursor().await.unwrap();
    let follower = inventory.changes(&cursor, Duration::MAX);
    let (waiting, is_closed) = tokio::join!(follower, inventory.close());
    assert!(is_closed);

    let size = PageSize::default();
    for error in [
        waiting.err(),
        inventory.get("TEE").await.err(),
        inventory.levels(["TEE"]).await.err(),
        inventory.create("MUG", 1).await.err(),
        inventory.add("TEE", 1).await.err(),
        inventory.order("1").lock([("TEE", 1)]).await.err(),
        inventory.order("1").status().await.err(),
        inventory.list(&Selection::all(), None, size).await.err(),
        inventory.log("TEE", None, size).await.err(),
        inventory.order_holds("1", None, None, size).await.err(),
        inventory
            .open_orders(&OrderSelection::all(), None, size)
            .await
            .err(),
        inventory.earlier_answer("1").await.err(),
        inventory.rename_sku("TEE", "SHIRT").await.err(),
        inventory.latest_cursor().await.err(),
        inventory.health().await.err(),
    ] {
        let error = error.unwrap();
        assert_eq!(error.to_string(), "the inventory is closed");
        assert_eq!(error.code(), "not_ready");
        assert_eq!((error.is_retryable(), error.retry_after()), (false, None));
    }
}

#[tokio::test]
async fn a_wrong_path_is_not_retryable_and_its_error_names_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("notes.txt"), "no database").unwrap();
    for (path, cause) in [
        ("missing/shop.db", "folder"),
        ("notes.txt", "not a database"),
    ] {
        let url = format!("sqlite:{}", folder.path().join(path).display());
        let error = Inventory::builder(&url).open().await.unwrap_err();
        assert!(!error.is_retryable(), "{error}");
        assert!(error.to_string().contains(cause), "{error}");
        assert!(format!("{error:?}").starts_with("Error { code: NotReady, message: "));
    }
}
