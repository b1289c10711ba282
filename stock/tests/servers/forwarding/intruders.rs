//! Only a process that may write to the database can forward requests, or get them.

use std::sync::{Arc, Mutex};

use reqwest::Method;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use testkit::eventually;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use crate::support::backends::{locks, migrated};
use crate::support::service::{Answer, Client};
use crate::support::shop::{ADMIN, Instance, RECEIVED, Shop, figure, keep_hot};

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

/// Forwards a change of variant 1, as a sender that knows this value of the fence.
pub(super) async fn forward(
    client: &Client,
    id: &str,
    (operation, units): (&str, u64),
    fence: u64,
) -> Answer {
    let change = json!({"key": [1, 0], "action": {"operation": operation}, "quantity": units, "intent": "Plain"});
    let job = json!({"fence": fence, "millis": 20_000, "request": {"id": id, "changes": [change]}});
    let message = client.ask(Method::POST, "/internal/v3/jobs");
    Answer::of(message.json(&json!([job])).send().await.unwrap()).await
}

async fn deliver(client: &Client) -> Answer {
    forward(client, "forwarded", ("add", 7), 0).await
}

/// The name of a program with a key of its own, and its signature for the writer with this name.
fn signed_for(writer: &str) -> (String, String) {
    let keys = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let signature = keys.sign(format!("forward {writer}").as_bytes());
    (hex::encode(keys.public_key()), hex::encode(signature))
}

/// Writes the key of such a program to the database. Returns its client of the writer.
pub(super) async fn member_of(shop: &Shop, writer: &Instance) -> Client {
    eventually(async || shop.writer().await.is_some()).await;
    let owner = shop.writer().await.unwrap();
    let (name, signature) = signed_for(owner.trim_start_matches("stock-writer/"));
    let register =
        format!("INSERT INTO stock_instances VALUES ('{name}', 'a:1', NULL, UTC_TIMESTAMP())");
    shop.database.query(&register).await.unwrap();
    Client::new(writer.service.url()).with_token(&format!("{name}.{signature}"))
}

/// Sets the number of the shop, and takes its writer's lease.
async fn hold_as(owner: &str, shop: &Shop, number: u64) -> redlock::Guard {
    let name = format!("lock:product_stock:writer:{number}");
    let lease = locks(&shop.nodes).lock(name).owner(owner).await.unwrap();
    let set = format!("REPLACE INTO stock_facts VALUES ('shop', {number})");
    shop.database.query(&set).await.unwrap();
    lease
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_api_tokens_nor_stored_instance_data_authorize_forwarding() {
    let shop = Shop::open().await;
    let tokens = [("STOCK_TOKENS", "read:r,order:o,monitor:m,admin:a")];
    let writer = shop.instance(&tokens).await;
    let name = shop.registered(1).await.remove(0);
    writer.client.make(1, 10).await;
    let _buyer = keep_hot(&writer.client, 1);

    let (own_name, signature) = signed_for(&name);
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
        deliver(&caller).await.is_problem(401, "unauthorized");
        let hello = caller.post("/internal/v3/hello", json!({})).await;
        hello.is_problem(401, "unauthorized");
    }
    assert_eq!(figure(&writer.client, RECEIVED).await, 0.0);

    // The same message works for a program that can write its key to the database.
    let member = member_of(&shop, &writer).await;
    let older_version = member.post("/internal/v2/jobs", json!([])).await;
    older_version.is_problem(404, "not_found");
    eventually(async || deliver(&member).await.ok()[0]["Done"] != Value::Null).await;
    let stock = "SELECT stock FROM product_stocks WHERE variant_id = 1";
    assert_eq!(shop.number(stock).await, Some(17));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_writer_lease_gets_no_connection_and_blocks_no_election() {
    let trap = OtherProgram::start().await;
    let address = &trap.address;
    let shop = Shop::open().await;
    migrated(&shop.database.url()).await;
    let owners = [
        address.clone(),
        format!("stock-writer/{address}"),
        format!("stock-writer/http://{address}/"),
        format!("stock-writer/{}", "ab".repeat(32)),
    ];
    for (number, owner) in (1..).zip(owners) {
        let _forged = hold_as(&owner, &shop, number).await;
        let instance = shop.instance(&[]).await;
        instance.client.make(number, 10).await;
        let _buyer = keep_hot(&instance.client, number);
        eventually(async || shop.writer().await.is_some_and(|writer| writer != owner)).await;
    }
    assert_eq!(trap.got(), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_impostor_at_the_writers_address_gets_no_order_and_no_usable_credential() {
    let shop = Shop::open().await;
    let trap = OtherProgram::start().await;
    let writer = shop.instance(&[("STOCK_ADVERTISE", &trap.address)]).await;
    let name = shop.registered(1).await.remove(0);
    let sender = shop.instance(&[]).await;
    shop.registered(2).await;
    sender.client.make(1, 1_000_000).await;
    let _lease = hold_as(&format!("stock-writer/{name}"), &shop, 1).await;

    eventually(async || {
        let order = json!({"quantity": 1, "order_id": "secret-order"});
        sender.client.change(1, "lock", order).await.ok();
        trap.got().matches("/internal/v3/hello").count() > 1
    })
    .await;
    let got = trap.got();
    assert!(
        !got.contains("secret-order") && !got.contains("/jobs"),
        "{got}"
    );
    let said = sender.service.log();
    assert_eq!(said.matches("skipping the writer").count(), 1, "{said}");

    let (_, credential) = got.split_once("Bearer ").unwrap();
    let thief = Client::new(writer.service.url()).with_token(credential.lines().next().unwrap());
    deliver(&thief).await.is_problem(401, "unauthorized");
}
