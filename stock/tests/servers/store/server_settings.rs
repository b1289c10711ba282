//! Servers with unusual settings, versions and passwords.

use std::assert_matches;
use std::sync::Arc;

use futures_util::future::join_all;
use stock::internals::repository::{Engine, StockRepository};
use stock::internals::settings::{DEFAULT_LEASE_TTL, Settings};
use stock::internals::store::{self, LockNodes, Locking, StoreError, StoreOptions};
use stock::{Request, RequestId};
use testkit::SqlServer;

use crate::support::backends::{Backend, leased, sim_locks};
use crate::support::records::{self, lock};

/// Both repositories that write to the database, each with its own connections.
pub(crate) async fn both(url: &str) -> [Arc<dyn StockRepository>; 2] {
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    [
        Arc::new(Engine::row_lock(store)),
        Arc::new(Engine::group_commit(leased(url).await, Some(sim_locks()))),
    ]
}

/// Every session sets the variables that it needs. Otherwise changes would be answered and lost,
/// for example with `autocommit=0`.
#[tokio::test(flavor = "multi_thread")]
async fn confirmed_changes_survive_a_database_restart_with_unusual_server_defaults() {
    let backend = Backend::own_server().await;
    for setting in [
        "autocommit = 0",
        "completion_type = CHAIN",
        "tx_isolation = 'SERIALIZABLE'",
        "tx_read_only = 1",
        "innodb_snapshot_isolation = 1",
        "sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES,ORACLE'",
        "time_zone = '+05:00'",
        "sql_select_limit = 1",
        "sql_safe_updates = 1",
        "max_join_size = 1",
        "unique_checks = 0",
    ] {
        backend
            .server()
            .query("", &format!("SET GLOBAL {setting}"))
            .await
            .unwrap();
    }
    let repositories = both(&backend.url).await;
    let keys = [
        records::make(repositories[0].as_ref(), 10).await,
        records::make(repositories[1].as_ref(), 10).await,
    ];
    for repository in &repositories {
        for key in keys {
            repository.change(lock(key, 1)).await.unwrap();
        }
        repository
            .apply(Request::batch(keys.map(|key| lock(key, 1)).into()))
            .await
            .unwrap();
    }
    // This statement has no explicit transaction.
    let nodes = LockNodes::new(["redis://10.0.0.1"], DEFAULT_LEASE_TTL);
    assert_eq!(
        repositories[0]
            .store()
            .agree_on_lock_nodes(&nodes)
            .await
            .unwrap(),
        nodes
    );
    backend.server().restart().await.unwrap();
    for key in keys {
        assert_eq!(
            records::reconciled_audit(backend.store.as_ref(), key)
                .await
                .record
                .version,
            4
        );
    }
}

/// With `unique_checks = 0` a server does not look for duplicates in those parts of an index that
/// are not in its memory.
#[tokio::test(flavor = "multi_thread")]
async fn a_retry_is_recognised_even_if_the_server_disables_unique_checks() {
    let builder = SqlServer::builder()
        .arg("--innodb-buffer-pool-size=8M")
        .arg("--loose-innodb-change-buffering=all");
    let backend = Backend::on(builder.start().await.unwrap()).await;
    backend
        .server()
        .query("", "SET GLOBAL unique_checks = 0")
        .await
        .unwrap();
    let [_, repository] = both(&backend.url).await;
    let key = records::make(repository.as_ref(), 10_000).await;
    let requests: Vec<_> = (0..3_000)
        .map(|_| Request::one(lock(key, 1)).id(RequestId::generate()))
        .collect();
    for answer in join_all(
        requests
            .iter()
            .map(|request| repository.apply(request.clone())),
    )
    .await
    {
        answer.unwrap();
    }
    // Takes all of the server's memory.
    backend
        .run_sql("CREATE TABLE others AS SELECT seq, REPEAT('x', 8000) FROM seq_1_to_2000")
        .await;
    for request in &requests[..20] {
        assert!(
            repository.apply(request.clone()).await.unwrap().replayed,
            "it was carried out twice"
        );
    }
}

/// A statement may take a second, and the row is locked for longer.
#[tokio::test(flavor = "multi_thread")]
async fn exceeding_max_statement_time_is_reported_as_a_store_conflict() {
    let backend = Backend::own_server().await;
    backend
        .server()
        .query("", "SET GLOBAL max_statement_time = 1")
        .await
        .unwrap();
    let key = records::make(backend.row_lock().as_ref(), 10).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[key]).await.unwrap();
    let error = both(&backend.url).await[0]
        .change(lock(key, 1))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    holder.rollback().await;
}

/// InnoDB refuses all writes of these transactions with `binlog_format=STATEMENT`.
#[tokio::test(flavor = "multi_thread")]
async fn binlog_format_statement_is_overridden_or_reported_at_startup() {
    let server = SqlServer::builder()
        .arg("--log-bin=binlog")
        .arg("--binlog-format=STATEMENT")
        .start()
        .await
        .unwrap();
    let backend = Backend::on(server).await;
    let key = records::make(backend.row_lock().as_ref(), 10).await;
    for repository in both(&backend.url).await {
        repository.change(lock(key, 1)).await.unwrap();
    }
    backend
        .server()
        .query("", "CREATE USER clerk@'%' IDENTIFIED BY 'hush'")
        .await
        .unwrap();
    let database = backend.database().name();
    backend
        .server()
        .query("", &format!("GRANT ALL ON {database}.* TO clerk@'%'"))
        .await
        .unwrap();
    let error = store::open(&backend.url.replace("root@", "clerk:hush@").parse().unwrap())
        .await
        .unwrap_err();
    let error = format!("{:#}", anyhow::Error::from(error));
    assert!(
        error.contains("binlog_format is STATEMENT") && error.contains("ROW"),
        "{error}"
    );
}

/// In a URL, these characters would need percent-encoding.
#[tokio::test(flavor = "multi_thread")]
async fn the_database_password_variable_needs_no_percent_encoding() {
    let backend = Backend::own_server().await;
    let password = "a/b?c#d%25@e:f";
    backend
        .server()
        .query(
            "",
            &format!("CREATE USER clerk@'%' IDENTIFIED BY '{password}'"),
        )
        .await
        .unwrap();
    backend
        .server()
        .query("", "GRANT ALL ON *.* TO clerk@'%'")
        .await
        .unwrap();
    let url = backend.url.replace("root@", "clerk@");
    let settings =
        Settings::from_variables(&[("DATABASE_URL", &url), ("DATABASE_PASSWORD", password)])
            .unwrap();
    store::open(&settings.database().unwrap())
        .await
        .unwrap()
        .check_schema()
        .await
        .unwrap();
}

/// A server that is too old is refused at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_server_that_is_too_old_is_rejected_with_its_version() {
    let server = SqlServer::builder()
        .arg("--version=10.5.29-MariaDB")
        .start()
        .await
        .unwrap();
    for store_options in [
        StoreOptions::default(),
        StoreOptions {
            locking: Locking::Leases,
            ..StoreOptions::default()
        },
    ] {
        let error = store::open_with(&server.url("test").parse().unwrap(), store_options)
            .await
            .unwrap_err();
        assert_matches!(&error, StoreError::TooOld { found, .. } if found.contains("10.5.29"));
        assert_eq!(error.code(), "store_too_old");
    }
}
