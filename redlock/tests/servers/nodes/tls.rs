//! Nodes behind TLS.

use testkit::RedisServer;

use crate::support::{failures, guide, unguarded};

/// Writes a certificate for 127.0.0.1 and its key to `folder`. It is its own authority.
fn certificate(folder: &std::path::Path) -> (String, String) {
    let signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (pem, key) = (signed.cert.pem(), signed.signing_key.serialize_pem());
    let path = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    std::fs::write(path("cert.pem"), pem).unwrap();
    std::fs::write(path("key.pem"), key).unwrap();
    (path("cert.pem"), path("key.pem"))
}

#[tokio::test]
async fn tls_takes_ones_own_certificates_and_refuses_strangers() {
    let folder = tempfile::tempdir().unwrap();
    let (cert, key) = certificate(folder.path());
    let port = testkit::Port::draw().unwrap();
    let number = port.number().to_string();
    let tls = [
        "--tls-port",
        &number,
        "--tls-cert-file",
        &cert,
        "--tls-key-file",
        &key,
    ];
    let more = ["--tls-auth-clients", "no"];
    let builder = tls
        .into_iter()
        .chain(more)
        .fold(RedisServer::builder(), |b, arg| b.arg(arg));
    let server = builder.start().await.unwrap();
    let url = format!("rediss://127.0.0.1:{number}");

    let stranger = unguarded().nodes([&url]).build().unwrap();
    let nodes = failures(&stranger).await;
    assert_eq!(nodes[0].node, url);
    assert!(
        nodes[0].detail.to_lowercase().contains("certificate"),
        "{nodes:?}"
    );

    let redlock = unguarded()
        .node(guide::tls_node(&url, &cert).unwrap())
        .build()
        .unwrap();
    let guard = redlock.lock("order:42").await.unwrap();
    assert_eq!(server.keys("order:42").await, ["order:42"]);
    guard.release().await.unwrap();
}
