//! Tests that need a container engine.

mod nothing_left;

use std::process::Command;

/// What `docker ps` says in this format about the containers that match the filter.
fn listed(filter: &str, format: &str) -> String {
    let args = ["ps", "--all", "--filter", filter, "--format", format];
    let output = Command::new("docker").args(args).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}
