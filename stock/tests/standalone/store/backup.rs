//! `stock backup` and `stock restore`.

use std::fs;

use tempfile::TempDir;

use crate::support::command::run;
use crate::support::program::Service;

/// Runs the program, and checks its status and a part of what it says.
async fn expect(folder: &TempDir, args: &[&str], status: i32, words: &str) {
    let output = run(folder, args, &[]).await;
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(status), "{args:?}: {said}");
    assert!(said.contains(words), "{args:?}: {said}");
}

/// The variants in a database.
async fn variants(folder: &TempDir, file: &str) -> Vec<u64> {
    let program = Service::start_in(folder, &[("DATABASE_URL", &format!("sqlite:{file}"))]).await;
    let list = program.client.get("/v1/stocks").await.ok();
    let items = list["items"].as_array().unwrap().iter();
    items.map(|it| it["variant_id"].as_u64().unwrap()).collect()
}

#[tokio::test]
async fn the_leftover_wal_of_a_killed_service_does_not_undo_a_restore() {
    let folder = TempDir::new().unwrap();
    let program = Service::start_in(&folder, &[]).await;
    program.client.make(1, 5).await;
    expect(&folder, &["backup", "copy.db"], 0, "records: 1").await;
    program.client.make(2, 5).await;
    expect(&folder, &["restore", "copy.db"], 1, "in use").await;
    program.client.make(3, 5).await;
    program.kill();
    assert!(folder.path().join("stock.db-wal").exists());

    expect(&folder, &["restore", "copy.db"], 0, "stock.db.replaced-1").await;
    assert_eq!(variants(&folder, "stock.db").await, [1]);
    assert_eq!(variants(&folder, "stock.db.replaced-1").await, [1, 2, 3]);
}

#[tokio::test]
async fn a_database_that_is_damaged_or_missing_is_restored() {
    let folder = TempDir::new().unwrap();
    let program = Service::start_in(&folder, &[]).await;
    program.client.make(1, 5).await;
    expect(&folder, &["backup", "copy.db"], 0, "").await;
    program.client.make(2, 5).await;
    program.kill();

    fs::remove_file(folder.path().join("stock.db")).unwrap();
    fs::write(folder.path().join("damaged.db"), [7; 8192]).unwrap();
    for file in ["stock.db", "damaged.db"] {
        let url = format!("--database-url=sqlite:{file}");
        expect(&folder, &["restore", "copy.db", &url], 0, "records: 1").await;
        assert_eq!(variants(&folder, file).await, [1]);
    }
}

#[tokio::test]
async fn a_failed_backup_or_restore_reports_its_cause_and_changes_nothing() {
    let folder = TempDir::new().unwrap();
    let path = |name| folder.path().join(name);
    expect(&folder, &["backup", "copy.db"], 1, "no file stock.db").await;
    expect(&folder, &["migrate"], 0, "").await;
    let database = fs::read(path("stock.db")).unwrap();
    fs::write(path("empty.db"), "").unwrap();
    fs::write(path("text.db"), "sku,stock\n".repeat(100)).unwrap();
    fs::write(path("half.db"), &database[..database.len() / 2]).unwrap();
    for (args, words) in [
        (["backup", "stock.db"], "exists"),
        (["backup", "text.db"], "exists"),
        (["backup", "missing/copy.db"], "cannot write in"),
        (["restore", "missing.db"], "no file missing.db"),
        (["restore", "empty.db"], "no stock tables"),
        (["restore", "text.db"], "not a database"),
        (["restore", "half.db"], "malformed"),
    ] {
        expect(&folder, &args, 1, words).await;
    }
    let server = "--database-url=mysql://stock@localhost/stock";
    expect(&folder, &["backup", "copy.db", server], 2, "mysqldump").await;
    assert!(fs::read(path("stock.db")).unwrap() == database);
    for entry in fs::read_dir(&folder).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(
            !name.contains("copy") && !name.contains("replaced"),
            "{name}"
        );
    }
}
