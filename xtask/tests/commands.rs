//! Runs those `cargo` commands of the documents that no other check covers. They build both
//! programs several times, so this test runs only before a release.

use std::path::Path;
use std::process::{Command, Output};
use std::time::Instant;

use testkit::UNSET_SETTINGS;
use testkit::documents::{Document, all, root};

/// The beginnings of commands that are not run, each with the reason.
const LEFT_OUT: [(&str, &str); 24] = [
    ("format", CHECKED_BY_LINT),
    ("xtask api", CHECKED_BY_LINT),
    ("xtask lint", "CI runs it"),
    ("xtask test --long", "CI runs it"),
    ("xtask test --quick", IN_THE_SUITES),
    ("xtask chaos --scenario all", IN_THE_SUITES),
    ("nextest run -p simulation --test model", IN_THE_SUITES),
    ("nextest run -p stock", IN_THE_SUITES),
    ("test -p stock", IN_THE_SUITES),
    ("bench", "the slow suite tests the benches"),
    ("xtask bench", "the user names the release"),
    ("xtask beside", "`prerelease` runs it"),
    ("xtask prerelease", "a release has a step of its own for it"),
    ("xtask archive", "the tag's workflow runs it"),
    ("xtask record", "it would add a recording"),
    ("deny check", "`lint` and `prerelease` run its checks"),
    ("test -p xtask -- --ignored", "this test"),
    ("update", "it would change our Cargo.lock"),
    ("run -p quickstart", NEEDS_A_SERVER),
    ("run -p blocking-locks", NEEDS_A_SERVER),
    ("run -p election", NEEDS_A_SERVER),
    (
        "run -p partitions",
        "it waits for input; the suite tests it",
    ),
    ("run -p web", NEEDS_A_SERVER),
    ("run -p checkout", NEEDS_A_SERVER),
];

const CHECKED_BY_LINT: &str = "it changes files, and `lint` checks the result";
const IN_THE_SUITES: &str = "CI or `prerelease` runs these tests";
const NEEDS_A_SERVER: &str = "it would use the user's own server; the suite tests its code";

/// How a chaos round and the simulation report the planted bugs of the documents.
const VIOLATIONS: [&str; 2] = ["BROKEN no two valid guards", "valid at the same time"];

#[test]
#[ignore = "builds both programs several times"]
fn the_cargo_commands_of_all_documents_work() {
    let only = std::env::var("ONLY").unwrap_or_default();
    let commands: Vec<_> = commands()
        .into_iter()
        .filter(|command| command.contains(&only))
        .collect();
    assert!(!commands.is_empty(), "no command contains ONLY={only}");
    let folder = tempfile::tempdir().unwrap();
    let mut failed = Vec::new();
    for command in commands {
        if let Some(reason) = reason_to_leave_out(&command) {
            println!("NOT RUN cargo {command}: {reason}");
            continue;
        }
        println!("$ cargo {command}");
        let started = Instant::now();
        let output = cargo(&arguments(&command), folder.path());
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

fn reason_to_leave_out(command: &str) -> Option<&'static str> {
    // These are matched exactly, because longer commands with the same beginning do run.
    if ["test", "xtask test", "xtask test -- servers::"].contains(&command) {
        return Some(IN_THE_SUITES);
    }
    let entry = LEFT_OUT
        .iter()
        .find(|(start, _)| command.starts_with(start));
    entry.map(|(_, reason)| *reason)
}

/// Returns the arguments to run. Placeholders get values, long runs and builds are shortened, and
/// nothing is published.
fn arguments(command: &str) -> Vec<&str> {
    let previous = [""].into_iter().chain(command.split(' '));
    let words = previous.zip(command.split(' ')).map(|pair| match pair {
        ("--seed", "N") => "1",
        ("--scenario", "NAME") => "lock-hung",
        ("--minutes", _) if !command.contains("--bug") => "0.1",
        (_, word) => word,
    });
    let dry_run = command.starts_with("publish").then_some("--dry-run");
    let unoptimised = command.starts_with("install").then_some("--debug");
    words.chain(dry_run).chain(unoptimised).collect()
}

/// Runs cargo. It installs programs into `folder`, and opens no browser.
fn cargo(arguments: &[&str], folder: &Path) -> Output {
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
