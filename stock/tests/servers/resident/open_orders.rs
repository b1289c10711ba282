//! The list of open orders includes those that only Redis has so far.

use serde_json::json;
use testkit::RedisServer;

use crate::support::backends::Backend;
use crate::support::program::Service;

#[tokio::test(flavor = "multi_thread")]
async fn an_order_still_queued_in_redis_is_listed_as_open() {
    let (backend, redis) = (Backend::sqlite().await, RedisServer::start().await.unwrap());
    let service = Service::start(&[
        ("DATABASE_URL", &backend.url),
        ("STOCK_REPOSITORY", "resident"),
        ("STOCK_RESIDENT_LAG", "600"),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &redis.port().to_string()),
    ])
    .await;
    let client = &service.client;
    client.make(1, 10).await;
    for _ in 0..3 {
        let lock = json!({"quantity": 1, "order_id": "42"});
        client.change(1, "lock", lock).await.ok();
    }
    let stored = "SELECT held_locked FROM product_stocks";
    assert!(backend.run_sql(stored).await[0] < Some(3));

    let page = client.get("/v1/orders").await.ok();
    assert_eq!(page["items"][0]["locked"], 3, "{page}");
}
