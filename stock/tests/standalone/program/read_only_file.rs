//! `stock` as a user who may not write the SQLite file or its folder.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use testkit::eventually;

use crate::support::files::Shop;
use crate::support::program::{STOCK, Service};
use crate::support::service::READY;

const ADVICE: &str = "this user must be able to write the SQLite file, its folder";

/// Runs `stock` without root's right to ignore the permissions of files.
fn unprivileged_stock() -> Command {
    if !rustix::process::geteuid().is_root() {
        return Command::new(STOCK);
    }
    let mut command = Command::new("/usr/bin/setpriv");
    command.args(["--inh-caps=-all", "--bounding-set=-all", STOCK]);
    command
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_is_degraded_until_it_can_write_its_sqlite_file() {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,qty\nMUG,1,5\n").await.is_clean();
    is_degraded_while_files_are_read_only(&shop).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_instance_is_degraded_until_it_can_write_the_files_that_a_killed_one_left() {
    let shop = Shop::sqlite();
    shop.serve().await.client.make(1, 5).await;
    assert!(shop.folder.path().join("stock.db-shm").exists());
    is_degraded_while_files_are_read_only(&shop).await;
}

async fn is_degraded_while_files_are_read_only(shop: &Shop) {
    let set_modes = |mode| {
        for file in fs::read_dir(&shop.folder).unwrap() {
            set_mode(&file.unwrap().path(), mode);
        }
    };
    let url = format!("sqlite:{}", shop.folder.path().join("stock.db").display());
    set_modes(0o444);
    let service = Service::in_new_folder(unprivileged_stock(), &[("DATABASE_URL", &url)]).await;
    let client = &service.client;
    let lock = async || client.change(1, "lock", json!({"quantity": 1})).await;
    let reports_writable = async |value: u8| {
        let figures = service.get("/metrics").await.text().await.unwrap();
        figures.contains(&format!("\nstock_database_writable {value}\n"))
    };

    let readiness = client.until_readyz_contains(ADVICE).await;
    let readiness = readiness.ok();
    assert_eq!(readiness["status"], "degraded");
    assert!(
        readiness.to_string().contains("restart the instance"),
        "{readiness}"
    );
    eventually(async || reports_writable(0).await).await;
    let rejected = lock().await;
    rejected.is_problem(503, "store_read_only");
    rejected.has_detail(ADVICE);
    client.get("/v1/stocks/1/0").await.ok();

    set_modes(0o644);
    client.until_readyz_contains(READY).await;
    assert_eq!(lock().await.ok()["locked_stock"], 1);
    eventually(async || reports_writable(1).await).await;
}

#[tokio::test]
async fn a_command_explains_that_it_must_write_the_folder_of_the_sqlite_file() {
    let (empty, filled) = (Shop::sqlite(), Shop::sqlite());
    filled.apply("sku,qty\nMUG,5\n").await.is_clean();
    for folder in [empty.folder.path(), filled.folder.path()] {
        set_mode(folder, 0o555);
        let mut command = unprivileged_stock();
        let output = command
            .arg("migrate")
            .env_clear()
            .current_dir(folder)
            .output();
        set_mode(folder, 0o755);
        let output = output.unwrap();
        let has_advice = String::from_utf8_lossy(&output.stderr).contains(ADVICE);
        assert!(output.status.code() == Some(1) && has_advice, "{output:?}");
    }
}
