//! The errors of a cluster that is full, or that announces its servers wrongly.

use rcgen::IsCa;
use redlock::LockError;
use testkit::{RedisBuilder, RedisCluster, RedisServer, eventually};

use crate::support::cli::{assert_status, stderr};
use crate::support::tls::Certificate;
use crate::support::users::run_with_url;
use crate::support::{command, is_redis_6, unguarded};

#[tokio::test]
async fn a_shard_at_maxclients_is_a_temporary_error_for_a_url_with_a_password() {
    let server = RedisCluster::single_shard().await.unwrap();
    let client = redis::Client::open(server.url()).unwrap();
    let mut admin = client.get_connection().unwrap();
    let mut set = |name: &str, value: &str| {
        let mut command = redis::cmd("CONFIG");
        command.arg(&["SET", name, value]).exec(&mut admin).unwrap();
    };
    set("requirepass", "secret");
    set("maxclients", "1");
    let url = format!("redis+cluster://:secret@{}", server.addr());
    let redlock = unguarded().nodes([url]).build().unwrap();
    // The server closes the connection, which can discard its response.
    eventually(async || {
        let error = redlock.try_lock("job").await.unwrap_err();
        let is_lasting = matches!(error, LockError::Unavailable { is_lasting, .. } if is_lasting);
        assert!(!is_lasting, "{error}");
        error.to_string().contains("max number of clients")
    })
    .await;
    set("maxclients", "100");
    drop(redlock.lock("job").await.unwrap());
}

async fn assert_advises_host_names(url: &str, options: &[&str]) -> String {
    let run = [&["run", "b", "--wait", "0"], options, &["--", "true"]].concat();
    let output = run_with_url(url, &run).await;
    assert_status(&output, 69);
    let said = stderr(&output);
    assert!(said.contains("cluster-announce-hostname"), "{said}");
    said
}

#[tokio::test]
async fn a_cluster_that_prefers_host_names_but_lacks_them_gets_the_setting_named() {
    if is_redis_6(&RedisServer::start().await.unwrap()).await {
        return;
    }
    let setting = ["--cluster-preferred-endpoint-type", "hostname"];
    let builder = setting
        .into_iter()
        .fold(RedisServer::builder(), RedisBuilder::arg);
    let cluster = RedisCluster::with(builder).await.unwrap();
    assert_advises_host_names(&cluster.url(), &[]).await;
    // Now only the shard of `b` and another one lack a name.
    let named = &cluster.shards()[1];
    command(
        named,
        &["CONFIG", "SET", "cluster-announce-hostname", "localhost"],
    )
    .await;
    assert_advises_host_names(&format!("redis+cluster://{}", named.addr()), &[]).await;
}

#[tokio::test]
async fn a_tls_cluster_that_announces_ip_addresses_but_certifies_names_gets_the_setting_named() {
    let certificate = Certificate::for_host("localhost", IsCa::NoCa);
    let cluster = RedisCluster::with_tls(certificate.server("no"))
        .await
        .unwrap();
    let url = cluster.url().replace("127.0.0.1", "localhost");
    let said = assert_advises_host_names(&url, &["--cacert", &certificate.cert]).await;
    assert!(said.contains("Enterprise or non-clustered"), "{said}");
}
