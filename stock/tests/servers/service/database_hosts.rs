//! Which host of the database an instance uses, and what its metrics say of each.

use std::assert_matches;
use std::time::Instant;

use serde_json::json;
use stock::StockKey;
use testkit::{PATIENCE, Proxy, RedisServer, Reply, SqlServer, eventually};

use crate::support::backends::{migrated, open};
use crate::support::cluster::{confirm, demote};
use crate::support::program::Service;
use crate::support::records::quantity;
use crate::support::service::Client;

const WRITABLE: &str = "stock_database_writable";

/// Starts a server with the tables, and a user who may not write while it is read-only.
async fn server() -> SqlServer {
    let server = SqlServer::start().await.unwrap();
    migrated(&server.url("test")).await;
    let user = "CREATE USER clerk@'%'; GRANT ALL ON test.* TO clerk@'%'";
    server.query("", user).await.unwrap();
    server
}

fn url(servers: &[&SqlServer]) -> String {
    let hosts: Vec<_> = servers.iter().map(|it| it.addr().to_string()).collect();
    format!("mysql://clerk@{}/test", hosts.join(","))
}

async fn serve(servers: &[&SqlServer]) -> Service {
    Service::start(&[("DATABASE_URL", &url(servers))]).await
}

async fn set_read_only(server: &SqlServer, value: &str) {
    let statement = format!("SET GLOBAL read_only = {value}");
    server.query("", &statement).await.unwrap();
}

/// The gauge that says whether this server is up.
pub(super) fn up(server: &SqlServer) -> String {
    format!(r#"stock_database_up{{host="{}"}}"#, server.addr())
}

/// Waits until a gauge exists, and has this value.
pub(super) async fn until_gauge(service: &Service, name: &str, value: u8) {
    let expected = format!("{name} {value}");
    println!("waiting for {expected}");
    eventually(async || {
        let metrics = service.get("/metrics").await.text().await.unwrap();
        metrics.lines().any(|line| line == expected)
    })
    .await;
}

/// Starts two servers that each have the shop's last unit. Both are writable after a restart.
async fn servers_with_last_unit() -> (SqlServer, SqlServer) {
    let server = async || {
        let server = server().await;
        let key = StockKey::new(1, 0).unwrap();
        let store = open(&server.url("test")).await.unwrap();
        let created = store.create(key.variant_id, key, quantity(1));
        created.await.unwrap();
        server
    };
    tokio::join!(server(), server())
}

async fn buy(service: &Service, id: &str) -> u16 {
    let body = json!({"quantity": 1, "request_id": id});
    service.client.change(1, "lock", body).await.status
}

/// Waits until the instance refuses the only writable host, and returns the log line that says so.
async fn until_refused(service: &Service, server: &SqlServer) -> String {
    let reason = format!("{} takes writes but may be outdated", server.addr());
    service.logged(&reason, PATIENCE).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_primary_does_not_sell_while_its_successor_is_read_only() {
    let (former, successor) = servers_with_last_unit().await;
    set_read_only(&successor, "ON").await;
    let service = serve(&[&former, &successor]).await;
    former.kill().await.unwrap();
    set_read_only(&successor, "OFF").await;
    eventually(async || buy(&service, "first").await == 200).await;
    former.restart().await.unwrap();
    eventually(async || service.log().contains("a second host")).await;

    set_read_only(&successor, "ON").await;
    until_refused(&service, &former).await;
    assert_eq!(buy(&service, "second").await, 503);
    demote(&former).await;
    eventually(async || service.log().contains("takes writes; make the one")).await;
    set_read_only(&successor, "OFF").await;
    eventually(async || buy(&service, "second").await == 409).await;
}

/// The manual lets the operator restart the waiting instances, and that may be one at a time.
#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_resident_instance_does_not_keep_its_replacement_from_redis() {
    let (former, successor) = servers_with_last_unit().await;
    let redis = RedisServer::start().await.unwrap();
    let (url, port) = (url(&[&former, &successor]), redis.port().to_string());
    let settings = [
        ("DATABASE_URL", &*url),
        ("STOCK_REPOSITORY", "resident"),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &port),
        ("REDLOCK_NODES", &redis.url()),
        ("REDLOCK_RESTART_GUARD", "off"),
    ];
    let read_location = ["GET", "product_stock:owner:resident:location"];
    successor.kill().await.unwrap();
    let waiting = Service::start(&settings).await;
    let location = redis.command(&read_location).await.unwrap();
    assert_matches!(location, Reply::Text(_));
    former.kill().await.unwrap();
    successor.restart().await.unwrap();
    until_refused(&waiting, &successor).await;

    let has_lease = ["EXISTS", "product_stock:owner:resident:lease"];
    eventually(async || redis.command(&has_lease).await.unwrap() == Reply::Int(0)).await;
    assert_eq!(redis.command(&read_location).await.unwrap(), location);
    let replacement = Service::start(&settings).await;
    eventually(async || buy(&replacement, "first").await == 200).await;
    assert_eq!(buy(&waiting, "second").await, 503);
}

/// The instance starts after the failover, so it has never used the outdated host.
#[tokio::test(flavor = "multi_thread")]
async fn an_outdated_host_that_comes_up_first_after_a_power_cut_does_not_sell() {
    let (outdated, primary) = servers_with_last_unit().await;
    outdated.kill().await.unwrap();
    let service = serve(&[&outdated, &primary]).await;
    assert_eq!(buy(&service, "first").await, 200);
    primary.kill().await.unwrap();
    until_gauge(&service, &up(&primary), 0).await;
    outdated.restart().await.unwrap();
    until_gauge(&service, &up(&outdated), 1).await;
    assert_eq!(buy(&service, "second").await, 503);
    until_refused(&service, &outdated).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_promotion_by_a_restart_the_log_of_the_503_names_the_step_that_resumes_the_sale() {
    let (primary, replica) = servers_with_last_unit().await;
    set_read_only(&replica, "ON").await;
    let service = serve(&[&primary, &replica]).await;
    primary.kill().await.unwrap();
    replica.restart().await.unwrap();
    let error = until_refused(&service, &replica).await;
    let step = "make it read-only for two seconds";
    let place = |advice| error.find(advice).expect(advice);
    assert!(place(step) < place("read_only = ON"), "{error}");
    eventually(async || {
        assert_eq!(buy(&service, "first").await, 503);
        let names_step = |line: &str| line.contains("a request failed") && line.contains(step);
        service.log().lines().any(names_step)
    })
    .await;

    confirm(&replica).await;
    eventually(async || buy(&service, "first").await == 200).await;
}

/// `read_only` does not stop root. The connections to the old primary stay open.
#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_leaves_a_demoted_primary_behind_one_address() {
    let (old, new) = tokio::join!(server(), server());
    serve(&[&new]).await.client.make(1, 1_000).await;
    let address = Proxy::start(old.addr()).await;
    let url = format!("mysql://root@{}/test", address.addr());
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    service.client.make(1, 100).await;
    let buy = async || {
        service
            .client
            .change(1, "lock", json!({"quantity": 1}))
            .await
    };
    buy().await.ok();

    set_read_only(&old, "ON").await;
    buy().await.is_problem(503, "store_read_only");
    service.client.until_readyz_contains("degraded").await;
    until_gauge(&service, WRITABLE, 0).await;
    assert!(service.log().contains("read-only"), "{}", service.log());

    address.lead_to(new.addr());
    eventually(async || buy().await.body["stock"] == 1_000).await;
    let locked = old.query("test", "SELECT locked_stock FROM product_stocks");
    assert_eq!(locked.await.unwrap(), [[Some("1".to_owned())]]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_does_not_migrate_a_read_only_server() {
    let server = SqlServer::start().await.unwrap();
    set_read_only(&server, "ON").await;
    let store = open(&server.url("test")).await.unwrap();
    assert_eq!(store.migrate().await.unwrap_err().code(), "store_read_only");
    assert!(
        server
            .query("test", "SHOW TABLES")
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_instance_keeps_its_database_gauges_up_to_date() {
    let server = server().await;
    let service = serve(&[&server]).await;
    until_gauge(&service, WRITABLE, 1).await;
    set_read_only(&server, "ON").await;
    until_gauge(&service, WRITABLE, 0).await;
    until_gauge(&service, &up(&server), 1).await;
    server.kill().await.unwrap();
    until_gauge(&service, &up(&server), 0).await;
    server.restart().await.unwrap();
    until_gauge(&service, &up(&server), 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn health_checks_of_an_idle_instance_make_at_most_one_trial_commit_a_minute() {
    let server = server().await;
    let count =
        "CREATE TABLE trials (number BIGINT); CREATE TRIGGER counted AFTER UPDATE ON stock_facts
        FOR EACH ROW INSERT INTO trials VALUES (NEW.number)";
    server.query("test", count).await.unwrap();
    let service = serve(&[&server]).await;
    until_gauge(&service, WRITABLE, 1).await;
    let began = Instant::now();
    // Each check and each new probe tries an `UPDATE` that changes nothing.
    let updates = async || {
        let rows = server
            .query("", "SHOW GLOBAL STATUS LIKE 'Com_update'")
            .await;
        rows.unwrap()[0][1]
            .as_ref()
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    let before = updates().await;
    eventually(async || updates().await >= before + 2).await;
    eventually(async || {
        service.get("/readyz").await;
        updates().await >= before + 8
    })
    .await;
    let trials = server.query("test", "SELECT number FROM trials").await;
    assert!(trials.unwrap().len() as u64 <= began.elapsed().as_secs() / 58);
    let first = "SELECT 1 FROM stock_facts WHERE name = 'trial'";
    assert_eq!(server.query("test", first).await.unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_database_host_of_a_list_has_its_own_up_gauge() {
    let (first, second) = tokio::join!(server(), server());
    let service = serve(&[&first, &second]).await;
    // Both take writes, so the instance uses neither.
    until_gauge(&service, WRITABLE, 0).await;
    until_gauge(&service, &up(&first), 1).await;
    until_gauge(&service, "stock_database_primaries", 2).await;
    set_read_only(&first, "ON").await;
    until_gauge(&service, "stock_database_primaries", 1).await;
    confirm(&second).await;
    until_gauge(&service, WRITABLE, 1).await;
    first.kill().await.unwrap();
    until_gauge(&service, &up(&first), 0).await;
    until_gauge(&service, &up(&second), 1).await;
}

/// The address is 127.0.0.1 in the notation of IPv6, because containers often lack `::1`.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_host_may_be_an_ipv6_address() {
    let server = server().await;
    let host = format!("[::ffff:7f00:1]:{}", server.port());
    for (variant, hosts) in [(1, host.clone()), (2, format!("{host},{host}"))] {
        let url = format!("mysql://clerk@{hosts}/test");
        let service = Service::start(&[("DATABASE_URL", &url)]).await;
        Client::new(service.url()).make(variant, 1).await;
    }
}
