//! The records of the control room, with a database that hangs and with resident records.

use serde_json::json;
use testkit::{Mode, RedisServer, eventually};

use crate::support::backends::Backend;
use crate::support::program::Service;
use crate::support::resident::serve_lagging;
use crate::support::service::Client;

async fn until_available(client: &Client, units: u64) {
    let is_shown = async || {
        let room = client.get("/v1/room").await.ok();
        room["records"][0]["available_stock"] == units
    };
    eventually(is_shown).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_shows_the_last_known_levels_while_the_database_hangs() {
    let backend = Backend::mariadb().await;
    let (proxy, url) = backend.proxy().await;
    let service = Service::start(&[("DATABASE_URL", &url)]).await;
    let client = Client::new(service.url());
    client.make(1, 5).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
    until_available(&client, 4).await;
    client.change(1, "lock", json!({"quantity": 1})).await.ok();
    proxy.set(Mode::BlackHole);
    until_available(&client, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_control_room_levels_include_orders_still_queued_in_redis() {
    let redis = RedisServer::start().await.unwrap();
    let running = serve_lagging(&redis).await;
    let client = &running.client;
    client.make(1, 5).await;
    client.change(1, "lock", json!({"quantity": 2})).await.ok();
    until_available(client, 3).await;
}
