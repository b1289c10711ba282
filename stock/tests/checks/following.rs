//! Pages show the changes of processes that never tell Redis.

use std::time::Duration;

use serde_json::json;
use stock::{Inventory, RecordName};
use testkit::{Mode, Proxy, eventually};

use crate::support::cached_shop::{CachedShop, available};

fn item() -> RecordName {
    RecordName::variant(1)
}

pub(crate) async fn a_library_without_redis(shop: &CachedShop) {
    let (first, second) = (shop.serve().await, shop.serve().await);
    first.client.make(1, 5).await;
    shop.caches(&first, 5).await;
    shop.caches(&second, 5).await;
    let generation = shop.generation().await;

    shop.library().await.add(item(), 7).await.unwrap();
    tokio::join!(shop.shows(&first, 12), shop.shows(&second, 12));
    assert_eq!(available(&shop.serve().await).await, 12, "Redis has it");
    assert_eq!(shop.generation().await, generation, "the rest is kept");
}

/// Any open inventory unlocks expired carts, even one that only follows the feed.
pub(crate) async fn a_cart_that_expires_while_no_instance_runs(shop: &CachedShop) {
    let service = shop.serve().await;
    service.client.make(1, 5).await;
    let cart = json!({"quantity": 5, "order_id": "cart", "expires_in": 600});
    service.client.change(1, "lock", cart).await.ok();
    shop.caches(&service, 0).await;
    service.kill();

    let follower = shop.library().await;
    let cart = follower.order("cart");
    cart.extend(Duration::from_secs(1)).await.unwrap();
    eventually(async || follower.get(item()).await.unwrap().levels.available() == 5).await;
    shop.shows(&shop.serve().await, 5).await;
}

pub(crate) async fn an_import_with_other_redis_settings(shop: &CachedShop) {
    let service = shop.serve().await;
    service.client.make(1, 0).await;
    shop.caches(&service, 0).await;
    for (units, setting) in [(12, ("REDIS_DB", "1")), (13, ("REDIS_HOST", ""))] {
        let file = format!("variant_id,stock\n1,{units}\n");
        std::fs::write(shop.folder.path().join("count.csv"), file).unwrap();
        shop.run(&["import", "count.csv", "--apply"], &[setting])
            .await;
        shop.shows(&service, units).await;
    }
}

/// The proxy makes sure that neither writer is quick enough to tell Redis.
pub(crate) async fn writers_that_end_before_they_tell_redis(shop: &CachedShop) {
    let (reader, proxy) = (shop.serve().await, Proxy::start(shop.redis.addr()).await);
    let port = proxy.addr().port();
    let seller = shop.serve_with(&[("REDIS_PORT", &port.to_string())]).await;
    reader.client.make(1, 5).await;
    shop.caches(&reader, 5).await;
    proxy.set(Mode::BlackHole);

    let sale = json!({"quantity": 1});
    seller.client.change(1, "lock", sale).await.ok();
    seller.kill();
    shop.shows(&reader, 4).await;

    let mut address = shop.address();
    address.port = port;
    let job = Inventory::builder(&shop.url).cache(address).open();
    job.await.unwrap().add(item(), 2).await.unwrap();
    shop.shows(&reader, 6).await;
}

macro_rules! tests_on {
    ($database:ident) => {
        mod $database {
            tests_on!(
                $database:
                a_library_without_redis,
                a_cart_that_expires_while_no_instance_runs,
                an_import_with_other_redis_settings,
                writers_that_end_before_they_tell_redis
            );
        }
    };
    ($database:ident: $($check:ident),+) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $check() {
            let shop = crate::support::cached_shop::CachedShop::$database().await;
            crate::checks::following::$check(&shop).await;
        }
    )+};
}

mod servers {
    tests_on!(on_sqlite);
    tests_on!(on_mariadb);
}

#[cfg(feature = "long-tests")]
mod containers {
    tests_on!(on_mysql9);
}
