//! One Redis, and databases that are different, copied, moved or restored.

use serde_json::json;
use tempfile::TempDir;
use testkit::{Proxy, RedisServer, SqlServer, eventually};

use crate::support::backends::Backend;
use crate::support::command::run;
use crate::support::program::Service;

const TAKEN: &str = "another database";

struct Cache {
    redis: RedisServer,
    port: String,
}

impl Cache {
    async fn start() -> Self {
        let redis = RedisServer::start().await.unwrap();
        let port = redis.port().to_string();
        Self { redis, port }
    }

    fn settings<'a>(&'a self, database: &'a str) -> Vec<(&'a str, &'a str)> {
        vec![
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &self.port),
            ("DATABASE_URL", database),
        ]
    }

    async fn serve(&self, folder: &TempDir, database: &str) -> Service {
        Service::start_in(folder, &self.settings(database)).await
    }

    /// Starts an instance, and waits until it has the cache.
    async fn serve_as_owner(&self, folder: &TempDir, database: &str) -> Service {
        let service = self.serve(folder, database).await;
        eventually(async || is_connected(&service).await).await;
        service
    }
}

async fn is_connected(service: &Service) -> bool {
    service.figure("stock_cache_connected").await > 0.5
}

async fn stock(service: &Service) -> u64 {
    let record = service.client.get("/v1/stocks/1/0").await.ok();
    record["stock"].as_u64().unwrap()
}

async fn add(service: &Service, quantity: u64) {
    service
        .client
        .change(1, "add", json!({"quantity": quantity}))
        .await
        .ok();
}

/// Adds units, and waits until Redis has the record.
async fn add_and_cache(service: &Service, quantity: u64) {
    let written = r#"stock_cache_writes_total{outcome="written"}"#;
    let before = service.figure(written).await;
    add(service, quantity).await;
    eventually(async || service.figure(written).await > before).await;
}

async fn succeed(folder: &TempDir, args: &[&str], settings: &[(&str, &str)]) {
    let output = run(folder, args, settings).await;
    assert!(output.status.success(), "{output:?}");
}

/// Both have 5 units. The shop has the cache.
async fn assert_kept_apart(shop: &Service, copy: &Service) {
    add_and_cache(shop, 10).await;
    assert_eq!(stock(copy).await, 5);
    for _ in 0..3 {
        add(copy, 100).await;
    }
    eventually(async || copy.log().contains(TAKEN)).await;
    assert_eq!([stock(shop).await, stock(copy).await], [15, 305]);
    assert!(is_connected(shop).await && !is_connected(copy).await);
    assert!(!shop.log().contains(TAKEN), "{}", shop.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_a_sqlite_file_never_shares_stock_with_the_shop() {
    let cache = Cache::start().await;
    let [folder, other] = [(); 2].map(|()| TempDir::new().unwrap());
    let shop = cache.serve_as_owner(&folder, "").await;
    shop.client.make(1, 5).await;
    let file = other.path().join("stock.db");
    succeed(&folder, &["backup", file.to_str().unwrap()], &[]).await;
    let copy = cache.serve(&other, "").await;
    assert_kept_apart(&shop, &copy).await;

    // The copy takes over while the shop is frozen.
    shop.pause().await;
    eventually(async || is_connected(&copy).await).await;
    add_and_cache(&copy, 100).await;
    shop.signal(rustix::process::Signal::CONT);
    add(&shop, 1).await;
    eventually(async || shop.log().contains(TAKEN)).await;
    assert_eq!([stock(&shop).await, stock(&copy).await], [16, 405]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_on_mariadb_never_shares_stock_with_the_shop_even_after_a_refresh() {
    let cache = Cache::start().await;
    let folder = TempDir::new().unwrap();
    let server = SqlServer::start().await.unwrap();
    server.create_database("staging").await.unwrap();
    let staging = server.url("staging");
    succeed(&folder, &["migrate", "--database-url", &staging], &[]).await;
    let refresh = "REPLACE INTO product_stocks SELECT * FROM test.product_stocks;
        REPLACE INTO stock_facts SELECT * FROM test.stock_facts";
    let shop = cache.serve_as_owner(&folder, &server.url("test")).await;
    shop.client.make(1, 5).await;
    server.query("staging", refresh).await.unwrap();
    let copy = cache.serve(&folder, &staging).await;
    assert_kept_apart(&shop, &copy).await;

    server.query("staging", refresh).await.unwrap();
    let select = "SELECT number FROM stock_facts WHERE name = 'redis_token'";
    let token = async |database| server.query(database, select).await.unwrap();
    eventually(async || token("staging").await != token("test").await).await;
    assert!(is_connected(&shop).await && !is_connected(&copy).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_has_the_cache_shares_nothing_after_the_shops_dump_is_loaded_into_it() {
    let cache = Cache::start().await;
    let folder = TempDir::new().unwrap();
    let server = SqlServer::start().await.unwrap();
    server.create_database("staging").await.unwrap();
    let copy = cache.serve_as_owner(&folder, &server.url("staging")).await;
    let shop = cache.serve(&folder, &server.url("test")).await;
    shop.client.make(1, 5).await;
    eventually(async || shop.log().contains(TAKEN)).await;
    let refresh = "BEGIN; REPLACE INTO product_stocks SELECT * FROM test.product_stocks;
        REPLACE INTO product_stock_logs SELECT * FROM test.product_stock_logs;
        REPLACE INTO stock_facts SELECT * FROM test.stock_facts; COMMIT";
    server.query("staging", refresh).await.unwrap();

    let select = "SELECT number FROM stock_facts WHERE name = 'redis_token'";
    let token = async |database| server.query(database, select).await.unwrap();
    eventually(async || is_connected(&shop).await || token("staging").await != token("test").await)
        .await;
    add_and_cache(&copy, 100).await;
    assert!(is_connected(&copy).await && !is_connected(&shop).await);
    assert_eq!([stock(&shop).await, stock(&copy).await], [5, 105]);
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_that_reach_one_database_at_different_addresses_share_its_cache() {
    let cache = Cache::start().await;
    let folder = TempDir::new().unwrap();
    let backend = Backend::mariadb().await;
    let first = cache.serve_as_owner(&folder, &backend.url).await;
    first.client.make(1, 5).await;
    let ((_a, second), (_b, third)) = tokio::join!(backend.proxy(), backend.proxy());
    let (second, third) = tokio::join!(
        cache.serve_as_owner(&folder, &second),
        cache.serve_as_owner(&folder, &third)
    );
    let services = [first, second, third];
    for (expected, writer) in (6..).zip(&services) {
        add(writer, 1).await;
        for reader in &services {
            eventually(async || stock(reader).await == expected && is_connected(reader).await)
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shop_has_its_cache_back_after_a_restore_a_copy_and_a_failover() {
    let cache = Cache::start().await;
    let folder = TempDir::new().unwrap();
    let shop = cache.serve_as_owner(&folder, "").await;
    shop.client.make(1, 5).await;
    succeed(&folder, &["backup", "monday.db"], &[]).await;
    add_and_cache(&shop, 10).await;
    shop.kill();

    // The restore does not even know of the cache.
    succeed(&folder, &["restore", "monday.db"], &[]).await;
    let shop = cache.serve_as_owner(&folder, "").await;
    assert_eq!(stock(&shop).await, 5);
    shop.kill();

    let (primary, standby) = tokio::join!(SqlServer::start(), SqlServer::start());
    let (primary, standby) = (primary.unwrap(), standby.unwrap());
    for server in [&primary, &standby] {
        let url = server.url("test");
        succeed(
            &folder,
            &["copy", "--from", "sqlite:stock.db"],
            &[("DATABASE_URL", &url)],
        )
        .await;
    }
    let address = Proxy::start(primary.addr()).await;
    let url = format!("mysql://root@{}/test", address.addr());
    let survivor = cache.serve_as_owner(&folder, &url).await;
    assert_eq!(stock(&survivor).await, 5);

    address.lead_to(standby.addr());
    primary.kill().await.unwrap();
    let newcomer = cache.serve_as_owner(&folder, &url).await;
    add(&newcomer, 1).await;
    eventually(async || is_connected(&survivor).await && stock(&survivor).await == 6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resident_refuses_a_redis_that_another_database_is_using() {
    let cache = Cache::start().await;
    let [folder, other] = [(); 2].map(|()| TempDir::new().unwrap());
    let mut settings = cache.settings("");
    settings.push(("STOCK_REPOSITORY", "resident"));
    let shop = Service::start_in(&folder, &settings).await;
    shop.client.make(1, 5).await;
    let refused = run(
        &other,
        &["reconcile", "--database-url", "sqlite:test.db"],
        &settings,
    );
    succeed(
        &other,
        &["migrate", "--database-url", "sqlite:test.db"],
        &[],
    )
    .await;
    let said = String::from_utf8(refused.await.stderr).unwrap();
    assert!(
        said.contains("its own REDIS_DB") && said.contains("cannot keep resident"),
        "{said}"
    );
    shop.client
        .change(1, "lock", json!({"quantity": 1}))
        .await
        .ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resident_copy_gets_neither_the_waiting_orders_nor_the_records_of_a_stopped_shop() {
    let cache = Cache::start().await;
    let [folder, other] = [(); 2].map(|()| TempDir::new().unwrap());
    let mut settings = cache.settings("");
    settings.extend([
        ("STOCK_REPOSITORY", "resident"),
        ("STOCK_RESIDENT_LAG", "600"),
    ]);
    let end_lease = async || {
        cache
            .redis
            .command(&["DEL", "product_stock:owner:resident:lease"])
            .await
            .unwrap()
    };
    let locked = async |service: &Service| {
        service.client.get("/v1/stocks/1/0").await.ok()["locked_stock"].clone()
    };
    let shop = Service::start_in(&folder, &settings).await;
    shop.client.make(1, 5).await;
    shop.client
        .change(1, "lock", json!({"quantity": 2}))
        .await
        .ok();
    let file = other.path().join("stock.db");
    succeed(&folder, &["backup", file.to_str().unwrap()], &[]).await;
    shop.kill();
    end_lease().await;
    let refused = run(&other, &["serve", "--bind", "127.0.0.1:0"], &settings).await;
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("`stock reconcile`"),
        "{refused:?}"
    );

    // The shop has moved too, so it needs that command.
    std::fs::create_dir(folder.path().join("moved")).unwrap();
    succeed(&folder, &["backup", "moved/stock.db"], &[]).await;
    let moved = [&settings[..], &[("DATABASE_URL", "sqlite:moved/stock.db")]].concat();
    succeed(&folder, &["reconcile"], &moved).await;
    assert_eq!(locked(&Service::start_in(&folder, &moved).await).await, 2);

    end_lease().await;
    assert_eq!(locked(&Service::start_in(&other, &settings).await).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_without_an_owner_are_not_used() {
    let cache = Cache::start().await;
    let [folder, other] = [(); 2].map(|()| TempDir::new().unwrap());
    let earlier = cache.serve_as_owner(&other, "").await;
    earlier.client.make(1, 5).await;
    add_and_cache(&earlier, 10).await;
    earlier.kill();
    cache
        .redis
        .command(&["DEL", "product_stock:owner"])
        .await
        .unwrap();
    Service::start_in(&folder, &[])
        .await
        .client
        .make(1, 5)
        .await;
    assert_eq!(stock(&cache.serve_as_owner(&folder, "").await).await, 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_cannot_write_leaves_the_cache_to_one_that_can() {
    let cache = Cache::start().await;
    let folder = TempDir::new().unwrap();
    let replica = Backend::own_server().await;
    replica.run_sql("SET GLOBAL read_only = ON").await;
    let reader = cache.serve_as_owner(&folder, &replica.url).await;
    let _writer = cache.serve_as_owner(&folder, "").await;
    eventually(async || !is_connected(&reader).await).await;
}
