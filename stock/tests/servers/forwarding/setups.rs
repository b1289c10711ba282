//! Forwarding over TLS, switched off, and without lock nodes.

use futures_util::future::join_all;
use serde_json::json;
use tempfile::TempDir;
use testkit::eventually;

use crate::support::program::Service;
use crate::support::service::Client;
use crate::support::shop::{ADMIN, RECEIVED, SENT, Shop, figure, keep_hot};

/// Starts an instance with a certificate of its own, which names only the public host.
async fn with_tls(shop: &Shop) -> (Service, Client) {
    let folder = TempDir::new().unwrap();
    let made = rcgen::generate_simple_self_signed(["shop.example".to_owned()]).unwrap();
    let [cert, key] = ["cert.pem", "key.pem"].map(|name| folder.path().join(name));
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let files = [
        ("STOCK_TLS_CERT", cert.to_str().unwrap()),
        ("STOCK_TLS_KEY", key.to_str().unwrap()),
    ];
    let service = shop.serve(&files).await;
    let client = Client::secure(service.url(), "shop.example", &made.cert.pem());
    (service, client.with_token(ADMIN))
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_with_tls_forward_to_each_other() {
    let shop = Shop::open().await;
    let (first_service, first) = with_tls(&shop).await;
    let (second_service, second) = with_tls(&shop).await;
    first.make(1, 10).await;
    let _buyers = [keep_hot(&first, 1), keep_hot(&second, 1)];
    eventually(async || figure(&first, RECEIVED).await + figure(&second, RECEIVED).await > 10.0)
        .await;
    drop((first_service, second_service));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_with_tls_sends_no_order_in_plain_text() {
    let shop = Shop::open().await;
    let plain = shop.instance(&[]).await;
    let (service, secure) = with_tls(&shop).await;
    secure.make(1, 10).await;
    let _buyer = keep_hot(&plain.client, 1);
    eventually(async || shop.writer().await.is_some()).await;
    eventually(async || {
        secure.change(1, "add", json!({"quantity": 1})).await.ok();
        service.log().contains("the writer has no TLS")
    })
    .await;
    assert_eq!(figure(&secure, SENT).await, 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_with_forwarding_off_sells_beside_a_writer() {
    let shop = Shop::open().await;
    let off = shop.instance(&[("STOCK_ADVERTISE", "off")]).await;
    let others = [shop.instance(&[]).await, shop.instance(&[]).await];
    off.client.make(1, 100).await;
    let _buyers = others.each_ref().map(|it| keep_hot(&it.client, 1));
    let forwarded = async || {
        let sent = join_all(others.iter().map(|it| figure(&it.client, SENT))).await;
        sent.iter().sum::<f64>()
    };
    eventually(async || forwarded().await > 0.0).await;
    for _ in 0..20 {
        off.client
            .change(1, "lock", json!({"quantity": 1}))
            .await
            .ok();
    }
    assert_eq!(
        figure(&off.client, SENT).await + figure(&off.client, RECEIVED).await,
        0.0
    );
    assert_eq!(shop.registered(2).await.len(), 2);
    let before = forwarded().await;
    eventually(async || forwarded().await > before + 50.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_lock_nodes_an_instance_batches_requests_and_stores_no_node_list() {
    let shop = Shop::open().await;
    let no_nodes = [("REDLOCK_NODES", "")];
    let instance = shop.instance(&no_nodes).await;
    let client = &instance.client;
    client.make(1, 1_000_000).await;
    eventually(async || {
        let orders = (0..16).map(|_| client.change(1, "lock", json!({"quantity": 1})));
        assert!(
            join_all(orders)
                .await
                .iter()
                .all(|order| order.status == 200)
        );
        let requests = figure(client, r#"stock_batch_requests_sum{repository="redlock"}"#).await;
        requests
            > figure(
                client,
                r#"stock_batch_requests_count{repository="redlock"}"#,
            )
            .await
    })
    .await;
    for unused in [
        "stock_lock_nodes",
        "stock_instances",
        "product_stock_logs WHERE fence IS NOT NULL",
    ] {
        let rows = shop
            .database
            .query(&format!("SELECT 1 FROM {unused}"))
            .await;
        assert_eq!(rows.unwrap().len(), 0, "{unused}");
    }
    assert!(!instance.service.log().contains("REDLOCK_NODES"));

    let _with_nodes = shop.instance(&[]).await;
    let later = shop.instance(&no_nodes).await;
    eventually(async || {
        later
            .service
            .log()
            .contains("has been used with lock nodes")
    })
    .await;
}
