//! Backups during a sale, taken and restored by the commands of the manual.

mod setbacks;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use futures_util::future::join_all;
use rustix::process::Signal;
use serde_json::json;
use stock::operation::StockKey;
use tempfile::TempDir;
use testkit::documents::{Document, UNSET_SETTINGS};
use testkit::{SqlDatabase, eventually};
use tokio::process::Command;

use crate::support::backends::migrated;
use crate::support::command::Program;
use crate::support::program::STOCK;
use crate::support::records::explained;

const VARIANTS: [u64; 3] = [1, 2, 3];

/// The clients ignore the user's own option files.
const CLIENTS: &str = r#"
mysql() { command mysql --no-defaults "$@"; }
mysqldump() { command mysqldump --no-defaults "$@"; }
"#;

/// Runs the block of the manual that begins with these words. `here` replaces names in it.
async fn follow_manual(folder: &TempDir, start: &str, here: &[(&str, String)]) {
    let manual = Document::read("stock/docs/backup.md");
    let block = manual
        .in_language("sh")
        .find(|it| it.text.starts_with(start));
    let mut commands = block.unwrap().text.clone();
    for (theirs, ours) in here {
        commands = commands.replace(theirs, ours);
    }
    let programs = Path::new(STOCK).parent().unwrap().display();
    let script = format!("{UNSET_SETTINGS}\nPATH='{programs}':$PATH{CLIENTS}{commands}");
    let mut shell = Command::new("bash");
    let output = shell.args(["-ec", &script]).current_dir(folder).output();
    let output = output.await.unwrap();
    assert!(output.status.success(), "{commands}: {output:?}");
}

/// What takes the place of the manual's host.
fn host_of(server: &testkit::SqlServer) -> (&'static str, String) {
    let address = server.addr();
    let here = format!("--host={} --port={}", address.ip(), address.port());
    ("--host=db", here)
}

/// Sells before, during and after the backup. Then kills the service, and restores the backup.
async fn check(folder: &TempDir, url: &str, [backup, restore]: [&str; 2], here: &[(&str, String)]) {
    let variables = [("DATABASE_URL", url), ("STOCK_REPOSITORY", "row-lock")];
    let program = Program::start(folder, &variables).await;
    for variant in VARIANTS {
        program.client.make(variant, 1_000_000).await;
    }
    let (sold, is_over) = (AtomicU64::new(0), AtomicBool::new(false));
    let buy = async |variant: u64| {
        for order in (0..).take_while(|_| !is_over.load(SeqCst)) {
            let id = format!("{variant}-{order}");
            let body = json!({"quantity": 1, "order_id": id, "request_id": id});
            program.client.change(variant, "lock", body).await.ok();
            sold.fetch_add(1, SeqCst);
        }
    };
    let sell_more = async || {
        let goal = sold.load(SeqCst) + 30;
        eventually(Duration::from_secs(120), async || sold.load(SeqCst) >= goal).await;
        goal
    };
    let back_up = async {
        let before = sell_more().await;
        follow_manual(folder, backup, here).await;
        sell_more().await;
        is_over.store(true, SeqCst);
        before
    };
    let (_, sold_before) = tokio::join!(join_all(VARIANTS.map(buy)), back_up);
    program.signal(Signal::KILL);
    program.ended().await;

    follow_manual(folder, restore, here).await;
    let (store, mut locked) = (migrated(url).await, 0);
    for variant in VARIANTS {
        let audit = explained(&store, StockKey::new(variant, 0).unwrap()).await;
        locked += audit.record.levels.locked();
    }
    let moment = sold_before..sold.load(SeqCst);
    assert!(moment.contains(&locked), "{locked} is not in {moment:?}");
}

#[tokio::test]
async fn a_backup_of_sqlite_during_a_sale_restores_to_levels_that_its_log_explains() {
    let folder = TempDir::new().unwrap();
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    check(&folder, &url, ["stock backup", "stock restore"], &[]).await;
}

#[tokio::test]
async fn a_backup_of_mariadb_during_a_sale_restores_to_levels_that_its_log_explains() {
    let server = testkit::SqlServer::start().await.unwrap();
    let database = SqlDatabase::on(server).await.unwrap();
    let here = [
        host_of(database.server()),
        ("stock", database.name().to_owned()),
    ];
    let folder = TempDir::new().unwrap();
    check(&folder, &database.url(), ["mysqldump ", "mysql "], &here).await;
}
