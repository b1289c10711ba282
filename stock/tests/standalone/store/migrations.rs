//! Signals and probes during the migrations of SQLite.

use sqlx::{Connection as _, Executor as _, SqliteConnection};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::checks::migrations::{Empty, Held, cut_off_each};
use crate::support::backends::open;
use crate::support::service::Client;

#[tokio::test]
async fn a_migration_that_is_cut_off_before_its_statement_is_finished_by_the_next_start() {
    cut_off_each("before", async || Empty::sqlite()).await;
}

#[tokio::test]
async fn a_migration_that_is_cut_off_during_its_statement_is_finished_by_the_next_start() {
    cut_off_each("during", async || Empty::sqlite()).await;
}

#[tokio::test]
async fn a_migration_that_is_cut_off_after_its_statement_is_finished_by_the_next_start() {
    cut_off_each("after", async || Empty::sqlite()).await;
}

#[tokio::test]
async fn probes_respond_during_a_migration_and_other_requests_wait_for_its_end() {
    let database = Empty::sqlite();
    open(&database.url()).await.unwrap().close().await;
    let mut writer = SqliteConnection::connect(&database.url()).await.unwrap();
    writer.execute("BEGIN IMMEDIATE").await.unwrap();
    let port = testkit::Port::draw().unwrap();
    let address = port.addr().to_string();
    let starting = Held::start(&database.url(), &address, "never", 0);
    starting.says("waiting to migrate").await;

    let mut early = TcpStream::connect(&address).await.unwrap();
    let request = b"GET /v1/changes HTTP/1.1\r\nHost: localhost\r\n\r\n";
    early.write_all(request).await.unwrap();
    let client = Client::new(&format!("http://{address}"));
    assert_eq!(client.get("/healthz").await.ok()["status"], "ok");
    client.get("/readyz").await.is_problem(503, "not_ready");

    writer.close().await.unwrap();
    let mut answer = String::new();
    early.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}

#[tokio::test]
async fn silent_connections_do_not_keep_probes_waiting_during_a_migration() {
    let database = Empty::sqlite();
    open(&database.url()).await.unwrap().close().await;
    let mut writer = SqliteConnection::connect(&database.url()).await.unwrap();
    writer.execute("BEGIN IMMEDIATE").await.unwrap();
    let port = testkit::Port::draw().unwrap();
    let address = port.addr().to_string();
    let starting = Held::start(&database.url(), &address, "never", 0);
    starting.says("waiting to migrate").await;

    let mut silent = Vec::new();
    for _ in 0..300 {
        silent.push(TcpStream::connect(&address).await.unwrap());
    }
    let client = Client::new(&format!("http://{address}"));
    assert_eq!(client.get("/healthz").await.ok()["status"], "ok");

    // The oldest connection is still open, so the probe has not waited for its timeout.
    let request = b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n";
    silent[0].write_all(request).await.unwrap();
    let mut answer = String::new();
    silent[0].read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 503"), "{answer:?}");
}
