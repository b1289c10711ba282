//! Tests that run in a second process.

use std::process::Command;

/// A command that starts this program again, and runs only the function `test` of `module`.
/// The caller passes its `module_path!()`.
pub(crate) fn own_process(module: &str, test: &str) -> Command {
    let (_crate, module) = module.split_once("::").unwrap();
    let test = format!("{module}::{test}");
    let command = |option| {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([&test, "--exact", "--include-ignored", option]);
        command
    };
    // With a wrong name the process would run no test, and succeed.
    let listed = command("--list").output().unwrap().stdout;
    assert!(
        listed.starts_with(test.as_bytes()),
        "no test is called {test}"
    );
    command("--nocapture")
}
