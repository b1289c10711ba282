//! The commands of the documents work, and so do the settings in operating.md.

use std::fs;
use std::path::Path;

use testkit::documents::{Document, all};
use testkit::{RedisServer, Reply};

use crate::support::cli::{Notes, assert_status, output, unconfigured_command};

/// Starts three nodes. Returns them, and their URLs as `REDLOCK_NODES` takes them.
async fn nodes() -> (Vec<RedisServer>, String) {
    let servers = RedisServer::fleet(3).await.unwrap();
    let urls = servers
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",");
    (servers, urls)
}

/// Each page gets new servers, and no setting that it does not show.
#[tokio::test]
async fn the_documented_shell_examples_work_on_freshly_started_servers() {
    let programs = Path::new(env!("CARGO_BIN_EXE_redlock"))
        .parent()
        .unwrap()
        .display();
    let before = format!("PATH='{programs}':$PATH");
    for path in all().iter().filter(|path| path.starts_with("redlock/")) {
        let (_servers, urls) = nodes().await;
        let here = [("redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3", &*urls)];
        Document::read(path).run(&before, &here);
    }
}

#[tokio::test]
async fn run_works_with_the_documented_redis_config_and_acl_user() {
    let page = Document::read("redlock/docs/operating.md");
    let blocks: Vec<_> = page.in_language("text").map(|block| &block.text).collect();
    let [settings, user] = blocks[..] else {
        panic!("{blocks:?}")
    };
    let notes = Notes::new();
    fs::write(notes.path("redis.conf"), settings).unwrap();
    let server = RedisServer::builder()
        .arg("--include")
        .arg(notes.path("redis.conf").to_str().unwrap());
    let server = server.start().await.unwrap();
    let words: Vec<_> = user.split_whitespace().collect();
    assert_eq!(server.command(&words).await.unwrap(), Reply::from("OK"));
    let mut command = unconfigured_command(&[
        "run",
        "job",
        "--restart-guard",
        "off",
        "--node-timeout",
        "5s",
        "--",
        "true",
    ]);
    command.env(
        "REDLOCK_NODES",
        format!("redis://locks:secret@{}", server.addr()),
    );
    assert_status(&output(command).await, 0);
}

#[tokio::test]
async fn commands_that_documents_name_exist() {
    for path in all() {
        for command in Document::read(&path).commands_of("redlock") {
            let mut args: Vec<_> = command
                .split_whitespace()
                .skip(1)
                .take_while(|word| *word != "--")
                .filter(|word| *word != "…")
                .collect();
            args.push("--help");
            println!("{path}: {command}");
            assert_status(&output(unconfigured_command(&args)).await, 0);
        }
    }
}
