//! Settings with which an instance does not start.

use stock::internals::instance::{Instance, Mode};
use stock::internals::settings::SettingsError;
use testkit::PATIENCE;

use crate::support::service::config;

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_fails_to_start_if_its_lock_nodes_differ_from_the_stored_ones() {
    let folder = tempfile::tempdir().unwrap();
    let database = format!("sqlite:{}", folder.path().join("stock.db").display());
    let first = Instance::open(&config(&[("DATABASE_URL", &database)]), Mode::Service)
        .await
        .unwrap();
    first.close(PATIENCE).await;
    let others = [
        ("DATABASE_URL", &*database),
        ("REDLOCK_NODES", "redis://:hush@127.0.0.1:1"),
    ];
    let refused = Instance::open(&config(&others), Mode::Service)
        .await
        .unwrap_err();
    let message = refused.downcast::<SettingsError>().unwrap().to_string();
    for part in [
        "REDLOCK_NODES",
        "last used without REDLOCK_NODES",
        "stock locks adopt",
    ] {
        assert!(message.contains(part), "{message}");
    }
    assert!(!message.contains("hush"), "{message}");
    let row_lock = [others[0], others[1], ("STOCK_REPOSITORY", "row-lock")];
    Instance::open(&config(&row_lock), Mode::Service)
        .await
        .unwrap();
}

#[tokio::test]
async fn an_instance_fails_to_start_with_incompatible_settings() {
    for (settings, parts) in [
        (
            &[
                ("DATABASE_URL", "mysql://h/d"),
                ("STOCK_REPOSITORY", "resident"),
                ("REDIS_HOST", "h"),
            ][..],
            &["REDLOCK_NODES", "SQLite only"][..],
        ),
        (
            &[("STOCK_REPOSITORY", "resident")],
            &["STOCK_REPOSITORY", "resident", "REDIS_HOST"],
        ),
    ] {
        let refused = Instance::open(&config(settings), Mode::Service)
            .await
            .unwrap_err();
        let message = refused.downcast::<SettingsError>().unwrap().to_string();
        assert!(parts.iter().all(|part| message.contains(part)), "{message}");
    }
}
