//! Backups during a sale, taken and restored by the commands of the manual, on servers with their
//! own defaults.

mod lost_requests;
mod manual;
mod replay;
mod resident;
mod setbacks;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use testkit::documents::Document;
use testkit::{SqlServer, eventually_within};

use self::manual::{MAINTENANCE_MANUAL, Operator};

const VARIANTS: [u64; 3] = [1, 2, 3];

/// Sells before, during and after the backup, and kills the service. Returns how many units the
/// backup may have locked.
async fn back_up_during_a_sale(operator: &Operator) -> Range<u64> {
    let program = operator.serve().await;
    let client = &program.client;
    let record = |id| json!({"variant_id": id, "product_id": id, "stock": 1_000_000});
    let records = json!({"records": VARIANTS.map(record)});
    client.post("/v1/stocks", records).await.ok();
    let records = json!({"records": [{"sku": "茶碗-🍵", "stock": 5}]});
    client.post("/v1/stocks", records).await.ok();
    let cart = json!({"request_id": "cart", "expires_in": 3_600, "lines": [{"sku": "茶碗-🍵", "quantity": 2}]});
    client.post("/v1/orders/open/lock", cart).await.ok();
    let (sold, is_over) = (AtomicU64::new(0), AtomicBool::new(false));
    let buy = async |variant: u64| {
        while !is_over.load(SeqCst) {
            let id = format!("{:x}", rand::random::<u64>());
            let body = json!({"quantity": 1, "order_id": id, "request_id": id});
            client.change(variant, "lock", body).await.ok();
            sold.fetch_add(1, SeqCst);
        }
    };
    let sell_more = async || {
        let goal = sold.load(SeqCst) + 30;
        eventually_within(Duration::from_mins(2), async || sold.load(SeqCst) >= goal).await;
        goal
    };
    let back_up = async {
        let before = sell_more().await;
        operator.run(&operator.backup).await;
        sell_more().await;
        is_over.store(true, SeqCst);
        before
    };
    let (_, sold_before) = tokio::join!(join_all(VARIANTS.map(buy)), back_up);
    program.kill();
    sold_before..sold.load(SeqCst)
}

async fn assert_broken_backups_change_nothing(operator: &Operator) {
    let file = operator.backup_file();
    let whole = std::fs::read(&file).unwrap();
    let half = &whole[..whole.len() / 2];
    let mut broken = vec![Vec::new(), half.to_vec()];
    let position = |words: &[u8]| whole.windows(words.len()).position(|it| it == words);
    if let Some(skus) = position(b"INSERT INTO `stock_skus`") {
        // The first loads without an error. The second has the last line of a whole dump.
        broken.push(whole[..skus].to_vec());
        broken.push([&whole[..skus], &whole[skus + 3..]].concat());
        // As with `--databases`, and with `--no-data`.
        broken.push([b"USE `stock`;\n", &whole[..]].concat());
        let empty = b"CREATE TABLE product_stocks (id INT);\n-- Dump completed\n";
        broken.push(empty.to_vec());
    }
    let state = "stock check && stock export";
    let before = operator.run(state).await;
    for backup in broken {
        std::fs::write(&file, backup).unwrap();
        let output = operator.try_run(&operator.restore).await;
        assert!(!output.status.success(), "{output:?}");
        assert_eq!(operator.run(state).await, before);
    }
    std::fs::write(&file, whole).unwrap();
}

async fn back_up_restore_and_pay(operator: &Operator) {
    let moment = back_up_during_a_sale(operator).await;
    assert_broken_backups_change_nothing(operator).await;
    operator.restore_and_check().await;

    let program = operator.serve().await;
    let client = &program.client;
    let mut locked = 0;
    for variant in VARIANTS {
        let record = client.get(&format!("/v1/stocks/{variant}/0")).await.ok();
        locked += record["locked_stock"].as_u64().unwrap();
    }
    assert!(moment.contains(&locked), "{locked} is not in {moment:?}");
    let payment = json!({"request_id": "paid", "lines": [{"sku": "茶碗-🍵", "quantity": 2}]});
    let paid = client.post("/v1/orders/open/reserve", payment).await.ok();
    assert_eq!(paid["records"][0]["reserved_stock"], 2);
    // The log's numbers have jumped by now.
    operator
        .run("stock check && stock logs prune --before 0s && stock check")
        .await;
}

/// Also runs what only a server needs: a restore that has loaded nothing, and a move from SQLite.
async fn follow_manual_on(server: &SqlServer) -> Operator {
    let operator = Operator::of_new(server).await;
    let cleared = operator.try_run("stock cache clear --restored").await;
    let said = String::from_utf8_lossy(&cleared.stderr);
    assert!(
        !cleared.status.success() && said.contains("has no stock tables"),
        "{cleared:?}"
    );
    assert_eq!(server.query("stock", "SHOW TABLES").await.unwrap().len(), 0);

    let moving = "printf 'variant_id,stock\\n9,5\\n' > list.csv &&
        stock import list.csv --apply --database-url sqlite:stock.db && stock copy --from sqlite:stock.db";
    operator.run(moving).await;
    back_up_restore_and_pay(&operator).await;
    operator
}

#[tokio::test]
async fn the_documented_backup_and_restore_work_on_sqlite() {
    let operator = Operator::of_sqlite();
    back_up_restore_and_pay(&operator).await;

    let backup = std::fs::read(operator.backup_file()).unwrap();
    operator
        .run("stock check --database-url sqlite:monday.db")
        .await;
    let is_unchanged = std::fs::read(operator.backup_file()).unwrap() == backup;
    assert!(is_unchanged, "a check has changed the backup");
}

#[tokio::test]
async fn stock_restore_names_the_steps_that_follow() {
    let mut operator = Operator::of_sqlite();
    let one_record =
        "printf 'variant_id,stock\\n9,5\\n' > list.csv && stock import list.csv --apply";
    operator.run(one_record).await;
    operator.run(&operator.backup).await;

    let redis = testkit::RedisServer::start().await.unwrap();
    operator.settings.push(("REDIS_HOST", "127.0.0.1".into()));
    operator
        .settings
        .push(("REDIS_PORT", redis.port().to_string()));
    let said = operator.run(&operator.restore).await;
    assert!(
        said.contains("`stock reconcile`, and only then empty"),
        "{said}"
    );
    assert!(said.contains("`stock check`"), "{said}");
    assert!(said.contains("payment notifications"), "{said}");
}

#[tokio::test]
async fn the_documented_statements_shrink_the_files_of_a_pruned_log() {
    let server = SqlServer::start().await.unwrap();
    let manual = Document::read(MAINTENANCE_MANUAL);
    let log_file = "SELECT FILE_SIZE FROM information_schema.INNODB_SYS_TABLESPACES
        WHERE NAME = \"stock/product_stock_logs\"";
    let on_server = format!("mysql --host=db --user=root --silent --execute='{log_file}'");
    for (operator, statement, size) in [
        (Operator::of_sqlite(), "VACUUM;", "cat stock.db* | wc -c"),
        (Operator::of_new(&server).await, "OPTIMIZE", &on_server),
    ] {
        let _idle_instance = operator.serve().await;
        let counts = "for stock in 1 2 3 4 5; do
            (echo variant_id,stock; seq -f %g,$stock 500) | stock import - --apply; done";
        operator.run(counts).await;
        operator.run("stock logs prune --before 0s").await;
        let size = async || operator.run(size).await.trim().parse::<u64>().unwrap();
        let before = size().await;
        let statement = manual.commands_of(statement).next().unwrap();
        operator.query(statement).await;
        assert!(size().await < before / 2, "{statement}");
    }
}

#[tokio::test]
async fn the_documented_backup_and_restore_work_on_mariadb() {
    let server = SqlServer::builder().own_defaults().start().await.unwrap();
    follow_manual_on(&server).await;
}

mod containers {
    use super::*;

    #[tokio::test]
    async fn the_documented_backup_and_restore_work_on_mysql_with_gtids_binlog_and_tls() {
        // Early versions of MySQL 9 have no GTIDs by default.
        let builder = SqlServer::builder()
            .own_defaults()
            .arg("--gtid-mode=ON")
            .arg("--enforce-gtid-consistency=ON");
        let server = builder.start_container().await.unwrap();
        let operator = follow_manual_on(&server).await;

        // This dump has the GTIDs, which a server with a binary log refuses to load.
        let plain = operator.backup.replace("--loose-set-gtid-purged=OFF", "");
        operator.run(&plain).await;
        operator.run("grep --quiet GTID_PURGED monday.sql").await;
        operator.restore_and_check().await;

        let only_tls = "ALTER USER stock@'%' REQUIRE SSL";
        server.query("", only_tls).await.unwrap();
        operator.run("stock check").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn later_orders_survive_a_restore_on_mysql_and_a_switch_to_mariadb_and_back() {
        let builder = SqlServer::builder().own_defaults();
        let mysql = builder.start_container().await.unwrap();
        let mariadb = builder.start().await.unwrap();
        let on_mysql = Operator::of_new(&mysql).await.with_old_server(&mariadb);
        let on_mariadb = Operator::of_new(&mariadb).await.with_old_server(&mysql);
        lost_requests::assert_restore_keeps_later_orders(&on_mysql).await;
        let item = "printf 'sku,stock\\n茶碗-🍵,5\\n' | stock import - --apply";
        on_mysql.run(item).await;
        let before = on_mysql.run("stock export").await;

        let copy_rows = manual::block_of(MAINTENANCE_MANUAL, "rows.sql");
        // The first move starts from the table of migrations that older versions create.
        on_mysql
            .query("ALTER TABLE stock_migrations RENAME TO _sqlx_migrations")
            .await;
        on_mariadb.run(&copy_rows).await;
        on_mysql
            .query("DROP DATABASE stock; CREATE DATABASE stock")
            .await;
        on_mysql.run(&copy_rows).await;
        for operator in [on_mariadb, on_mysql] {
            assert_eq!(operator.run("stock export").await, before);
            let program = operator.serve().await;
            program.client.get("/v1/requests/5-paid").await.ok();
        }
    }
}
