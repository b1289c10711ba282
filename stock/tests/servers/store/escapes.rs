//! Some versions of MariaDB do not undo the escapes of JSON. So no text reaches the server with one.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use serde_json::json;
use testkit::SqlDatabase;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::support::program::Service;
use crate::support::service::Client;

type Sent = Arc<Mutex<Vec<u8>>>;

/// Starts a proxy that keeps all bytes for the server. Returns its address.
async fn recording_proxy(server: SocketAddr, sent: Sent) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(pass_on(client, server, sent.clone()));
        }
    });
    address
}

async fn pass_on(client: TcpStream, server: SocketAddr, sent: Sent) -> std::io::Result<()> {
    let (mut requests, mut to_client) = client.into_split();
    let (mut responses, mut to_server) = TcpStream::connect(server).await?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut responses, &mut to_client).await });
    let mut bytes = Vec::with_capacity(1 << 16);
    while requests.read_buf(&mut bytes).await? > 0 {
        sent.lock().unwrap().extend(&bytes);
        to_server.write_all(&bytes).await?;
        bytes.clear();
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn quotes_and_backslashes_reach_the_server_without_escapes() {
    let database = SqlDatabase::shared().await.unwrap();
    let sent = Sent::default();
    let proxy = recording_proxy(database.server().addr(), sent.clone()).await;
    let url = format!("mysql://root@{proxy}/{}?ssl-mode=DISABLED", database.name());
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    let client = Client::new(service.url());
    let sku = r#"PIPE 1/2" odd"\text ü📦"#;
    let records = json!({"records": [{"sku": sku, "stock": 50}]});
    client.post("/v1/stocks", records).await.ok();

    // Simultaneous requests share the statement that searches the log.
    let buy = async |number: u32| {
        let order = format!("/v1/orders/odd%22%5Ctext{number}");
        let lines = json!([{"sku": sku, "quantity": 1}]);
        let lock = json!({"request_id": format!(r#"odd"\text{number}"#), "lines": lines});
        for _ in 0..2 {
            let locked = client.post(&format!("{order}/lock"), lock.clone()).await;
            assert_eq!(locked.ok()["records"][0]["sku"], sku);
        }
        let paid = client.post(&format!("{order}/reserve"), json!({})).await;
        paid.ok();
        let holds = client.get(&format!("{order}/holds")).await.ok();
        assert_eq!(holds["items"][0]["reserved"], 1);
    };
    join_all((0..20).map(buy)).await;

    // In a transaction, the whole JSON travels as hexadecimal digits.
    let sent = String::from_utf8_lossy(&sent.lock().unwrap()).into_owned();
    let escaped = r#"odd\"\\text"#;
    assert!(sent.contains(&hex::encode(r#"odd"\text"#)));
    assert!(!sent.contains(escaped) && !sent.contains(&hex::encode(escaped)));
}
