//! The crypto provider of the process belongs to the application.
#![allow(
    deprecated,
    reason = "ring lacks post-quantum key exchange, but builds quickly"
)]

use redlock::RedisNode;
use redlock::redis::{ClientTlsConfig, TlsCertificates};
use rustls::crypto::{CryptoProvider, ring};
use testkit::RedisServer;

use crate::support::tls::TlsServer;
use crate::support::{SECOND, builder_for, connected, millis, own_process};

/// Runs `test` in a separate process, because a provider is installed for the whole process.
fn in_own_process(test: &str, work: impl AsyncFnOnce()) {
    const CHILD: &str = "REDLOCK_TEST_PROVIDER";
    if std::env::var_os(CHILD).is_some() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        return runtime.block_on(work());
    }
    let output = own_process(module_path!(), test)
        .env(CHILD, "1")
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
fn an_application_can_install_its_own_provider_after_it_has_used_plain_nodes() {
    in_own_process(
        "an_application_can_install_its_own_provider_after_it_has_used_plain_nodes",
        async || {
            let servers = RedisServer::fleet(1).await.unwrap();
            connected(&servers)
                .await
                .lock("order:42")
                .await
                .unwrap()
                .release()
                .await
                .unwrap();
            assert!(CryptoProvider::get_default().is_none());
            ring::default_provider()
                .install_default()
                .expect("the crate has installed none");
        },
    );
}

#[test]
fn the_provider_of_the_application_stays_when_tls_nodes_are_used() {
    in_own_process(
        "the_provider_of_the_application_stays_when_tls_nodes_are_used",
        async || {
            let mut own = ring::default_provider();
            own.cipher_suites.truncate(1);
            own.install_default().unwrap();
            // The server has no TLS, so the client reaches only the handshake.
            let servers = RedisServer::fleet(1).await.unwrap();
            let url = servers[0].url().replace("redis://", "rediss://");
            let redlock = builder_for(&[])
                .nodes([url])
                .node_timeout(millis(500))
                .build()
                .unwrap();
            let error = redlock.lock("order:42").wait(SECOND).await.unwrap_err();
            assert!(!error.is_contended(), "{error}");
            assert_eq!(
                CryptoProvider::get_default().unwrap().cipher_suites.len(),
                1
            );
        },
    );
}

#[test]
fn an_application_can_install_its_own_provider_after_it_has_used_tls_nodes() {
    in_own_process(
        "an_application_can_install_its_own_provider_after_it_has_used_tls_nodes",
        async || {
            let tls = TlsServer::start().await;
            let certificate = std::fs::read(&tls.cert).unwrap();
            let certificates = TlsCertificates {
                root_cert: Some(certificate.clone()),
                client_tls: Some(ClientTlsConfig {
                    client_cert: certificate,
                    client_key: std::fs::read(&tls.key).unwrap(),
                }),
            };
            for node in [
                RedisNode::open(&format!("{}#insecure", tls.url)),
                RedisNode::open_with_tls(&tls.url, &certificates),
            ] {
                let redlock = builder_for(&[]).node(node.unwrap()).build().unwrap();
                drop(redlock.lock("order:42").await.unwrap());
            }
            let installed = ring::default_provider().install_default();
            assert!(installed.is_ok(), "the crate has installed a provider");
        },
    );
}
