//! A command with another shop's database, and an instance with another Redis than the shop's.

use serde_json::json;
use tempfile::TempDir;
use testkit::{PATIENCE, RedisServer, Reply};
use tokio::time::timeout;

use crate::support::backends::Backend;
use crate::support::command::run;
use crate::support::demo::stdout_and_stderr;
use crate::support::program::Service;
use crate::support::resident::ORDERS;
use crate::support::service::Answer;

const OTHER_REDIS: &str = "records are resident in another Redis";

/// A shop whose orders wait in Redis.
struct Shop {
    backend: Backend,
    redis: RedisServer,
    port: String,
    node: String,
}

impl Shop {
    async fn on(backend: Backend) -> Self {
        let redis = RedisServer::start().await.unwrap();
        Self {
            backend,
            port: redis.port().to_string(),
            node: format!("redis://{}/9", redis.addr()),
            redis,
        }
    }

    fn settings<'a>(&'a self, others: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let usual = [
            ("DATABASE_URL", &*self.backend.url),
            ("STOCK_REPOSITORY", "resident"),
            ("STOCK_RESIDENT_LAG", "600"),
            ("REDLOCK_NODES", &self.node),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &self.port),
        ];
        [&usual, others].concat()
    }

    async fn serve(&self, others: &[(&str, &str)]) -> Service {
        Service::start(&self.settings(others)).await
    }

    /// Returns the exit status, and all that the command has printed.
    async fn run(&self, args: &[&str], others: &[(&str, &str)]) -> (Option<i32>, String) {
        let folder = TempDir::new().unwrap();
        let run = run(&folder, args, &self.settings(others)[..]).await;
        assert_eq!(folder.path().read_dir().unwrap().count(), 0, "{run:?}");
        (run.status.code(), stdout_and_stderr(&run))
    }

    async fn assert_cannot_start(&self, others: &[(&str, &str)]) {
        let serve = self.run(&["serve", "--bind", "127.0.0.1:0"], others);
        let (status, said) = timeout(PATIENCE, serve).await.expect("it has started");
        assert!(status == Some(1) && said.contains(OTHER_REDIS), "{said}");
    }

    async fn waiting_orders(&self) -> Reply {
        self.redis.command(&["XLEN", ORDERS]).await.unwrap()
    }
}

async fn buy(instance: &Service, variant: u64) -> Answer {
    let one = json!({"quantity": 1});
    instance.client.change(variant, "lock", one).await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_with_another_database_leave_the_waiting_orders_alone() {
    let shop = Shop::on(Backend::sqlite().await).await;
    let instance = shop.serve(&[]).await;
    instance.client.make(1, 5).await;
    buy(&instance, 1).await.ok();
    instance.kill();

    let (empty, other) = (Backend::mariadb().await, Backend::sqlite().await);
    empty
        .run_sql("DROP TABLE IF EXISTS stock_migrations, _sqlx_migrations")
        .await;
    let other_record = "INSERT INTO product_stocks (product_id, variant_id, stock, available_stock)
        VALUES (2, 2, 5, 5)";
    other.run_sql(other_record).await;
    for (command, url, words) in [
        ("reconcile", "sqlite:stock.db", "does not exist"),
        ("residents list", "sqlite:stock.db", "does not exist"),
        ("reconcile", &empty.url, "has no stock tables"),
        ("reconcile", &other.url, "has none of the records"),
    ] {
        let args = Vec::from_iter(command.split(' '));
        let (status, said) = shop.run(&args, &[("DATABASE_URL", url)]).await;
        assert!(status == Some(1) && said.contains(words), "{said}");
        assert_eq!(shop.waiting_orders().await, Reply::Int(1), "{said}");
    }

    let (status, said) = shop.run(&["reconcile"], &[]).await;
    assert_eq!(status, Some(0), "{said}");
    let locked = shop
        .backend
        .run_sql("SELECT locked_stock FROM product_stocks");
    assert_eq!(locked.await, [Some(1)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_with_another_redis_neither_sells_nor_starts() {
    let other_redis = [("REDIS_DB", "1")];
    let check = async |backend| {
        let shop = Shop::on(backend).await;
        let (right, wrong) = (shop.serve(&[]).await, shop.serve(&other_redis).await);
        right.client.make(1, 1).await;
        let cart = json!({"lines": [{"variant_id": 1, "quantity": 1}]});
        right.client.post("/v1/orders/7/lock", cart).await.ok();

        let count = wrong.client.change(1, "reset", json!({"quantity": 1}));
        let payment = wrong.client.post("/v1/orders/7/reserve", json!({}));
        let status = wrong.client.get("/v1/orders/7");
        for refused in <[_; 4]>::from(tokio::join!(buy(&wrong, 1), count, payment, status)) {
            refused.is_problem(503, "resident_unavailable");
        }
        assert_eq!(wrong.client.get("/readyz").await.status, 503);
        assert!(wrong.log().contains(OTHER_REDIS), "{}", wrong.log());
        buy(&right, 1).await.is_problem(409, "insufficient_stock");

        drop((right, wrong));
        shop.assert_cannot_start(&other_redis).await;
        // Older versions have stored no name.
        shop.backend
            .run_sql("DELETE FROM stock_facts WHERE name = 'resident_redis'")
            .await;
        shop.assert_cannot_start(&other_redis).await;
        buy(&shop.serve(&[]).await, 1)
            .await
            .is_problem(409, "insufficient_stock");
    };
    tokio::join!(
        check(Backend::sqlite().await),
        check(Backend::mariadb().await)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_instances_that_start_selling_with_different_redis_only_one_sells() {
    let shop = Shop::on(Backend::mariadb().await).await;
    let instances = [
        shop.serve(&[]).await,
        shop.serve(&[("REDIS_DB", "1")]).await,
    ];
    for variant in [1, 2] {
        instances[0].client.make(variant, 1).await;
    }
    let (first, second) = tokio::join!(buy(&instances[0], 1), buy(&instances[1], 2));
    let mut statuses = [first.status, second.status];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 503]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_redis_is_accepted_under_another_name_and_after_losing_its_data() {
    let shop = Shop::on(Backend::mariadb().await).await;
    let first = shop.serve(&[]).await;
    first.client.make(1, 5).await;
    buy(&first, 1).await.ok();
    let other_name = [("REDIS_HOST", "localhost")];
    let second = shop.serve(&other_name).await;
    buy(&second, 1).await.ok();

    first
        .client
        .change(1, "add", json!({"quantity": 1}))
        .await
        .ok();

    shop.redis.command(&["FLUSHDB"]).await.unwrap();
    buy(&first, 1).await.ok();
    drop((first, second));
    shop.redis.command(&["FLUSHDB"]).await.unwrap();
    buy(&shop.serve(&other_name).await, 1).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn after_redis_has_moved_with_its_data_the_former_address_is_refused() {
    let shop = Shop::on(Backend::sqlite().await).await;
    let instance = shop.serve(&[]).await;
    instance.client.make(1, 5).await;
    buy(&instance, 1).await.ok();
    drop(instance);
    shop.redis.command(&["SWAPDB", "0", "1"]).await.unwrap();
    let moved = shop.serve(&[("REDIS_DB", "1")]).await;
    assert_eq!(buy(&moved, 1).await.ok()["available_stock"], 3);
    shop.assert_cannot_start(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_can_change_its_redis_after_releasing_its_records() {
    let shop = Shop::on(Backend::sqlite().await).await;
    let instance = shop.serve(&[]).await;
    instance.client.make(1, 5).await;
    buy(&instance, 1).await.ok();
    drop(instance);
    let (status, said) = shop.run(&["residents", "release"], &[]).await;
    assert_eq!(status, Some(0), "{said}");
    let sold = buy(&shop.serve(&[("REDIS_DB", "1")]).await, 1).await.ok();
    assert_eq!(sold["available_stock"], 3);

    // That Redis is given up with its waiting order.
    let third = [("REDIS_DB", "2")];
    let (status, said) = shop.run(&["residents", "release", "--force"], &third).await;
    assert_eq!(status, Some(0), "{said}");
    assert_eq!(
        buy(&shop.serve(&third).await, 1).await.ok()["available_stock"],
        3
    );
}
