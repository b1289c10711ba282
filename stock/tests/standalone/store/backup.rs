//! `stock backup` and `stock restore`.

use std::os::unix::fs::PermissionsExt;
use std::{fs, io};

use rustix::process::{Pid, Signal, kill_process};
use sqlx::sqlite::SqliteConnectOptions;
use sqlx::{ConnectOptions as _, Connection as _, Executor as _};
use tempfile::TempDir;
use testkit::eventually;

use crate::support::command::{command, run};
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
async fn a_restore_makes_the_cursors_of_the_feed_invalid() {
    let folder = TempDir::new().unwrap();
    let program = Service::start_in(&folder, &[]).await;
    program.client.make(1, 5).await;
    expect(&folder, &["backup", "copy.db"], 0, "").await;
    program.client.make(2, 5).await;
    let head = program.client.get("/v1/changes").await.ok();
    program.kill();
    expect(&folder, &["restore", "copy.db"], 0, "").await;

    let program = Service::start_in(&folder, &[]).await;
    for variant in 3..6 {
        program.client.make(variant, 5).await;
    }
    let path = format!(
        "/v1/changes?after={}",
        head["next_cursor"].as_str().unwrap()
    );
    assert_eq!(program.client.get(&path).await.status, 410);
}

fn hidden_copies(folder: &TempDir) -> usize {
    let names = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name());
    names
        .filter(|name| name.to_string_lossy().starts_with(".stock-copy-"))
        .count()
}

#[tokio::test]
async fn an_interrupted_backup_or_restore_leaves_no_hidden_copy() {
    let folder = TempDir::new().unwrap();
    expect(&folder, &["migrate"], 0, "").await;
    expect(&folder, &["backup", "copy.db"], 0, "").await;
    // These locks make both commands wait for their source.
    let mut locks = Vec::new();
    for file in ["stock.db", "copy.db"] {
        let options = SqliteConnectOptions::new().filename(folder.path().join(file));
        let mut connection = options.connect().await.unwrap();
        connection
            .execute("PRAGMA journal_mode = DELETE; BEGIN EXCLUSIVE")
            .await
            .unwrap();
        locks.push(connection);
    }
    for (args, signal, left) in [
        (["backup", "new.db"], Signal::INT, 0),
        (["restore", "copy.db"], Signal::TERM, 0),
        (["backup", "new.db"], Signal::KILL, 1),
    ] {
        let mut child = command(&folder, &args).spawn().unwrap();
        let pid = child.id().unwrap();
        let has_copy = |entry: io::Result<fs::DirEntry>| {
            let path = entry.unwrap().path();
            path.join("copy").exists() || (path.is_file() && path.extension().is_none())
        };
        eventually(async || fs::read_dir(&folder).unwrap().any(has_copy)).await;
        if signal == Signal::KILL {
            // Another run must leave the copy of a living one alone.
            expect(&folder, &["restore", "missing.db"], 1, "no such file").await;
            assert_eq!(hidden_copies(&folder), 1);
        }
        kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), signal).unwrap();
        assert!(!child.wait().await.unwrap().success());
        assert_eq!(hidden_copies(&folder), left, "{args:?} {signal:?}");
    }
    for connection in locks {
        connection.close().await.unwrap();
    }
    fs::write(
        folder.path().join(".stock-copy-Ab12Cd"),
        "from an earlier release",
    )
    .unwrap();
    expect(&folder, &["backup", "new.db"], 0, "").await;
    assert_eq!(hidden_copies(&folder), 0);
}

#[tokio::test]
async fn only_its_owner_can_read_a_new_database_and_an_existing_one_keeps_its_mode() {
    let folder = TempDir::new().unwrap();
    let mode = |name| {
        folder
            .path()
            .join(name)
            .metadata()
            .unwrap()
            .permissions()
            .mode()
            & 0o777
    };
    let program = Service::start_in(&folder, &[]).await;
    expect(&folder, &["backup", "copy.db"], 0, "").await;
    assert_eq!(
        ["stock.db", "stock.db-wal", "copy.db"].map(mode),
        [0o600; 3]
    );
    program.kill();
    fs::set_permissions(
        folder.path().join("stock.db"),
        PermissionsExt::from_mode(0o640),
    )
    .unwrap();
    expect(&folder, &["migrate"], 0, "").await;
    assert_eq!(mode("stock.db"), 0o640);
}
