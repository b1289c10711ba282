//! A program with `locks` dies while it holds a record's lease.

use std::env;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::json;
use stock::{Inventory, RequestId};
use testkit::{Child, eventually};

use crate::support::backends::{lock_builder, locks, urls};
use crate::support::shop::Shop;

const SALE_GOES_ON: Duration = Duration::from_secs(3);

/// The variables of the program that is killed.
const DATABASE: &str = "STOCK_PROGRAM_DATABASE";
const NODES: &str = "STOCK_PROGRAM_NODES";

async fn open(database: &str, nodes: &str) -> Inventory {
    let redlock = lock_builder().nodes(nodes.split(',')).build().unwrap();
    Inventory::builder(database)
        .locks(redlock)
        .open()
        .await
        .unwrap()
}

async fn sell_a_shirt(inventory: &Inventory) {
    let order = inventory.order(&RequestId::generate());
    order.lock([("TEE", 1)]).await.unwrap();
    order.reserve().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "no test: another test starts it as a process"]
async fn program() {
    if let (Ok(database), Ok(nodes)) = (env::var(DATABASE), env::var(NODES)) {
        let inventory = open(&database, &nodes).await;
        loop {
            sell_a_shirt(&inventory).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_programs_and_the_service_sell_within_seconds_after_a_lease_holder_is_killed() {
    let shop = Shop::open().await;
    let (database, nodes) = (shop.database.url(), urls(&shop.nodes));
    let other = open(&database, &nodes).await;
    let lease = other.create("TEE", 1_000_000).await.unwrap().key.lock_key();
    let service = shop.instance(&[]).await;

    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", "timed::killed_program::program", "--ignored"]);
    let program = Child::spawn(command.env(DATABASE, &database).env(NODES, &nodes)).unwrap();
    let observer = locks(&shop.nodes);
    let holder = async || observer.inspect(lease.as_str()).await.holder();
    // The program is paused first, so that it cannot die between two leases.
    eventually(async || {
        program.pause().await.unwrap();
        let is_held = holder().await.is_some();
        if !is_held {
            program.resume().unwrap();
        }
        is_held
    })
    .await;
    let dead = holder().await;
    program.kill();

    let killed = Instant::now();
    sell_a_shirt(&other).await;
    let lines = json!({"lines": [{"sku": "TEE", "quantity": 1}]});
    for path in ["/v1/orders/1/lock", "/v1/orders/1/reserve"] {
        service.client.post(path, lines.clone()).await.ok();
    }
    assert!(killed.elapsed() < SALE_GOES_ON, "{:?}", killed.elapsed());
    assert_eq!(holder().await, dead, "the lease has not run out yet");
}
