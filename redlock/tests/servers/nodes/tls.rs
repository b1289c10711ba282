//! Nodes behind TLS.

use redlock::RedisNode;
use redlock::redis::{Client, TlsCertificates};
use tracing::Level;

use crate::support::tls::TlsServer;
use crate::support::{failures, logs, recipes, unguarded};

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
    testkit::eventually(async || !logs::about(&tls.url).is_empty()).await;
    let (level, text) = logs::about(&tls.url).remove(0);
    assert!(
        level == Level::WARN && text.contains("not checked"),
        "{text}"
    );
}
