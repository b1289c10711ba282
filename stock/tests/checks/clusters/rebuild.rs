//! The life of a semi-synchronous pair, with the commands of the manual and a sale throughout.

use std::process::Output;
use std::time::Duration;

use tempfile::TempDir;
use testkit::documents::Document;
use testkit::{SqlServer, eventually_within};
use tokio::process::Command;
use tokio::time::timeout;

use super::sale::Sale;
use crate::support::cluster::{self, Cluster, ELECTION, Kind, MANUAL, recipe, run};

/// Enough for the rebuilt replica to reach any position that it may have copied from the primary.
const FURTHER_COMMITS: u64 = 2_000;

/// Half the time after which a replica with default settings looks for its primary again.
const RECONNECTION: Duration = Duration::from_secs(30);

/// Lets the manual's host names be ports of the loopback address.
const CLIENTS: &str = r#"
mariadb() { command mariadb --no-defaults --host=127.0.0.1 "${@/--host=/--port=}"; }
mariadb-dump() { command mariadb-dump --no-defaults --host=127.0.0.1 "${@/--host=/--port=}"; }
"#;

async fn copy(primary: &SqlServer, replica: &SqlServer) -> Output {
    let manual = Document::read(MANUAL);
    let block = &manual.in_language("sh").next().unwrap().text;
    let hosts = format!("primary={} replica={}", primary.port(), replica.port());
    let script = CLIENTS.to_owned() + &block.replace("primary=db2 replica=db1", &hosts);
    let folder = TempDir::new().unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-c", &script]).current_dir(&folder);
    shell.output().await.unwrap()
}

async fn rebuild(primary: &SqlServer, replica: &SqlServer) {
    let copied = copy(primary, replica).await;
    assert!(copied.status.success(), "{copied:?}");
    cluster::follow(replica, primary).await;
    run(primary, &recipe("-- after the rebuild")).await;
}

/// The number of the newest transaction in the server's binary log.
async fn commits(server: &SqlServer) -> u64 {
    let number = "SELECT SUBSTRING_INDEX(@@gtid_binlog_pos, '-', -1)";
    let rows = server.query("", number).await.unwrap();
    rows[0][0].as_ref().unwrap().parse().unwrap()
}

pub(super) async fn two_failovers_lose_no_order() {
    let pair = Cluster::start(Kind::Pair).await;
    let [db1, db2] = [&pair.servers[0], &pair.servers[1]];
    let sale = Sale::start(&pair.url()).await;
    sale.until_both_instances_sell().await;

    db1.kill().await.unwrap();
    pair.fail_over(0).await;
    sale.until_both_instances_sell().await;
    db1.restart().await.unwrap();
    let backwards = copy(db1, db2).await;
    assert!(!backwards.status.success(), "{backwards:?}");
    rebuild(db2, db1).await;

    let goal = commits(db2).await + FURTHER_COMMITS;
    while commits(db2).await < goal {
        sale.until_both_instances_sell().await;
    }

    db2.restart().await.unwrap();
    run(db2, &recipe("-- after a restart")).await;
    let sold = timeout(RECONNECTION, sale.until_both_instances_sell()).await;
    sold.expect("the replica connects again at once");

    db2.kill().await.unwrap();
    pair.fail_over(1).await;
    sale.until_both_instances_sell().await;

    // This time the rebuilt server has been a replica before, and the primary has been rebuilt.
    db2.restart().await.unwrap();
    rebuild(db1, db2).await;
    sale.until_both_instances_sell().await;
    sale.assert_agreement(db1).await;
    let checksums = async |server: &SqlServer| {
        let sql = "CHECKSUM TABLE product_stocks, product_stock_logs, stock_holds";
        server.query("stock", sql).await.unwrap()
    };
    let expected = checksums(db1).await;
    eventually_within(ELECTION, async || checksums(db2).await == expected).await;
}
