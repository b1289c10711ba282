//! The manual's recipe by which a newer job stops an older one.

use std::process::Stdio;

use testkit::RedisServer;
use testkit::documents::Document;
use tokio::process::{Child, Command};

use crate::support::cli::{Notes, assert_status, ended};

/// Runs the recipe with this `job`, a shell script.
fn deploy(server: &RedisServer, job: &str) -> Child {
    let page = Document::read("redlock/docs/command.md");
    let mut scripts = page.in_language("sh").map(|block| &block.text);
    let recipe = scripts.find(|text| text.contains("deploy.sh")).unwrap();
    let recipe = recipe
        .replace(" run ", " run --node-timeout 5s ")
        .replace(" release ", " release --node-timeout 5s ")
        .replace(
            "redlock ",
            concat!("'", env!("CARGO_BIN_EXE_redlock"), "' "),
        )
        .replace("./deploy.sh", "/bin/sh -c \"$0\"");
    Command::new("/bin/sh")
        .args(["-ec", &recipe, job])
        .env("REDLOCK_NODES", server.url())
        .env("REDLOCK_RESTART_GUARD", "off")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

#[tokio::test]
async fn a_newer_job_stops_an_older_one_and_starts_only_when_that_is_gone() {
    let server = RedisServer::start().await.unwrap();
    let notes = Notes::new();
    let log = notes.quoted("log");
    let older = format!(
        "exec >> {log}
         trap 'echo older stops; sleep 0.5; echo older ends; exit' TERM
         echo older starts; {}",
        notes.until_end()
    );
    let older = deploy(&server, &older);
    notes.lines("log", 1).await;

    let newer = deploy(&server, &format!("echo newer starts >> {log}"));
    assert_status(&ended(newer).await, 0);
    assert_status(&ended(older).await, 76);
    assert_eq!(
        notes.read("log"),
        "older starts\nolder stops\nolder ends\nnewer starts\n"
    );
}
