//! Runs `stock` in a folder of the test.

use std::process::Output;

use tempfile::TempDir;
use tokio::process::Command;

use crate::support::program::STOCK;

pub(crate) fn command(folder: &TempDir, args: &[&str]) -> Command {
    let mut command = Command::new(STOCK);
    command
        .args(args)
        .current_dir(folder)
        .env_clear()
        .kill_on_drop(true);
    command
}

pub(crate) async fn run(folder: &TempDir, args: &[&str], variables: &[(&str, &str)]) -> Output {
    command(folder, args)
        .envs(variables.iter().copied())
        .output()
        .await
        .unwrap()
}
