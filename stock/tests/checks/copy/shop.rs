//! A shop on SQLite, and the commands that move it.

use std::process::Output;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, SqliteConnection};
use tempfile::TempDir;
use testkit::{Child, SqlDatabase};
use tokio::process::Command;

use crate::support::command::command;
use crate::support::program::Service;
use crate::support::service::Client;

/// Some differ only in ways that a server's default collation ignores.
pub(super) const SKUS: [&str; 8] = [
    "TEE-M",
    "tee-m",
    "KÄSE",
    "KASE",
    "ФУТБОЛКА",
    "茶碗-🍵",
    "قميص",
    r#"PIPE 1/2" \ '?"#,
];

/// The time limit for a copy.
pub(super) const LONG: Duration = Duration::from_mins(2);

/// A folder with `stock.db`.
pub(super) struct Shop(pub(super) TempDir);

impl Shop {
    /// Starts an instance on a new file. Each SKU has ten units.
    pub(super) async fn open() -> (Self, Service) {
        let shop = Self(TempDir::new().unwrap());
        let program = Service::start_in(&shop.0, &[]).await;
        let records = SKUS.map(|sku| json!({"sku": sku, "stock": 10}));
        let records = json!({"records": records});
        program.client.post("/v1/stocks", records).await.ok();
        (shop, program)
    }

    /// The same without a running instance.
    pub(super) async fn closed() -> Self {
        let (shop, program) = Self::open().await;
        stop(program).await;
        shop
    }

    pub(super) fn copy_command(&self, target: &SqlDatabase) -> Command {
        let mut command = command(&self.0, &["copy", "--from", "sqlite:stock.db"]);
        command.env("DATABASE_URL", target.url());
        command
    }

    pub(super) async fn try_copy(&self, target: &SqlDatabase) -> Output {
        self.copy_command(target).output().await.unwrap()
    }

    /// Returns what the command has printed.
    pub(super) async fn copy(&self, target: &SqlDatabase) -> String {
        let output = self.try_copy(target).await;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Starts a copy that pauses after the line with these words. It goes on when its output is
    /// awaited.
    pub(super) async fn copy_until(&self, target: &SqlDatabase, words: &str) -> Child {
        let mut command = self.copy_command(target);
        command.env("STOCK_BUGS", "copy-paused");
        let copy = Child::spawn_with_log(command.as_std_mut()).unwrap();
        while !copy.line_after("", LONG).await.unwrap().contains(words) {
            copy.say("").await.unwrap();
        }
        copy
    }

    /// Starts an instance on the copy.
    pub(super) async fn serve(&self, target: &SqlDatabase) -> Service {
        Service::start_in(&self.0, &[("DATABASE_URL", &target.url())]).await
    }

    /// Runs a statement on the file. Returns its first column, which must be a text.
    pub(super) async fn by_hand(&self, sql: &str) -> Vec<String> {
        let url = format!("sqlite:{}", self.0.path().join("stock.db").display());
        let mut connection = SqliteConnection::connect(&url).await.unwrap();
        let found = sqlx::query_scalar(AssertSqlSafe(sql)).fetch_all(&mut connection);
        let found = found.await.unwrap();
        connection.close().await.unwrap();
        found
    }
}

pub(super) async fn stop(program: Service) {
    program.signal(Signal::TERM);
    assert_eq!(program.ended().await, Some(0));
}

/// The first column of a statement on the target.
pub(super) async fn column(target: &SqlDatabase, sql: &str) -> Vec<String> {
    let rows = target.query(sql).await.unwrap();
    rows.iter().map(|row| row[0].clone().unwrap()).collect()
}

/// Locks two units of each SKU for an order.
pub(super) async fn place(client: &Client, order: &str) -> Value {
    let lines = SKUS.map(|sku| json!({"sku": sku, "quantity": 2}));
    let lock = json!({"request_id": format!("{order}-lock"), "expires_in": 3_600, "lines": lines});
    let path = format!("/v1/orders/{order}/lock");
    client.post(&path, lock).await.ok()
}

#[track_caller]
pub(super) fn assert_fails(output: &Output, words: &str) {
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains(words), "{said}");
}
