//! `cargo xtask` fails if a program that it runs has failed. Here a script replaces cargo and
//! docker, and no other program can be found.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};

/// Runs `cargo xtask` with a cargo that always exits with 3.
fn with_failing_cargo(arguments: &[&str]) -> Output {
    let folder = tempfile::tempdir().unwrap();
    for (name, status) in [("cargo", 3), ("docker", 0)] {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\nexit {status}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    Command::new(env!("CARGO_BIN_EXE_xtask"))
        .args(arguments)
        .env_clear()
        .env("PATH", folder.path())
        .output()
        .unwrap()
}

#[test]
fn a_failed_check_fails_prerelease_and_the_next_check_still_runs() {
    let output = with_failing_cargo(&["prerelease", "features", "slow-tests"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success(), "{said}");
    assert!(
        said.contains("FAILED features") && said.contains("FAILED slow-tests"),
        "{said}"
    );
}

#[test]
fn a_named_check_that_cannot_run_fails_prerelease() {
    let output = with_failing_cargo(&["prerelease", "advisories"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success(), "{said}");
    assert!(said.contains("NOT RUN advisories"), "{said}");
}

#[test]
fn xtask_chaos_exits_with_the_status_of_the_chaos_program() {
    let output = with_failing_cargo(&["chaos", "--list"]);
    assert_eq!(output.status.code(), Some(3));
}
