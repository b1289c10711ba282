//! The program on servers that are unusual: read-only, of another kind, or with other character
//! sets.

use std::process::Stdio;

use serde_json::json;
use tempfile::TempDir;
use testkit::{Delivery, Port, Proxy, RedisCluster, RedisServer, SqlServer, eventually};
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::support::backends::Backend;
use crate::support::program::{Service, run};
use crate::support::service::Client;

async fn errors_of(args: &[&str], settings: &[(&str, &str)]) -> String {
    String::from_utf8(run(args, settings).await.stderr).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn unicode_text_is_stored_intact_with_any_charset_in_the_database_url() {
    let backend = Backend::mariadb().await;
    let parameters = [
        "charset=utf8",
        "charset=latin1",
        "charset=latin1&collation=latin1_bin&timezone=%2B05:00",
    ];
    for (variant, parameters) in (1..).zip(parameters) {
        let url = format!("{}?{parameters}", backend.url);
        let service = Service::start(&[("DATABASE_URL", &url)]).await;
        let client = Client::new(service.url());
        client.make(variant, 5).await;
        let reason = "Käse 🧀";
        let body = json!({"quantity": 1, "reason": reason, "request_id": format!("r{variant}")});
        let first = client.change(variant, "add", body.clone()).await.ok();
        assert_eq!(client.change(variant, "add", body).await.replayed(), first);
        let log = client
            .get(&format!("/v1/stocks/{variant}/0/logs"))
            .await
            .ok();
        assert_eq!(log["items"][0]["reason"], reason, "{parameters}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_starts_on_a_read_only_database_and_writes_once_it_is_writable() {
    let backend = Backend::own_server().await;
    let user = "CREATE USER clerk@'%' IDENTIFIED BY 'hush'; GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON *.* TO clerk@'%'";
    backend.run_sql(user).await;
    let node = RedisServer::start().await.unwrap();
    let url = backend.url.replace("root@", "clerk:hush@");
    for (variant, migrates) in (1..).zip(["on", "off"]) {
        backend.run_sql("SET GLOBAL read_only = ON").await;
        let settings = [
            ("DATABASE_URL", &*url),
            ("STOCK_MIGRATE", migrates),
            ("REDLOCK_NODES", &node.url()),
        ];
        let service = Service::start(&settings).await;
        let client = Client::new(service.url());
        client.until_readyz_contains("store_read_only").await.ok();
        backend.run_sql("SET GLOBAL read_only = OFF").await;
        client.make(variant, 5).await;
    }
}

/// An administrator may write to a read-only server, and would make the replica differ from its
/// primary.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_never_writes_to_a_read_only_host_of_a_list_even_as_root() {
    let backend = Backend::own_server().await;
    backend.run_sql("SET GLOBAL read_only = ON").await;
    let closed = Port::draw().unwrap();
    let url = backend.url.replace('@', &format!("@{},", closed.addr()));
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    let client = Client::new(service.url());
    let create = async || {
        client
            .put("/v1/stocks/1/0", json!({"product_id": 1, "stock": 5}))
            .await
    };
    create().await.is_problem(503, "store_read_only");
    client.get("/v1/stocks").await.ok();
    backend.run_sql("SET GLOBAL read_only = OFF").await;
    eventually(async || create().await.status == 201).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tidb_is_reported_as_unsupported_and_not_as_an_old_mysql() {
    let server = SqlServer::builder().arg("--version=8.0.11-TiDB-v8.5.3");
    let server = server.start().await.unwrap();
    let said = errors_of(&["migrate"], &[("DATABASE_URL", &server.url("test"))]).await;
    assert!(said.contains("TiDB-v8.5.3 is not supported"), "{said}");
}

/// A proxy that hides the mode of a cluster's only shard, like a sharded database behind one
/// address.
async fn without_cluster_mode(shard: &RedisServer) -> Proxy {
    let hide = |_, bytes: &mut Vec<u8>| {
        let mode = b"mode\r\n$7\r\ncluster";
        if let Some(at) = bytes.windows(mode.len()).position(|found| found == mode) {
            bytes.splice(at..at + mode.len(), *b"mode\r\n$10\r\nstandalone");
        }
        Delivery::Whole
    };
    Proxy::with_hook(shard.addr(), hide).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_sentinel_or_sharded_redis_as_the_cache_is_reported_as_such() {
    let shard = RedisCluster::single_shard().await.unwrap();
    let sharded = without_cluster_mode(&shard).await;
    let cluster = RedisServer::builder().in_cluster();
    let cluster = cluster.start().await.unwrap();

    let folder = TempDir::new().unwrap();
    let sentinel = Port::draw().unwrap();
    let file = folder.path().join("sentinel.conf");
    std::fs::write(
        &file,
        format!("bind 127.0.0.1\nport {}\n", sentinel.number()),
    )
    .unwrap();
    let mut command = Command::new("redis-server");
    command.arg(&file).arg("--sentinel").stdout(Stdio::null());
    let _process = command.kill_on_drop(true).spawn().unwrap();
    eventually(async || TcpStream::connect(sentinel.addr()).await.is_ok()).await;

    let database = format!("sqlite:{}", folder.path().join("stock.db").display());
    for (port, name) in [
        (cluster.port(), "Redis Cluster"),
        (sentinel.number(), "a Sentinel"),
        (
            sharded.addr().port(),
            "across hash slots; use a single server",
        ),
    ] {
        let port = port.to_string();
        let settings = [
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &port),
            ("DATABASE_URL", &database),
        ];
        let resident = ["serve", "--bind", "127.0.0.1:0", "--repository", "resident"];
        for args in [&["cache", "clear"][..], &resident] {
            let said = errors_of(args, &settings).await;
            assert!(said.contains(name), "{said}");
        }
        let service = Service::start(&settings).await;
        eventually(async || service.log().contains(name)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_database_password_is_reported_as_a_rejected_login() {
    let backend = Backend::mariadb().await;
    let settings = [("DATABASE_URL", &*backend.url), ("DATABASE_PASSWORD", "no")];
    let said = errors_of(&["migrate"], &settings).await;
    assert!(said.contains("the database rejected the login"), "{said}");
}
