//! Writes work again within seconds after a failover of the database.

use std::time::Duration;

use stock::{Id, StockKey};
use testkit::{Proxy, RedisServer, SqlServer, eventually_within};

use crate::servers::store::server_settings::both;
use crate::support::backends::migrated;
use crate::support::deployment::{Instance, settings};
use crate::support::load::Load;
use crate::support::records::{self, lock};

const SECOND: Duration = Duration::from_secs(1);

/// A primary database and its replica.
async fn primary_and_replica() -> (SqlServer, SqlServer) {
    let server = async |id: &str| {
        let builder = SqlServer::builder()
            .arg(format!("--server-id={id}"))
            .arg("--log-bin=changes");
        builder
            .arg("--binlog-format=ROW")
            .arg("--log-slave-updates")
            .start()
            .await
            .unwrap()
    };
    let (primary, replica) = (server("1").await, server("2").await);
    for statement in [
        "CREATE USER 'stock'@'%' IDENTIFIED BY ''",
        "GRANT ALL ON test.* TO 'stock'@'%'",
        "CREATE USER 'copy'@'%' IDENTIFIED BY ''",
        "GRANT REPLICATION SLAVE ON *.* TO 'copy'@'%'",
    ] {
        primary.query("", statement).await.unwrap();
    }
    let port = primary.port();
    let follow = format!(
        "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT={port}, MASTER_USER='copy', MASTER_PASSWORD='', \
         MASTER_LOG_FILE='changes.000001', MASTER_LOG_POS=4"
    );
    for statement in [
        "DROP DATABASE test",
        &follow,
        "SET GLOBAL read_only = ON",
        "START SLAVE",
    ] {
        replica.query("", statement).await.unwrap();
    }
    (primary, replica)
}

/// Makes the replica the new primary, like a managed database. The old primary keeps its
/// connections and refuses writes.
async fn fail_over(primary: &SqlServer, replica: &SqlServer, address: &Proxy) {
    primary
        .query("", "SET GLOBAL read_only = ON")
        .await
        .unwrap();
    let position = primary.query("", "SHOW MASTER STATUS").await.unwrap();
    let (file, offset) = (
        position[0][0].clone().unwrap(),
        position[0][1].clone().unwrap(),
    );
    replica
        .query(
            "",
            &format!("SELECT MASTER_POS_WAIT('{file}', {offset}, 10)"),
        )
        .await
        .unwrap();
    replica.query("", "STOP SLAVE").await.unwrap();
    replica
        .query("", "SET GLOBAL read_only = OFF")
        .await
        .unwrap();
    address.lead_to(replica.addr());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_fails_over_behind_one_address_is_used_again_within_ten_seconds() {
    let (primary, replica) = primary_and_replica().await;
    let address = Proxy::start(primary.addr()).await;
    let nodes = RedisServer::fleet(3).await.unwrap();
    let settings = settings(&format!("mysql://stock@{}/test", address.addr()), &nodes);
    let instance = Instance::start(&settings).await;
    let load = Load::start(instance.service.url()).await;
    load.until_answered(100).await;
    fail_over(&primary, &replica, &address).await;
    load.until_no_failures_for(2 * SECOND, 10 * SECOND).await;
    load.end().await;
}

/// The old primary becomes read-only and keeps its connections. New connections lead to the new
/// primary.
#[tokio::test(flavor = "multi_thread")]
async fn writes_move_to_the_new_primary_within_seconds_after_the_old_turns_read_only() {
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
            .create(Id::new(1).unwrap(), key, records::quantity(1_000))
            .await
            .unwrap();
    }
    let balancer = Proxy::start(old.addr()).await;
    let url = format!("mysql://clerk:hush@{}/test", balancer.addr());
    let repositories = both(&url).await;
    for repository in &repositories {
        // Several connections. The first one finds out that the server is read-only.
        let (first, second) = (
            repository.store().begin().await.unwrap(),
            repository.store().begin().await.unwrap(),
        );
        first.rollback().await;
        second.rollback().await;
        repository.change(lock(key, 1)).await.unwrap();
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
    balancer.lead_to(new.addr());
    for repository in &repositories {
        eventually_within(Duration::from_secs(5), async || {
            repository.change(lock(key, 1)).await.is_ok()
        })
        .await;
        repository.store().check_schema().await.unwrap();
    }
}
