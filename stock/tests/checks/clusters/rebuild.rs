//! The life of a semi-synchronous pair, with the commands of the manual and a sale throughout.

use std::process::Output;
use std::time::Duration;

use tempfile::TempDir;
use testkit::SqlServer;
use testkit::documents::Document;
use tokio::process::Command;
use tokio::time::timeout;

use super::sale::Sale;
use crate::support::cluster::{self, Cluster, Kind, PAIR_MANUAL, recipe, run};

/// Enough for the rebuilt replica to reach any position that it may have copied from the primary.
const FURTHER_COMMITS: u64 = 2_000;

/// Half the time after which a replica with default settings looks for its primary again.
const RECONNECTION: Duration = Duration::from_secs(30);

/// Lets the manual's host names be ports of the loopback address.
const CLIENTS: &str = r#"
mariadb() { command mariadb --no-defaults --host=127.0.0.1 --port=$port "${@/--host=/--port=}"; }
mariadb-dump() { command mariadb-dump --no-defaults --host=127.0.0.1 "${@/--host=/--port=}"; }
mariadb-binlog() { command mariadb-binlog --no-defaults "$@"; }
"#;

/// Runs the manual's shell commands with these words on the replica's machine.
async fn shell(words: &str, primary: &SqlServer, replica: &SqlServer) -> Output {
    let manual = Document::read(PAIR_MANUAL);
    let block = manual.in_language("sh").find(|it| it.text.contains(words));
    let hosts = format!("primary={} replica={}", primary.port(), replica.port());
    let commands = block
        .unwrap()
        .text
        .replace("primary=db2 replica=db1", &hosts);
    let script = format!("port={}{CLIENTS}{commands}", replica.port());
    let folder = TempDir::new().unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-c", &script]).current_dir(&folder);
    shell.output().await.unwrap()
}

async fn rebuild(primary: &SqlServer, replica: &SqlServer) {
    let copied = shell("mariadb-dump", primary, replica).await;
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

pub(super) async fn failovers_lose_no_order() {
    let pair = Cluster::start(Kind::Pair).await;
    let [db1, db2] = [&pair.servers[0], &pair.servers[1]];
    let sale = Sale::start(&pair.url()).await;
    sale.until_both_instances_sell().await;

    db1.kill().await.unwrap();
    pair.fail_over(0).await;
    sale.until_both_instances_sell().await;
    db2.restart().await.unwrap();
    run(db2, &recipe("-- to sell alone")).await;
    sale.until_both_instances_sell().await;
    db1.restart().await.unwrap();
    let backwards = shell("mariadb-dump", db1, db2).await;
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

    // The replica stops applying, and confirmed orders pile up in several files of its relay log.
    for statement in ["STOP SLAVE SQL_THREAD", "FLUSH RELAY LOGS"] {
        run(db2, statement).await;
        sale.until_both_instances_sell().await;
    }
    db1.kill().await.unwrap();
    run(db2, &recipe("-- failover, step 1")).await;
    let recovered = shell("mariadb-binlog", db1, db2).await;
    assert!(recovered.status.success(), "{recovered:?}");
    run(db2, &recipe("-- failover, step 2")).await;
    sale.until_both_instances_sell().await;
    sale.assert_agreement(db2).await;
}
