//! This program is the first one of the README, and its dependencies are those of the README.

use std::process::Command;

use testkit::RedisServer;
use testkit::documents::Document;

#[tokio::test]
async fn the_quickstart_example_acquires_a_lock_on_a_freshly_started_redis() {
    let server = RedisServer::start().await.unwrap();
    let mut program = Command::new(env!("CARGO_BIN_EXE_quickstart"));
    let output = program.env("REDLOCK_NODES", server.url()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && said.starts_with("locked, with the fencing token "),
        "{output:?}"
    );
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
