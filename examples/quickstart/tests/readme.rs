//! This program is the first one of the README, and its dependencies are those of the README.

use std::process::Command;

use testkit::RedisServer;
use testkit::documents::Document;

/// Runs the program, which must print a token.
fn run(nodes: Option<String>) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_quickstart"));
    program
        .env_remove("REDLOCK_NODES")
        .envs(nodes.map(|nodes| ("REDLOCK_NODES", nodes)));
    let output = program.output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && said.starts_with("locked, with the fencing token "),
        "{output:?}"
    );
}

#[test]
fn it_runs_with_nodes_of_its_own() {
    run(None);
}

#[tokio::test]
async fn it_runs_with_one_server() {
    let server = RedisServer::start().await.unwrap();
    run(Some(server.url()));
}

#[test]
fn the_readme_shows_this_program_and_its_dependencies() {
    let readme = Document::read("redlock/README.md");
    let shown = |language| readme.in_language(language).next().unwrap().text.as_str();
    assert_eq!(shown("rust"), include_str!("../src/main.rs"));
    let manifest =
        include_str!("../Cargo.toml").replace("path = \"../../redlock\"", "git = \"<repository>\"");
    assert!(
        manifest.contains(shown("toml")),
        "{manifest}\nhas other dependencies than\n{}",
        shown("toml")
    );
}
