//! Which host of the database an instance uses, and what its metrics say of each.

use std::time::Instant;

use serde_json::json;
use testkit::{Delivery, PATIENCE, Proxy, SqlServer, eventually};

use crate::support::backends::{migrated, open};
use crate::support::program::Service;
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

async fn serve(servers: &[&SqlServer]) -> Service {
    let hosts: Vec<_> = servers.iter().map(|it| it.addr().to_string()).collect();
    let url = format!("mysql://clerk@{}/test", hosts.join(","));
    Service::start(&[("DATABASE_URL", &url)]).await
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

#[tokio::test(flavor = "multi_thread")]
async fn a_former_primary_does_not_sell_while_its_successor_is_read_only() {
    let (former, successor) = tokio::join!(server(), server());
    for server in [&former, &successor] {
        let service = serve(&[server]).await;
        Client::new(service.url()).make(1, 1).await;
    }
    set_read_only(&successor, "ON").await;
    let service = serve(&[&former, &successor]).await;
    let client = Client::new(service.url());
    let buy = async |id: &str| {
        let body = json!({"quantity": 1, "request_id": id});
        client.change(1, "lock", body).await.status
    };
    former.kill().await.unwrap();
    set_read_only(&successor, "OFF").await;
    eventually(async || buy("first").await == 200).await;
    former.restart().await.unwrap();
    eventually(async || service.log().contains("a second host")).await;

    set_read_only(&successor, "ON").await;
    eventually(async || {
        assert_ne!(buy("second").await, 200, "the last unit is sold twice");
        service.log().contains("only reading")
    })
    .await;
    set_read_only(&successor, "OFF").await;
    eventually(async || buy("second").await == 409).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_promoted_too_early_sells_after_the_primary_is_stopped() {
    let (primary, replica) = tokio::join!(server(), server());
    set_read_only(&replica, "ON").await;
    let service = serve(&[&primary, &replica]).await;
    set_read_only(&replica, "OFF").await;
    eventually(async || service.log().contains("a second host")).await;
    primary.kill().await.unwrap();
    until_gauge(&service, &up(&primary), 0).await;
    let client = Client::new(service.url());
    let create = async || {
        client
            .put("/v1/stocks/1/0", json!({"product_id": 1, "stock": 1}))
            .await
    };
    eventually(async || create().await.status < 300).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn once_the_outdated_host_is_stopped_the_first_advice_gets_the_sale_going() {
    let (outdated, primary) = tokio::join!(server(), server());
    for (variant, server) in (1..).zip([&outdated, &primary]) {
        serve(&[server]).await.client.make(variant, 1).await;
    }
    let service = serve(&[&outdated, &primary]).await;
    outdated.kill().await.unwrap();
    let warning = service
        .logged("were not found on this host", PATIENCE)
        .await;
    let warning = warning.unwrap();
    let place = |advice| warning.find(advice).expect(advice);
    assert!(
        place("read-only for two seconds") < place("read_only = ON"),
        "{warning}"
    );
    set_read_only(&primary, "ON").await;
    until_gauge(&service, "stock_database_primaries", 0).await;
    set_read_only(&primary, "OFF").await;
    let buy = async || {
        service
            .client
            .change(2, "lock", json!({"quantity": 1}))
            .await
    };
    eventually(async || buy().await.status == 200).await;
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

/// Other instances may still sell on such a primary.
#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_rejects_an_instance_does_not_count_as_stopped() {
    let (primary, replica) = tokio::join!(server(), server());
    set_read_only(&replica, "ON").await;
    let service = serve(&[&primary, &replica]).await;
    set_read_only(&replica, "OFF").await;
    eventually(async || service.log().contains("a second host")).await;
    let lock_out = "ALTER USER clerk@'%' ACCOUNT LOCK";
    primary.query("", lock_out).await.unwrap();
    let sessions = "SELECT id FROM information_schema.processlist WHERE user = 'clerk'";
    let sessions = primary.query("", sessions).await.unwrap();
    for session in sessions.into_iter().flatten().flatten() {
        // The session may have ended by itself.
        let _ = primary.query("", &format!("KILL {session}")).await;
    }
    // The pauses between the rejected checks are 1, 2, 4 and 8 s. So the fourth one is past the
    // grace.
    let failed_checks = || service.log().matches("host cannot be used").count();
    eventually(async || failed_checks() >= 5).await;
    let record = json!({"product_id": 1, "stock": 1});
    let created = Client::new(service.url())
        .put("/v1/stocks/1/0", record)
        .await;
    assert!(created.status >= 500, "{}", created.status);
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
    until_gauge(&service, WRITABLE, 1).await;
    first.kill().await.unwrap();
    until_gauge(&service, &up(&first), 0).await;
    until_gauge(&service, &up(&second), 1).await;
}

/// A group's new primary holds each read of a table until it has applied its backlog.
#[tokio::test(flavor = "multi_thread")]
async fn a_database_host_is_used_even_if_its_health_check_hangs_reading_the_log() {
    let server = server().await;
    let swallow = |_, bytes: &mut Vec<u8>| {
        let query = b"request_id FROM product_stock_logs ORDER BY id DESC";
        if bytes.windows(query.len()).any(|found| found == query) {
            bytes.clear();
        }
        Delivery::Whole
    };
    let proxy = Proxy::with_hook(server.addr(), swallow).await;
    let url = format!("mysql://clerk@{0},{0}/test", proxy.addr());
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    service.client.make(1, 1).await;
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
