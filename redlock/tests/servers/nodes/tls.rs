//! Nodes behind TLS.

use redlock::redis::{Client, TlsCertificates};
use redlock::{RedisNode, Redlock};
use testkit::{RedisCluster, RedisServer, Sentinel, eventually};
use tracing::Level;

use crate::support::sentinels::point;
use crate::support::tls::TlsServer;
use crate::support::{SECOND, failures, logs, recipes, unguarded};

#[tokio::test]
async fn tls_accepts_a_configured_root_certificate_and_rejects_an_unknown_one() {
    let tls = TlsServer::start().await;
    let stranger = unguarded().nodes([&tls.url]).build().unwrap();
    let nodes = failures(&stranger).await;
    assert_eq!(nodes[0].node, tls.url);
    assert!(nodes[0].detail.contains("certificate"), "{nodes:?}");

    let certificates = TlsCertificates {
        client_tls: None,
        root_cert: Some(std::fs::read(&tls.cert).unwrap()),
    };
    let client = Client::build_with_tls(tls.url.as_str(), certificates).unwrap();
    for node in [
        recipes::tls::tls_node(&tls.url, &tls.cert).unwrap(),
        RedisNode::from_client(client),
    ] {
        let redlock = unguarded().node(node).build().unwrap();
        let guard = redlock.lock("order:42").await.unwrap();
        assert_eq!(tls.server.keys("order:42").await, ["order:42"]);
        guard.release().await.unwrap();
    }
}

#[tokio::test]
async fn an_insecure_tls_url_logs_a_warning_that_the_certificate_is_not_checked() {
    logs::keep();
    let tls = TlsServer::start().await;
    let url = format!("{}#insecure", tls.url);
    let redlock = unguarded().nodes([url]).build().unwrap();
    drop(redlock.lock("order:42").await.unwrap());
    eventually(async || !logs::about(&tls.url).is_empty()).await;
    let (level, text) = logs::about(&tls.url).remove(0);
    assert!(
        level == Level::WARN && text.contains("not checked"),
        "{text}"
    );
}

/// Waits until the node has given up on its connection or on its shard, and returns the error.
async fn final_error(redlock: &Redlock) -> String {
    let attempt = async || redlock.try_lock("job").await.unwrap_err().to_string();
    let is_final = |error: String| error.contains("no connection") || error.contains("the shard");
    eventually(async || is_final(attempt().await)).await;
    attempt().await
}

#[tokio::test]
async fn a_frozen_node_gets_a_hint_about_tls_only_if_it_has_never_responded() {
    let (plain, tls) = (
        RedisServer::start().await.unwrap(),
        TlsServer::start().await,
    );
    let shard = RedisCluster::single_shard().await.unwrap();
    let sentinel = Sentinel::of(&plain).await.unwrap();
    let urls = [
        plain.url(),
        format!("{}#insecure", tls.url),
        format!("redis+cluster://{}", shard.addr()),
        sentinel.service_url(),
    ];
    let open = |url: &String| {
        unguarded()
            .nodes([url])
            .node_timeout(SECOND)
            .build()
            .unwrap()
    };
    let used = urls.each_ref().map(open);
    for redlock in &used {
        eventually(async || redlock.try_lock("a").await.is_ok()).await;
    }
    for server in [&plain, &tls.server, &shard] {
        server.pause().await.unwrap();
    }
    sentinel.pause().await.unwrap();
    let check = async |(url, used)| {
        let new = open(url);
        let (of_used, of_new) = tokio::join!(final_error(used), final_error(&new));
        assert!(
            !of_used.contains("rediss:// needs") && !of_used.contains("write rediss"),
            "{of_used}"
        );
        assert!(
            of_new.contains("rediss:// needs") || of_new.contains("write rediss"),
            "{of_new}"
        );
    };
    futures_util::future::join_all(urls.iter().zip(&used).map(check)).await;
}

#[tokio::test]
async fn a_primary_that_needs_tls_gets_the_hint_although_its_sentinel_has_responded() {
    let (tls, sentinel) = (TlsServer::start().await, Sentinel::start("").await.unwrap());
    point(&sentinel, tls.url["rediss://".len()..].parse().unwrap()).await;
    let redlock = unguarded().nodes([sentinel.service_url()]).build().unwrap();
    let error = async || redlock.try_lock("job").await.unwrap_err().to_string();
    eventually(async || error().await.contains("write rediss+sentinel://")).await;
}
