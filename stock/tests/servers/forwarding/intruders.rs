//! Only a process that may write to the database can forward requests, or get them.

use std::sync::{Arc, Mutex};

use redlock::Redlock;
use reqwest::Method;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use testkit::eventually;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::shop::{ADMIN, RECEIVED, SOON, Shop, figure, keep_hot};
use crate::support::backends::locks;
use crate::support::service::{Answer, Client};

const KEY: &str = "lock:product_stock:1:0";

/// A program that responds to everything with 200, and keeps what it gets.
struct OtherProgram {
    address: String,
    got: Arc<Mutex<String>>,
    _task: AbortOnDropHandle<()>,
}

impl OtherProgram {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let got = Arc::new(Mutex::new(String::new()));
        let kept = got.clone();
        let task = tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                kept.lock().unwrap().push_str("(connected)");
                let mut buffer = vec![0; 1 << 16];
                while let Ok(length @ 1..) = stream.read(&mut buffer).await {
                    let text = String::from_utf8_lossy(&buffer[..length]);
                    kept.lock().unwrap().push_str(&text);
                    let _ = stream
                        .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n[]")
                        .await;
                }
            }
        });
        Self {
            address,
            got,
            _task: AbortOnDropHandle::new(task),
        }
    }

    fn got(&self) -> String {
        self.got.lock().unwrap().clone()
    }
}

/// Forwards a delivery of seven units under the lease with this token.
async fn forward(client: &Client, version: u32, token: u64) -> Answer {
    let change =
        json!({"key": [1, 0], "action": {"operation": "add"}, "quantity": 7, "intent": "Plain"});
    let request = json!({"id": "forwarded", "changes": [change]});
    let copy =
        json!({"key": [1, 0], "token": token, "millis": 600, "again": false, "request": request});
    let message = client.ask(Method::POST, &format!("/internal/v{version}/jobs"));
    Answer::of(message.json(&json!([copy])).send().await.unwrap()).await
}

async fn hold_as(owner: &str, redlock: &Redlock) -> redlock::Guard {
    redlock.lock(KEY).owner(owner).wait(SOON).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_token_and_nothing_that_the_database_shows_lets_a_program_forward() {
    let shop = Shop::open().await;
    let tokens = [("STOCK_TOKENS", "read:r,order:o,monitor:m,admin:a")];
    let writer = shop.instance(&tokens).await;
    let name = shop.registered(1).await.remove(0);
    writer.client.make(1, 10).await;
    let _buyer = keep_hot(&writer.client, 1);

    let keys = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let own_name = hex::encode(keys.public_key());
    let signature = hex::encode(keys.sign(format!("forward {name}").as_bytes()));
    let unregistered = format!("{own_name}.{signature}");
    let mut credentials = ["r", "o", "m", "a", ADMIN, &unregistered]
        .map(str::to_owned)
        .to_vec();
    credentials.push(format!("{name}.{signature}"));
    let backup = shop.database.query("SELECT * FROM stock_instances").await;
    for cell in backup.unwrap().concat().into_iter().flatten() {
        credentials.extend([format!("{name}.{cell}"), cell]);
    }
    let nobody = Client::new(writer.service.url());
    let callers = credentials.iter().map(|it| nobody.with_token(it));
    for caller in callers.chain([nobody.clone()]) {
        forward(&caller, 2, 0).await.is_problem(401, "unauthorized");
        let hello = caller.post("/internal/v2/hello", json!({})).await;
        hello.is_problem(401, "unauthorized");
    }
    assert_eq!(figure(&writer.client, RECEIVED).await, 0.0);

    // The same message works for a program that can write its key to the database.
    let register =
        format!("INSERT INTO stock_instances VALUES ('{own_name}', 'a:1', NULL, UTC_TIMESTAMP())");
    shop.database.query(&register).await.unwrap();
    let member = nobody.with_token(&unregistered);
    forward(&member, 1, 0).await.is_problem(404, "not_found");
    eventually(SOON, async || {
        let token = forward(&member, 2, 0).await.ok()[0]["OtherLease"].as_u64();
        let reply = forward(&member, 2, token.unwrap_or(0)).await.ok();
        reply[0]["Done"] != Value::Null
    })
    .await;
    assert_eq!(writer.client.get("/v1/stocks/1/0").await.ok()["stock"], 17);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_lease_attracts_no_connection_and_is_waited_for() {
    let shop = Shop::open().await;
    let instance = shop.instance(&[("STOCK_REQUEST_TIMEOUT", "3")]).await;
    shop.registered(1).await;
    instance.client.make(1, 10).await;
    let trap = OtherProgram::start().await;
    let forger = locks(&shop.nodes);
    let address = &trap.address;
    for owner in [
        address.clone(),
        format!("stock-writer/{address}"),
        format!("stock-writer/http://{address}/"),
        format!("stock-writer/{}", "ab".repeat(32)),
    ] {
        let forged = hold_as(&owner, &forger).await;
        let order = instance.client.change(1, "lock", json!({"quantity": 1}));
        assert_eq!(order.await.status, 503, "{owner}");
        forged.release().await.unwrap();
    }
    assert_eq!(trap.got(), "");
    let order = instance.client.change(1, "lock", json!({"quantity": 1}));
    assert_eq!(order.await.ok()["locked_stock"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_program_at_the_address_of_a_writer_gets_no_order_and_no_right() {
    let shop = Shop::open().await;
    let trap = OtherProgram::start().await;
    let writer = shop.instance(&[("STOCK_ADVERTISE", &trap.address)]).await;
    let name = shop.registered(1).await.remove(0);
    let sender = shop.instance(&[]).await;
    shop.registered(2).await;
    sender.client.make(1, 1_000).await;
    let _lease = hold_as(&format!("stock-writer/{name}"), &locks(&shop.nodes)).await;

    eventually(SOON, async || {
        let order = json!({"quantity": 1, "order_id": "secret-order"});
        sender.client.change(1, "lock", order).await.ok();
        trap.got().matches("/internal/v2/hello").count() > 1
    })
    .await;
    let got = trap.got();
    assert!(
        !got.contains("secret-order") && !got.contains("/jobs"),
        "{got}"
    );
    let said = sender.service.said();
    assert_eq!(said.matches("passed over").count(), 1, "{said}");

    let (_, credential) = got.split_once("Bearer ").unwrap();
    let thief = Client::new(writer.service.url()).with_token(credential.lines().next().unwrap());
    forward(&thief, 2, 0).await.is_problem(401, "unauthorized");
}
