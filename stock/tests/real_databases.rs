//! Databases as in deployments: with unusual settings, after a failover, during a backup, or migrated by a newer
//! version.

use crate::{backends, suite};

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use backends::{Backend, leased, migrated, sim_locks};
use futures_util::future::join_all;
use sqlx::{Connection as _, Executor as _, MySqlConnection};
use stock::instance::{Instance, Mode};
use stock::operation::{Id, Operation, StockKey};
use stock::repository::{Redlocked, RowLock, StockRepository};
use stock::request::{Change, Request, RequestId};
use stock::settings::{LEASE, Settings};
use stock::store::{self, Creation, LockNodes, StoreError};
use testkit::{Proxy, SqlServer, eventually};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

fn lock(key: StockKey) -> Change {
    Change::new(key, Operation::Lock, suite::quantity(1))
}

/// Both repositories that write to the database, each with its own connections.
async fn both(url: &str) -> [Arc<dyn StockRepository>; 2] {
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    [
        Arc::new(RowLock::new(store)),
        Arc::new(Redlocked::new(leased(url).await, sim_locks())),
    ]
}

/// Every session sets the variables that it needs. Otherwise changes would be answered and lost, for example with
/// `autocommit=0`.
#[tokio::test(flavor = "multi_thread")]
async fn answered_changes_survive_with_any_defaults_of_the_server() {
    let backend = Backend::mariadb().await;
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
        suite::make(repositories[0].as_ref(), 10).await,
        suite::make(repositories[1].as_ref(), 10).await,
    ];
    for repository in &repositories {
        for key in keys {
            repository.change(lock(key)).await.unwrap();
        }
        repository
            .apply(Request::batch(keys.map(lock).into()))
            .await
            .unwrap();
    }
    // This statement has no explicit transaction.
    let nodes = LockNodes::new(["redis://10.0.0.1"], LEASE);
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
            suite::explained(backend.store.as_ref(), key)
                .await
                .record
                .version,
            4
        );
    }
}

/// By default servers also lock the gaps between rows, so other clients cannot create records there.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_for_a_record_that_is_not_there_delays_no_new_record() {
    let backend = Backend::shared().await;
    let mut open = backend.store.begin().await.unwrap();
    assert_eq!(open.lock_rows(&[suite::fresh_key()]).await.unwrap(), []);
    backend
        .store
        .create(Id::new(1).unwrap(), suite::fresh_key(), suite::quantity(1))
        .await
        .unwrap();
    open.rollback().await;
}

/// With `unique_checks = 0` a server does not look for duplicates in those parts of an index that are not in its memory.
#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_request_is_recognised_with_any_defaults_of_the_server() {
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
    let key = suite::make(repository.as_ref(), 10_000).await;
    let requests: Vec<_> = (0..3_000)
        .map(|_| Request::one(lock(key)).id(RequestId::make()))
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
        .by_hand("CREATE TABLE others AS SELECT seq, REPEAT('x', 8000) FROM seq_1_to_2000")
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
async fn a_statement_that_takes_too_long_is_tried_again_later() {
    let backend = Backend::mariadb().await;
    backend
        .server()
        .query("", "SET GLOBAL max_statement_time = 1")
        .await
        .unwrap();
    let key = suite::make(backend.row_lock().as_ref(), 10).await;
    let mut holder = backend.store.begin().await.unwrap();
    holder.lock_rows(&[key]).await.unwrap();
    let error = both(&backend.url).await[0]
        .change(lock(key))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    holder.rollback().await;
}

/// Forwards connections to the present primary, like a balancer or a changed DNS name.
async fn balancer(writer: watch::Receiver<SocketAddr>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let writer = *writer.borrow();
            tokio::spawn(async move {
                let mut server = TcpStream::connect(writer).await.unwrap();
                let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
            });
        }
    });
    port
}

/// The old primary becomes read-only and keeps its connections. New connections lead to the new primary.
#[tokio::test(flavor = "multi_thread")]
async fn writes_work_again_seconds_after_a_failover() {
    let (old, new) = (
        SqlServer::start().await.unwrap(),
        SqlServer::start().await.unwrap(),
    );
    let key = StockKey::new(1, 0).unwrap();
    for server in [&old, &new] {
        server
            .query("", "CREATE USER clerk@'%' IDENTIFIED BY 'hush'")
            .await
            .unwrap();
        server
            .query("", "GRANT ALL ON test.* TO clerk@'%'")
            .await
            .unwrap();
        let store = migrated(&server.url("test")).await;
        store
            .create(Id::new(1).unwrap(), key, suite::quantity(1_000))
            .await
            .unwrap();
    }
    let (writer, writers) = watch::channel(old.addr());
    let url = format!(
        "mysql://clerk:hush@127.0.0.1:{}/test",
        balancer(writers).await
    );
    let repositories = both(&url).await;
    for repository in &repositories {
        // Several connections. The first one finds out that the server is read-only.
        let (first, second) = (
            repository.store().begin().await.unwrap(),
            repository.store().begin().await.unwrap(),
        );
        first.rollback().await;
        second.rollback().await;
        repository.change(lock(key)).await.unwrap();
    }
    old.query("", "SET GLOBAL read_only = 1").await.unwrap();
    for repository in &repositories {
        let error = repository.store().check_schema().await.unwrap_err();
        assert_eq!(
            error.code(),
            "store_read_only",
            "an instance that cannot write is not ready"
        );
    }
    writer.send(new.addr()).unwrap();
    for repository in &repositories {
        eventually(Duration::from_secs(5), async || {
            repository.change(lock(key)).await.is_ok()
        })
        .await;
        repository.store().check_schema().await.unwrap();
    }
}

/// A backup locks all tables for longer than the timeout. The client gets the answer that nothing has changed, and this
/// must stay true.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_was_refused_during_a_backup_does_not_appear_later() {
    let backend = Backend::mariadb().await;
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    backup.execute("FLUSH TABLES WITH READ LOCK").await.unwrap();
    let key = suite::fresh_key();
    let error = backend
        .store
        .create(Id::new(1).unwrap(), key, suite::quantity(1))
        .await
        .unwrap_err();
    assert_eq!(error.code(), "store_conflict", "{error:?}");
    backup.execute("UNLOCK TABLES").await.unwrap();
    backend
        .server()
        .transactions_ended(Duration::from_secs(10))
        .await
        .unwrap();
    assert_eq!(backend.store.read(key).await.unwrap(), None);
}

/// The connection breaks while the server carries out the COMMIT of a new record.
#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_may_have_been_made_is_called_unknown() {
    let backend = Backend::mariadb().await;
    let proxy = Proxy::start(backend.server().addr()).await;
    let url = backend.url.replace(
        &backend.server().port().to_string(),
        &proxy.addr().port().to_string(),
    );
    let store = store::open(&url.parse().unwrap()).await.unwrap();
    let mut backup = MySqlConnection::connect(&backend.url).await.unwrap();
    for stage in ["START", "FLUSH", "BLOCK_DDL", "BLOCK_COMMIT"] {
        backup
            .execute(sqlx::AssertSqlSafe(format!("BACKUP STAGE {stage}")))
            .await
            .unwrap();
    }
    let key = suite::fresh_key();
    let creating = tokio::spawn(async move {
        store
            .create(Id::new(1).unwrap(), key, suite::quantity(1))
            .await
    });
    let commits = "SELECT 1 FROM information_schema.processlist WHERE info = 'COMMIT'";
    eventually(Duration::from_secs(5), async || {
        !backend.by_hand(commits).await.is_empty()
    })
    .await;
    // The store cannot search for the record either.
    proxy.set(testkit::Mode::BlackHole);
    proxy.reset_connections();
    let error = creating.await.unwrap().unwrap_err();
    assert_eq!(error.code(), "outcome_unknown", "{error:?}");
    backup.execute("BACKUP STAGE END").await.unwrap();
    // The client repeats the request, and the record is there.
    let created = backend
        .store
        .create(Id::new(1).unwrap(), key, suite::quantity(1))
        .await
        .unwrap();
    assert!(matches!(
        created,
        Creation::Created(_) | Creation::Existing(_)
    ));
}

/// During an update the first new instance migrates the database, and old instances still work and start.
#[tokio::test(flavor = "multi_thread")]
async fn older_instances_work_on_a_newer_schema() {
    for backend in [Backend::sqlite().await, Backend::mariadb().await] {
        let migration = |number: u32, name: &str| {
            format!(
                "INSERT INTO _sqlx_migrations (version, description, success, checksum, execution_time) \
                 VALUES ({number}, '{name}', TRUE, '', 0)"
            )
        };
        assert!(!backend.store.check_schema().await.unwrap());
        backend
            .by_hand("ALTER TABLE product_stocks ADD COLUMN colour INTEGER NULL")
            .await;
        backend.by_hand(&migration(9_998, "colours")).await;
        assert!(backend.store.check_schema().await.unwrap(), "it is newer");
        let started = migrated(&backend.url).await;
        let repository = RowLock::new(started);
        let key = suite::make(&repository, 10).await;
        repository.change(lock(key)).await.unwrap();

        backend.by_hand(&migration(9_999, "breaking colours")).await;
        for refused in [
            backend.store.check_schema().await.map(drop),
            backend.store.migrate().await,
        ] {
            let error = refused.unwrap_err();
            assert!(matches!(error, StoreError::NewerSchema { .. }), "{error:?}");
            assert!(
                error.to_string().contains("9999 breaking colours"),
                "{error}"
            );
        }
    }
}

/// InnoDB refuses all writes of these transactions with `binlog_format=STATEMENT`.
#[tokio::test(flavor = "multi_thread")]
async fn a_binary_log_of_statements_is_avoided_or_named_at_the_start() {
    let server = SqlServer::builder()
        .arg("--log-bin=binlog")
        .arg("--binlog-format=STATEMENT")
        .start()
        .await
        .unwrap();
    let backend = Backend::on(server).await;
    let key = suite::make(backend.row_lock().as_ref(), 10).await;
    for repository in both(&backend.url).await {
        repository.change(lock(key)).await.unwrap();
    }
    backend
        .server()
        .query("", "CREATE USER clerk@'%' IDENTIFIED BY 'hush'")
        .await
        .unwrap();
    let database = backend.url.rsplit('/').next().unwrap();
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
async fn a_password_may_have_any_characters_in_a_variable_of_its_own() {
    let backend = Backend::mariadb().await;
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

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_removes_old_log_entries_and_closed_holds_by_itself() {
    let backend = Backend::sqlite().await;
    let key = suite::make(backend.row_lock().as_ref(), 10).await;
    let id = RequestId::make();
    backend
        .row_lock()
        .apply(Request::one(lock(key)).id(id.clone()))
        .await
        .unwrap();
    let variables = [
        ("DATABASE_URL", backend.url.as_str()),
        ("STOCK_REPOSITORY", "row-lock"),
    ];
    let mut settings = Settings::from_variables(&variables).unwrap();
    settings.retention = Some(Duration::ZERO);
    let instance = Instance::open(&settings, Mode::Service).await.unwrap();
    let ids = [id];
    eventually(Duration::from_secs(5), async || {
        backend.store.find_requests(&ids).await.unwrap().is_empty()
    })
    .await;
    assert_eq!(
        suite::explained(backend.store.as_ref(), key)
            .await
            .pruned_version,
        1
    );
    instance.close(Duration::from_secs(5)).await;
}
