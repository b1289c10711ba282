//! `cargo xtask prerelease` reports the outcome of each check. Here scripts replace cargo and
//! docker, and no other program can be found.

#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

/// Runs these checks with a cargo that ends with `status`. Returns the success and the summary.
fn prerelease(checks: &[&str], status: u8) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    for (name, status) in [("cargo", status), ("docker", 0)] {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\nexit {status}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
        .arg("prerelease")
        .args(checks)
        .env_clear()
        .env("PATH", folder.path())
        .env("TEST_DATABASE_URL", "mysql://root@localhost/")
        .output()
        .unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    let (_, summary) = said.split_once("] summary\n").unwrap();
    (output.status.success(), summary.to_owned())
}

#[test]
fn prerelease_succeeds_when_its_checks_pass() {
    let (success, summary) = prerelease(&["features", "slow-tests"], 0);
    assert!(success, "{summary}");
    assert_eq!(summary.matches("  passed ").count(), 2, "{summary}");
}

#[test]
fn a_failed_check_fails_prerelease_and_the_next_check_still_runs() {
    let (success, summary) = prerelease(&["features", "slow-tests"], 1);
    assert!(!success, "{summary}");
    assert!(
        summary.contains("FAILED features") && summary.contains("FAILED slow-tests"),
        "{summary}"
    );
}

#[test]
fn a_named_check_that_cannot_run_fails_prerelease() {
    let (success, summary) = prerelease(&["oldest-rust"], 0);
    assert!(!success, "{summary}");
    assert!(
        summary.contains("NOT RUN oldest-rust: it needs `rustup"),
        "{summary}"
    );
}

#[test]
fn the_check_of_the_oldest_mysql_does_not_pass_on_the_server_in_test_database_url() {
    let (_, summary) = prerelease(&["oldest-mysql"], 0);
    assert!(
        summary.contains("NOT RUN oldest-mysql: TEST_DATABASE_URL"),
        "{summary}"
    );
}
