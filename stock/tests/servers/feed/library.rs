//! A program follows the feed through `Inventory`, and keeps nothing but its cursor's text.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use stock::{Inventory, RepositoryKind};
use testkit::PATIENCE;

use crate::support::service::Client;
use crate::support::shop::Shop;

/// What a follower has stored: its cursor, and the log ids in the order of their arrival.
struct Follower {
    database: String,
    cursor: String,
    ids: Vec<u64>,
}

impl Follower {
    /// Starts the program, reads one page, and stops it.
    async fn read_in_new_program(&mut self) {
        let inventory = Inventory::builder(&self.database).open().await.unwrap();
        let (cursor, wait) = (self.cursor.parse().unwrap(), Duration::from_millis(20));
        let page = inventory.changes(&cursor, wait).await.unwrap();
        self.ids
            .extend(page.items.iter().map(|change| change.item.id));
        self.cursor = page.next.to_string();
        assert!(inventory.close().await);
    }

    async fn read_from_service(&mut self, client: &Client) {
        let page = client
            .get(&format!("/v1/changes?after={}", self.cursor))
            .await
            .ok();
        let items = page["items"].as_array().unwrap().iter();
        self.ids
            .extend(items.map(|item| item["id"].as_u64().unwrap()));
        self.cursor = page["next_cursor"].as_str().unwrap().to_owned();
    }

    /// Reads the rest of the feed, and compares all that has arrived with the log.
    async fn assert_has_each_change_once(mut self, shop: &Shop) {
        let log = "SELECT id FROM product_stock_logs ORDER BY id";
        let rows = shop.database.query(log).await.unwrap();
        let logged = rows
            .iter()
            .map(|row| row[0].as_ref().unwrap().parse().unwrap());
        let logged: Vec<u64> = logged.collect();
        let began = Instant::now();
        while self.ids.len() < logged.len() && began.elapsed() < PATIENCE {
            self.read_in_new_program().await;
        }
        self.read_in_new_program().await;
        self.ids.sort_unstable();
        assert_eq!(self.ids, logged);
    }
}

/// Returns a follower at the end of the empty log, and a writer whose transactions overlap.
async fn follower_and_writer(shop: &Shop) -> (Follower, Inventory) {
    let database = shop.database.url();
    let builder = Inventory::builder(&database).repository(RepositoryKind::RowLock);
    let writer = builder.open().await.unwrap();
    let follower = Follower {
        database,
        cursor: writer.latest_cursor().await.unwrap().to_string(),
        ids: Vec::new(),
    };
    (follower, writer)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_restarts_during_a_sale_gets_each_change_once() {
    let shop = Shop::open().await;
    let (mut follower, writer) = follower_and_writer(&shop).await;
    let service = shop.instance(&[]).await;
    let skus = Vec::from_iter((0..6).map(|number| format!("SKU-{number}")));
    writer
        .create_all(skus.iter().map(|sku| (sku, 0)))
        .await
        .unwrap();

    let is_over = std::cell::Cell::new(false);
    let sale = join_all(skus.iter().map(async |sku| {
        while !is_over.get() {
            writer
                .basket()
                .add([(sku, 2)])
                .remove([(sku, 1)])
                .await
                .unwrap();
        }
    }));
    let following = async {
        let mut restarts = 0;
        while restarts < 10 || follower.ids.len() < 200 {
            follower.read_in_new_program().await;
            follower.read_from_service(&service.client).await;
            restarts += 1;
        }
        is_over.set(true);
    };
    tokio::join!(sale, following);
    follower.assert_has_each_change_once(&shop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_cursor_remembers_a_change_that_commits_after_newer_ones() {
    let shop = Shop::open().await;
    let (mut follower, writer) = follower_and_writer(&shop).await;
    let service = shop.instance(&[]).await;
    writer.create_all([("SLOW", 0), ("FAST", 0)]).await.unwrap();
    let gate = shop.gate("slow").await;

    let slow = writer.add("SLOW", 1).request_id("slow");
    let overtaking = async {
        shop.until_at_gate().await;
        writer.add("FAST", 1).await.unwrap();
        follower.read_in_new_program().await;
        assert_eq!(follower.ids.len(), 3);
        follower.read_from_service(&service.client).await;
        assert_eq!(follower.ids.len(), 3);
        gate.open().await;
    };
    tokio::join!(slow, overtaking).0.unwrap();
    follower.assert_has_each_change_once(&shop).await;
}
