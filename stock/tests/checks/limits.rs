//! The limit for each customer holds for simultaneous orders at different instances.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::support::service::{Answer, Client};

const CUSTOMERS: usize = 40;
const ORDERS_OF_EACH: usize = 12;
const SIZES: usize = 6;
const LIMIT: usize = 2;

/// How often a client sends a request that gets 503.
const ATTEMPTS: u32 = 100;

/// Each customer orders all sizes twice, all at once and spread over the instances.
pub(crate) async fn each_customer_gets_exactly_the_limit(clients: &[&Client]) {
    let size = |size| json!({"sku": format!("SHOE-{size}"), "product_id": 77, "stock": 1_000});
    let records = json!({"records": (0..SIZES).map(size).collect::<Value>()});
    clients[0].post("/v1/stocks", records).await.ok();

    let order = async |customer: usize, number: usize| {
        let id = format!("{customer}-{number}");
        let line =
            json!({"sku": format!("SHOE-{}", number % SIZES), "quantity": 1, "limit": LIMIT});
        let body =
            json!({"request_id": id, "customer": format!("drop:{customer}"), "lines": [line]});
        let client = clients[(customer + number + number / SIZES) % clients.len()];
        let answer = until_decided(client, &format!("/v1/orders/{id}/lock"), &body).await;
        if answer.status != 200 {
            answer.is_problem(409, "limit_exceeded");
        }
        usize::from(answer.status == 200)
    };
    let shop = async |customer| {
        let orders = join_all((0..ORDERS_OF_EACH).map(|number| order(customer, number)));
        orders.await.into_iter().sum::<usize>()
    };
    assert_eq!(join_all((0..CUSTOMERS).map(shop)).await, [LIMIT; CUSTOMERS]);

    let sizes = clients[0].get("/v1/stocks?product_id=77").await.ok();
    let sizes = sizes["items"].as_array().unwrap().iter();
    let locked: u64 = sizes.map(|it| it["locked_stock"].as_u64().unwrap()).sum();
    assert_eq!(locked, (CUSTOMERS * LIMIT) as u64);
}

async fn until_decided(client: &Client, path: &str, body: &Value) -> Answer {
    for _ in 0..ATTEMPTS {
        let answer = client.post(path, body.clone()).await;
        if answer.status != 503 {
            return answer;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("{path} gets only 503");
}
