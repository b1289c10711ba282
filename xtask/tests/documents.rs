//! Everything that documents tell readers to run exists: commands `cargo xtask …`, tests, scenarios and examples.
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

use std::process::Command;

use testkit::documents::{Document, all, files, root};

/// The commands `cargo …` of all documents, from blocks and sentences, each with its document.
fn commands() -> Vec<(String, Vec<String>)> {
    let mut commands = Vec::new();
    for path in all() {
        commands.extend(
            Document::read(&path)
                .cargo_commands()
                .map(|command| (path.clone(), command)),
        );
    }
    assert!(commands.len() > 20, "{commands:?}");
    commands
}

/// The word after this one.
fn after<'a>(command: &'a [String], option: &str) -> Option<&'a str> {
    let place = command.iter().position(|word| word == option)?;
    command.get(place + 1).map(String::as_str)
}

#[test]
fn options_of_xtask_that_documents_show_exist() {
    for (path, command) in commands()
        .iter()
        .filter(|(_, command)| command[0] == "xtask")
    {
        // Arguments after `--` are for the test runner.
        let args = command[1..].iter().take_while(|word| *word != "--");
        let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .args(args)
            .arg("--help")
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{path}: {command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn tests_scenarios_and_examples_that_documents_name_exist() {
    let read = |file| std::fs::read_to_string(root().join(file)).unwrap();
    let sources: String = files(".rs").into_iter().map(read).collect();
    let is_test_file = |name: &str| {
        files(".rs")
            .iter()
            .any(|file| file.contains("/tests/") && file.ends_with(&format!("/{name}.rs")))
    };
    let selects_tests = |filter: &str| match filter.strip_suffix("::") {
        Some(module) => is_test_file(module),
        None => {
            is_test_file(filter)
                || sources
                    .lines()
                    .any(|line| line.contains("fn ") && line.contains(filter))
        }
    };
    for (path, command) in commands() {
        let exists = match command[0].as_str() {
            "xtask" if after(&command, "xtask") == Some("test") => {
                after(&command, "--").is_none_or(selects_tests)
            }
            "nextest" => after(&command, "--test")
                .or(command.last().map(String::as_str))
                .is_some_and(selects_tests),
            "xtask" => ["--scenario", "--bug"]
                .iter()
                .filter_map(|option| after(&command, option))
                .all(|name| {
                    ["all", "NAME"].contains(&name) || sources.contains(&format!("\"{name}\""))
                }),
            _ => after(&command, "--example").is_none_or(|name| {
                read("examples/Cargo.toml".to_owned()).contains(&format!("\"{name}\""))
            }),
        };
        assert!(exists, "{path}: {command:?}");
    }
    let tests = Document::read("tests/README.md");
    let is_test = |name: &&str| {
        name.len() > 25
            && name
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    };
    for name in tests.text.split('`').skip(1).step_by(2).filter(is_test) {
        assert!(
            sources.contains(&format!("fn {name}(")),
            "there is no test {name}"
        );
    }
}
