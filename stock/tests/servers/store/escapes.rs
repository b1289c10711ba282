//! Some versions of MariaDB do not undo the escapes of JSON. So no text reaches the server with
//! one.

use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use serde_json::json;
use testkit::{Delivery, Direction, Proxy, SqlDatabase};

use crate::support::program::Service;

#[tokio::test(flavor = "multi_thread")]
async fn quotes_and_backslashes_reach_the_database_without_json_escapes() {
    let database = SqlDatabase::shared().await.unwrap();
    let sent = Arc::new(Mutex::new(Vec::new()));
    let kept = sent.clone();
    let record = move |direction, bytes: &mut Vec<u8>| {
        if direction == Direction::Requests {
            kept.lock().unwrap().extend_from_slice(bytes);
        }
        Delivery::Whole
    };
    let proxy = Proxy::with_hook(database.server().addr(), record).await;
    let name = database.name();
    let url = format!("mysql://root@{}/{name}?ssl-mode=DISABLED", proxy.addr());
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    let client = &service.client;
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
