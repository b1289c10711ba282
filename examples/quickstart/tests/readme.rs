//! This program is the first one of the README, and its dependencies are those of the README.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use testkit::RedisServer;
use testkit::documents::Document;

/// Starts the program, and returns it with the lines that it prints.
fn start(url: &str) -> (Child, impl Iterator<Item = String> + use<>) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_quickstart"));
    let program = program.env("REDLOCK_NODES", url).stdout(Stdio::piped());
    let mut child = program.spawn().expect("cargo has built the program");
    let output = BufReader::new(child.stdout.take().expect("the output is piped"));
    (child, output.lines().map_while(Result::ok))
}

#[tokio::test]
async fn the_quickstart_example_says_that_it_waits_for_a_freshly_started_redis_and_then_locks() {
    let server = RedisServer::start().await.unwrap();
    let (mut child, lines) = start(&server.url());
    let lines: Vec<_> = lines.collect();
    assert!(child.wait().unwrap().success(), "{lines:?}");
    let is_warning = |line: &String| line.contains("WARN") && line.contains("are waiting for the");
    let (last, earlier) = lines.split_last().unwrap();
    assert!(earlier.iter().any(is_warning), "{lines:?}");
    assert!(last.starts_with("locked, with the fencing token "));
}

#[tokio::test]
async fn the_quickstart_example_says_that_it_cannot_connect_while_it_still_waits() {
    let server = RedisServer::start().await.unwrap();
    server.kill().await.unwrap();
    let (mut child, mut lines) = start(&server.url());
    let first = lines.next().unwrap_or_default();
    let has_ended = child.try_wait().unwrap().is_some();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(first.contains("WARN") && first.contains("cannot connect"));
    assert!(!has_ended);
}

#[test]
fn the_redlock_readme_shows_the_quickstart_example_and_its_dependencies() {
    let readme = Document::read("redlock/README.md");
    let shown = |language| readme.in_language(language).next().unwrap().text.as_str();
    let program = shown("rust,no_run").replace(r#""redis://localhost""#, "nodes()");
    let source = include_str!("../src/main.rs");
    assert!(source.starts_with(&program), "{source}\nis not\n{program}");
    let manifest =
        include_str!("../Cargo.toml").replace("path = \"../../redlock\"", "git = \"<repository>\"");
    assert!(
        manifest.contains(shown("toml")),
        "{manifest}\nhas other dependencies than\n{}",
        shown("toml")
    );
}

#[test]
fn the_root_readme_shows_code_from_the_quickstart_example() {
    let readme = Document::read("README.md");
    let shown = &readme.in_language("rust").next().unwrap().text;
    let shown = shown.replace(r#""redis://localhost""#, "nodes()");
    let source = include_str!("../src/main.rs").lines().map(str::trim);
    let source: Vec<_> = source.filter(|line| !line.is_empty()).collect();
    assert!(source.join("\n").contains(&shown), "{shown}");
}

#[test]
fn the_root_readme_and_the_redlock_readme_show_the_same_dependencies() {
    let [front, package] = ["README.md", "redlock/README.md"].map(|path| {
        let readme = Document::read(path);
        let block = readme.in_language("toml").next().unwrap();
        block.text.clone()
    });
    assert_eq!(front, package);
}
