//! Runs every scene of the bench briefly with every contender, and checks that no process remains.

use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::time::Duration;

use clap::ValueEnum as _;
use serde_json::Value;
use testkit::{RedisServer, SqlServer};
use tokio::process::Command;

use crate::support::backends::Backend;
use crate::support::program::STOCK;
use program::{Checked, Contender, Copied, History, INSTANCE, Imported, Plan, Scene};

#[path = "../../benches/stock/main.rs"]
pub(crate) mod program;

fn plan(database: &str, scenes: &[&str]) -> Plan {
    Plan {
        database: database.to_owned(),
        nodes: Vec::new(),
        redis: String::new(),
        contenders: Contender::value_variants().to_vec(),
        baseline: None,
        history: History::default(),
        instances: vec![2],
        scenes: scenes
            .iter()
            .map(|name| name.parse::<Scene>().unwrap())
            .collect(),
        clients: Some(4),
        rounds: 1,
        measured: Duration::from_millis(300),
        burst: Duration::from_millis(300),
    }
}

/// Runs these scenes for a moment with all contenders. Returns the printed text.
async fn measure(scenes: &[&str], rows: usize) -> String {
    measure_with(scenes, rows, |_| {}).await
}

/// The same with a changed plan.
async fn measure_with(scenes: &[&str], rows: usize, change: impl FnOnce(&mut Plan)) -> String {
    let (nodes, levels, backend) = tokio::join!(
        RedisServer::fleet(3),
        RedisServer::start(),
        Backend::mariadb()
    );
    let (nodes, levels) = (nodes.unwrap(), levels.unwrap());
    let nodes = nodes.iter().map(RedisServer::url).collect();
    let mut plan = Plan {
        nodes,
        redis: levels.url(),
        ..plan(&backend.url, scenes)
    };
    change(&mut plan);
    let mut sheet = program::run(&plan).await.unwrap();
    let mut figures = serde_json::to_value(&sheet).unwrap();
    let rounds = || {
        figures["rows"]
            .as_array()
            .unwrap()
            .iter()
            .map(|row| &row["rounds"][0])
    };
    // On a busy machine, one request can take longer than the whole measurement.
    if rounds().any(|round| round["rate"] == 0.0) && rounds().all(|round| round["failed"] == 0) {
        let longer = 10 * plan.measured;
        sheet = program::run(&Plan {
            measured: longer,
            burst: longer,
            ..plan
        })
        .await
        .unwrap();
        figures = serde_json::to_value(&sheet).unwrap();
    }
    let measured = figures["rows"].as_array().unwrap();
    assert_eq!(measured.len(), rows, "{figures:#}");
    for row in measured {
        let round: &Value = &row["rounds"][0];
        assert!(
            round["rate"].as_f64().unwrap() > 1.0 && round["failed"] == 0,
            "{row:#}"
        );
    }
    sheet.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_contender_is_measured_and_counted() {
    let said = measure(&["hot", "many", "hot-4"], 5 + 2 * 4).await;
    for part in [
        "| hot ",
        "| many ",
        "| hot-4 ",
        "row-lock",
        "redlock",
        "redlock / row-lock",
    ] {
        assert!(said.contains(part), "{part} is missing in {said}");
    }
    for part in ["resident", "conditional-update", "unit-rows"] {
        assert!(said.contains(part), "{part} is missing in {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scenes_of_some_contenders_are_measured_too() {
    // Four contenders in `alone`, and two in the bursts.
    let said = measure(&["alone", "burst", "burst-behind"], 4 + 2 + 2).await;
    for part in ["| alone ", "| burst ", "| burst-behind "] {
        assert!(said.contains(part), "{part} is missing in {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_service_is_measured_beside_its_floor() {
    let said = measure(&["http", "http-sold-out", "http-reads"], 4 + 2 + 2).await;
    for part in ["http-sold-out", "http-reads", "resident / redlock"] {
        assert!(said.contains(part), "{part} is missing in {said}");
    }
    let floor = said.lines().find(|it| it.contains("redlock / bare-axum"));
    let processor = floor.unwrap().split('|').nth(6).unwrap();
    assert!(processor.trim().parse::<f64>().unwrap() > 0.0, "{said}");
}

/// The cells behind this one in a printed row, as numbers.
fn figures_after(said: &str, cell: &str) -> Vec<f64> {
    let (_, rest) = said
        .split_once(cell)
        .unwrap_or_else(|| panic!("{cell} is missing in {said}"));
    let cells = rest.lines().next().unwrap().split('|');
    cells.filter_map(|cell| cell.trim().parse().ok()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_is_measured_beside_the_simpler_setups_with_each_number_of_instances() {
    let both_sizes = |plan: &mut Plan| plan.instances = vec![1, 2];
    let said = measure_with(&["shop-sizes"], 2 * 3, both_sizes).await;
    for ratio in [
        "redlock: 2 instances / 1",
        "redlock / row-lock",
        "redlock / without-lock-nodes",
    ] {
        assert!(figures_after(&said, ratio)[0] > 0.0, "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_shape_of_orders_is_sold_and_counted() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "0 5 2\n5\n1 1 3\n").unwrap();
    let scenes = ["shop-limited", "shop-web", "shop-steady", "shop-history"];
    let said = measure_with(&scenes, scenes.len() + 1, |plan| {
        plan.contenders = vec![Contender::Redlock, Contender::Replace];
        plan.history = History::read(&file).unwrap();
    });
    let said = said.await;
    // The bench counts the orders that were due, however slowly they were served.
    let steady = figures_after(&said, "shop-steady, 2 instances")[0];
    assert!((190.0..=210.0).contains(&steady), "{said}");
}

/// A change needs at least a round trip to read, and one to commit.
#[tokio::test(flavor = "multi_thread")]
async fn the_round_trips_of_a_lone_buyer_are_reported() {
    let long_enough = |plan: &mut Plan| plan.measured = Duration::from_secs(3);
    let said = measure_with(&["shop-alone"], 3, long_enough).await;
    let (_, table) = said.split_once("round trips of an order").unwrap();
    let [order, payment] = figures_after(table, "redlock")[..] else {
        panic!("{said}");
    };
    assert!(order >= 2.0 && payment >= 2.0, "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_program_takes_turns_with_this_one() {
    let folder = tempfile::tempdir().unwrap();
    let baseline = folder.path().join("stock");
    let script = format!("#!/bin/sh\necho >> \"$0.starts\"\nexec '{STOCK}' \"$@\"\n");
    std::fs::write(&baseline, script).unwrap();
    std::fs::set_permissions(&baseline, std::fs::Permissions::from_mode(0o755)).unwrap();

    let said = measure_with(&["http", "shop-hot"], 2 + 2, |plan| {
        plan.contenders = vec![Contender::Redlock];
        plan.baseline = Some(baseline);
    });
    let said = said.await;
    assert_eq!(said.matches("redlock / baseline").count(), 2, "{said}");
    // Three processes in each run. A busy machine needs a second run.
    let starts = std::fs::read(folder.path().join("stock.starts")).unwrap();
    assert!([3, 6].contains(&starts.len()), "{} starts", starts.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_forgets_is_not_measured() {
    let server = SqlServer::builder()
        .arg("--innodb-flush-log-at-trx-commit=2")
        .start()
        .await
        .unwrap();
    let error = program::run(&plan(&server.url("test"), &["hot"]))
        .await
        .unwrap_err();
    assert!(
        format!("{error:#}").contains("innodb_flush_log_at_trx_commit is 2"),
        "{error:#}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_database_of_a_service_keeps_its_lock_nodes() {
    let backend = Backend::mariadb().await;
    let nodes = stock::instance::lock_nodes(&["redis://shop:1".to_owned()]);
    backend.store.adopt_lock_nodes(&nodes).await.unwrap();
    let error = program::run(&plan(&backend.url, &["http"]))
        .await
        .unwrap_err();
    assert!(error.to_string().contains("a service has used"), "{error}");
    let lists = backend.by_hand("SELECT COUNT(*) FROM stock_lock_nodes");
    assert_eq!(lists.await, [Some(1)]);
}

/// The instance process of the bench.
#[tokio::test(flavor = "multi_thread")]
async fn instance() {
    if std::env::var_os(INSTANCE).is_some() {
        program::serve().await.unwrap();
    }
}

/// An instance ends with its standard input, even if its parent was killed.
#[tokio::test(flavor = "multi_thread")]
async fn no_instance_outlives_its_bench() {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command
        .args(["--exact", "system::bench::instance"])
        .env(INSTANCE, "1")
        .stdin(Stdio::piped())
        .kill_on_drop(true);
    let mut instance = command.spawn().unwrap();
    drop(instance.stdin.take());
    let status = tokio::time::timeout(Duration::from_secs(20), instance.wait()).await;
    assert!(!status.expect("it ends").unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_feed_is_measured_with_and_without_consumers() {
    let (nodes, backend) = tokio::join!(RedisServer::fleet(3), Backend::mariadb());
    let nodes = nodes.unwrap();
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    let table = program::feed::run(&backend.url, &urls, 1, Duration::from_millis(300));
    let table = table.await.unwrap();
    println!("{table}");
    assert!(table.contains("half are repeats"), "{table}");
}

#[tokio::test]
async fn the_import_is_measured_with_its_rate_and_its_memory() {
    let backend = Backend::mariadb().await;
    let imported = Imported::measure(&backend.url, 1_500).await.unwrap();
    let line = imported.to_string();
    assert!(
        line.contains("1500 rows in") && line.contains("peak memory"),
        "{line}"
    );
    let records = backend.by_hand("SELECT COUNT(*) FROM product_stocks").await;
    assert_eq!(records, [Some(1_500)]);
}

#[tokio::test]
async fn the_copy_is_measured_with_its_rate_and_its_memory() {
    let backend = Backend::mariadb().await;
    let copied = Copied::measure(&backend.url, 2_500).await.unwrap();
    let line = copied.to_string();
    assert!(
        line.contains("2500 log entries in") && line.contains("peak memory"),
        "{line}"
    );
    let holds = backend.by_hand("SELECT COUNT(*) FROM stock_holds").await;
    assert_eq!(holds, [Some(625)]);
}

#[tokio::test]
async fn the_check_is_measured_alone_and_beside_a_sale() {
    let backend = Backend::mariadb().await;
    let line = Checked::measure(&backend.url, 12_500)
        .await
        .unwrap()
        .to_string();
    for words in ["12500 log entries in", "peak memory", "; 0 of "] {
        assert!(line.contains(words), "{line}");
    }
}
