//! Runs the programs of a release, or the present ones, without the user's settings.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::Context;
use testkit::PATIENCE;

/// A program of the release that `cargo xtask beside` has built.
pub fn of_release(name: &str) -> anyhow::Result<PathBuf> {
    let folder = std::env::var_os("RELEASE_PROGRAMS");
    let folder = folder.context("this test needs a release: run `cargo xtask beside`")?;
    Ok(Path::new(&folder).join(name))
}

/// A command that inherits no variable but `PATH`.
#[must_use]
pub fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().stdin(Stdio::null());
    command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command
}

/// Runs a command to its end.
pub async fn output(command: Command) -> anyhow::Result<Output> {
    let name = format!("{:?}", command.get_program());
    let mut command = tokio::process::Command::from(command);
    let output = tokio::time::timeout(PATIENCE, command.kill_on_drop(true).output()).await;
    let output = output.with_context(|| format!("{name} does not end"))?;
    output.with_context(|| format!("cannot start {name}"))
}
