//! Runs the `cargo` commands of all documents. They include the whole test suite, so this test is
//! not a part of it.

use std::path::Path;
use std::process::{Command, Output};
use std::time::Instant;

use testkit::SqlServer;
use testkit::documents::{Document, UNSET_SETTINGS, all, root};

/// Commands that are not run, each with the reason.
const LEFT_OUT: [(&str, &str); 13] = [
    (
        "xtask bench RELEASE -- throughput",
        "the user names the release",
    ),
    ("xtask prerelease slow-tests", "a part of that step"),
    ("xtask prerelease", "a release has a step of its own for it"),
    ("xtask record TAG", "it would add a recording"),
    (
        "deny check",
        "new advisories would fail it; `cargo xtask lint` runs its other checks",
    ),
    ("test -p xtask -- --ignored --nocapture", "this test"),
    ("update -p NAME", CHANGES_THE_LOCK_FILE),
    ("update -p redis", CHANGES_THE_LOCK_FILE),
    ("run -p quickstart", NEEDS_A_SERVER),
    ("run -p blocking-locks", NEEDS_A_SERVER),
    ("run -p election -- NAME", NEEDS_A_SERVER),
    ("run -p web -- 127.0.0.1:8080", NEEDS_A_SERVER),
    ("run -p checkout", NEEDS_A_SERVER),
];

const CHANGES_THE_LOCK_FILE: &str = "it is for the user's project, and would change our Cargo.lock";
const NEEDS_A_SERVER: &str = "it would use the user's own server; the suite tests its code";

/// Arguments that are added to commands with these beginnings, to make them harmless or short.
const ADDED: [(&str, &str); 3] = [
    ("publish", "--dry-run"),
    (
        "bench -p redlock",
        "--rounds=1 --seconds=0.1 --leases=100 --hold=0.5",
    ),
    ("bench -p stock", "--rounds=1 --seconds=1 --rows=1000"),
];

/// How a chaos round and the simulation report the planted bugs of the documents.
const VIOLATIONS: [&str; 2] = ["BROKEN no two valid guards", "valid at the same time"];

#[tokio::test]
#[ignore = "builds and runs everything"]
async fn the_cargo_commands_of_all_documents_work() {
    let only = std::env::var("ONLY").unwrap_or_default();
    let commands: Vec<_> = commands()
        .into_iter()
        .filter(|command| command.contains(&only))
        .collect();
    assert!(!commands.is_empty(), "no command contains ONLY={only}");
    let (database, folder) = (
        SqlServer::start().await.unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let mut failed = Vec::new();
    for command in commands {
        if let Some((_, reason)) = LEFT_OUT.iter().find(|(left_out, _)| *left_out == command) {
            println!("NOT RUN cargo {command}: {reason}");
            continue;
        }
        println!("$ cargo {command}");
        let started = Instant::now();
        let output = cargo(
            &arguments(&command, &database, folder.path()),
            folder.path(),
        );
        let printed =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        let works = if command.contains("--bug") {
            !output.status.success()
                && VIOLATIONS
                    .iter()
                    .any(|violation| printed.contains(violation))
        } else {
            output.status.success()
        };
        println!(
            "  {} after {} s",
            if works { "ok" } else { "FAILED" },
            started.elapsed().as_secs()
        );
        if !works {
            println!("{printed}");
            failed.push(command);
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

/// Returns each command once, without the word `cargo`, in the order of the documents.
fn commands() -> Vec<String> {
    let mut commands = Vec::new();
    for path in all() {
        for command in Document::read(&path)
            .cargo_commands()
            .map(|words| words.join(" "))
        {
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
    }
    commands
}

/// Returns the arguments to run. Placeholders get values, long runs are shortened, and files go to
/// `folder`.
fn arguments(command: &str, database: &SqlServer, folder: &Path) -> Vec<String> {
    let previous = [""].into_iter().chain(command.split(' '));
    let words = previous.zip(command.split(' ')).map(|pair| match pair {
        ("--seed", "N") => "1".to_owned(),
        ("--scenario", "NAME") => "lock-hung".to_owned(),
        ("--minutes", _) if !command.contains("--bug") => "0.1".to_owned(),
        ("--database", _) => database.url("test"),
        ("--json" | "--chart", file) => folder.join(file.replace('/', "-")).display().to_string(),
        (_, word) => word.to_owned(),
    });
    let mut words: Vec<_> = words.collect();
    if command.starts_with("bench") && !command.contains(" -- ") {
        words.push("--".to_owned());
    }
    let added = ADDED.iter().filter(|(start, _)| command.starts_with(start));
    words.extend(
        added
            .flat_map(|(_, added)| added.split(' '))
            .map(str::to_owned),
    );
    words
}

/// Runs cargo. It installs programs into `folder`, and opens no browser.
fn cargo(arguments: &[String], folder: &Path) -> Output {
    let mut shell = Command::new("bash");
    // These variables describe this package. With them, some dependencies would be compiled again.
    let unset = "unset ${!CARGO_PKG_@} ${!CARGO_MANIFEST_@}";
    let script = format!(r#"{UNSET_SETTINGS}; {unset}; exec timeout --foreground 1h cargo "$@""#);
    shell.args(["-c", &script, "bash"]).args(arguments);
    shell
        .env("CARGO_INSTALL_ROOT", folder)
        .env("BROWSER", "true")
        .current_dir(root())
        .output()
        .unwrap()
}
