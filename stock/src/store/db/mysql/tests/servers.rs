//! The settings of sessions.

use std::collections::HashMap;
use std::time::Instant;

use sqlx::{AssertSqlSafe, Executor as _, Row as _};
use testkit::{Proxy, SqlDatabase, eventually};
use tokio::time::{sleep, sleep_until};

use crate::store::db::mysql::connect::SessionSetup;
use crate::store::db::mysql::pool::{LastServerRejection, MAX_IDLE_WITHOUT_PING};
use crate::store::db::mysql::*;
use crate::store::{DatabaseUrl, Locking};

fn writers(url: &MySqlUrl, store_options: StoreOptions) -> MySqlPool {
    let setup = SessionSetup {
        store_options,
        purpose: PoolPurpose::Transactions,
        ..SessionSetup::default()
    };
    pool::new_pool(&url.options, setup, LastServerRejection::default())
}

/// Other instances rely on these settings too: how long a stopped process keeps its rows, and how
/// long writers wait.
#[tokio::test(flavor = "multi_thread")]
async fn mysql_write_sessions_get_their_timeouts_sql_mode_and_isolation_level() {
    let database = SqlDatabase::shared().await.unwrap();
    let DatabaseUrl::MySql(url) = database.url().parse().unwrap() else {
        panic!("it is MySQL")
    };
    let lease = Duration::from_secs(2);
    for (store_options, silence, lock_wait) in [
        (StoreOptions::default(), "11", "5"),
        (
            StoreOptions {
                locking: Locking::Leases,
                ..StoreOptions::default()
            },
            "11",
            "1",
        ),
        (
            StoreOptions {
                lease,
                ..StoreOptions::default()
            },
            "3",
            "5",
        ),
    ] {
        let pool = writers(&url, store_options);
        let mut session = pool.acquire().await.unwrap();
        let rows = session.fetch_all("SHOW SESSION VARIABLES").await.unwrap();
        let variables: HashMap<String, String> =
            rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        let is = |name: &str, value: &str| {
            assert_eq!(variables[name], value, "{name} of {store_options:?}");
        };
        is("wait_timeout", silence);
        is("innodb_lock_wait_timeout", lock_wait);
        is("sql_mode", "STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION");
        is("autocommit", "OFF");
        let isolation = variables
            .get("transaction_isolation")
            .or(variables.get("tx_isolation"));
        assert_eq!(isolation.unwrap(), "READ-COMMITTED");
    }
}

/// Acquires a connection just after sqlx has checked idle timeouts, when all connections look as if
/// they were just used.
#[tokio::test]
async fn the_mysql_pool_replaces_connections_that_all_broke_while_idle() {
    let database = SqlDatabase::shared().await.unwrap();
    let proxy = Proxy::start(database.server().addr()).await;
    let DatabaseUrl::MySql(url) = database.url_through(&proxy).parse().unwrap() else {
        panic!("it is MySQL")
    };
    for is_in_use in [false, true] {
        let store_options = StoreOptions {
            lease: Duration::from_secs(4),
            ..StoreOptions::default()
        };
        let pool = writers(&url, store_options);
        let idle_check = Instant::now() + pool.options().get_idle_timeout().unwrap();
        drop(tokio::try_join!(pool.acquire(), pool.acquire()).unwrap());
        eventually(async || pool.num_idle() == pool.size() as usize).await;
        proxy.reset_connections();
        sleep(MAX_IDLE_WITHOUT_PING).await;
        let replacement = if is_in_use {
            Some(pool.acquire().await.unwrap())
        } else {
            None
        };
        sleep_until((idle_check + MAX_IDLE_WITHOUT_PING / 5).into()).await;
        drop(replacement);
        sleep(MAX_IDLE_WITHOUT_PING / 5).await;
        pool.execute("SELECT 1")
            .await
            .unwrap_or_else(|error| panic!("pool in use: {is_in_use}: {error}"));
    }
}

/// A second address of one server stands for a copy of its disk, which has the same name.
#[tokio::test]
async fn a_move_to_another_host_with_the_same_server_name_is_a_setback() {
    let database = SqlDatabase::shared().await.unwrap();
    let proxy = Proxy::start(database.server().addr()).await;
    let data_loss = DataLossSignal::default();
    let reports = data_loss.subscribe();
    for (url, is_setback) in [
        (database.url(), false),
        (database.url(), false),
        (database.url_through(&proxy), true),
    ] {
        let DatabaseUrl::MySql(url) = url.parse().unwrap() else {
            panic!("it is MySQL")
        };
        let [writes, _] = open(&url, StoreOptions::default(), &data_loss)
            .await
            .unwrap();
        writes.acquire().await.unwrap();
        assert_eq!(reports.has_changed().unwrap(), is_setback);
    }
}

/// The server raises the errors with which clusters respond to `GET_LOCK`.
#[tokio::test]
async fn a_cluster_that_rejects_get_lock_is_distinguished_from_other_sql_errors() {
    let database = SqlDatabase::shared().await.unwrap();
    let mut connection = MySqlConnection::connect(&database.url()).await.unwrap();
    for (number, text, is_rejection) in [
        (
            1105,
            "Percona-XtraDB-Cluster prohibits use of GET_LOCK",
            true,
        ),
        (1235, "not yet supported: GET_LOCK in cluster", true),
        (1105, "Unknown error", false),
        (1064, "syntax error near GET_LOCK", false),
    ] {
        let raise =
            format!("SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = {number}, MESSAGE_TEXT = '{text}'");
        let error = connection.execute(AssertSqlSafe(raise)).await.unwrap_err();
        assert_eq!(
            topology::rejects_named_locks(&error),
            is_rejection,
            "{text}"
        );
    }
}
