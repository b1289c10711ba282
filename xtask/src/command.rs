//! Runs other programs and prints their commands, so that users can see slow steps and repeat them
//! by hand.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use serde_json::Value;

/// Prints the next step, and the seconds since the start.
pub(crate) fn announce(step: &str) {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    eprintln!("==> [{:4} s] {step}", START.elapsed().as_secs());
}

/// A cargo command, at the root of the workspace.
pub(crate) fn cargo(args: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // `cargo run` sets variables that describe this package. Some build scripts run again when they
    // change, and everything that depends on them is compiled again.
    let describes_package =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in
        std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(describes_package))
    {
        command.env_remove(name);
    }
    command.args(args).current_dir(root());
    command
}

/// A cargo command that fails on any warning, whether from cargo, the compiler, clippy or rustdoc.
pub(crate) fn strict_cargo(args: &[&str]) -> Command {
    let mut command = cargo(args);
    command.env("CARGO_BUILD_WARNINGS", "deny");
    command
}

/// Runs a command, and waits for its end.
///
/// # Errors
///
/// If it cannot be started, or fails.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    let line = line(command);
    eprintln!("  $ {line}");
    let status = command
        .status()
        .with_context(|| format!("cannot start `{line}`"))?;
    if !status.success() {
        bail!("`{line}` failed ({status})");
    }
    Ok(())
}

/// Runs a command, and prints its output only if it fails.
///
/// # Errors
///
/// If it cannot be started, or fails.
pub(crate) fn run_quietly(command: &mut Command) -> anyhow::Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("cannot start `{program}`"))?;
    if !output.status.success() {
        eprint!("{}", String::from_utf8_lossy(&output.stdout));
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        bail!("`{program}` failed ({})", output.status);
    }
    Ok(())
}

/// Runs a command, and returns what it prints.
///
/// # Errors
///
/// If it cannot be started, or fails.
pub(crate) fn output(command: &mut Command) -> anyhow::Result<String> {
    let line = line(command);
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start `{line}`"))?;
    if !output.status.success() {
        bail!("`{line}` failed ({})", output.status);
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns what `cargo metadata` says about the workspace's package `name`.
///
/// # Errors
///
/// If cargo fails, or there is no such package.
pub(crate) fn package(name: &str) -> anyhow::Result<Value> {
    let metadata = output(&mut cargo(&["metadata", "--no-deps", "--format-version=1"]))?;
    let metadata: Value = serde_json::from_str(&metadata)?;
    let mut packages = metadata["packages"].as_array().into_iter().flatten();
    let package = packages.find(|package| package["name"] == name).cloned();
    package.with_context(|| format!("there is no package {name}"))
}

/// Runs an installation and a build at the same time, because installations mostly wait for the
/// network and the disk.
///
/// # Errors
///
/// If one of them fails. The other still runs to its end.
pub(crate) fn install_while_building<T: Send>(
    install: impl FnOnce() -> anyhow::Result<T> + Send,
    build: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<T> {
    std::thread::scope(|scope| {
        let installation = scope.spawn(install);
        build()?;
        installation
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Whether a command can be started and succeeds within the given time. Its output is not shown.
pub(crate) fn succeeds(command: &mut Command, within: Duration) -> bool {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let Ok(mut child) = command.spawn() else {
        return false;
    };
    let deadline = Instant::now() + within;
    while Instant::now() < deadline {
        match child.try_wait() {
            Ok(None) => std::thread::sleep(Duration::from_millis(10)),
            Ok(Some(status)) => return status.success(),
            Err(_) => break,
        }
    }
    let _ = child.kill();
    let _ = child.wait();
    false
}

/// The root of the workspace.
pub(crate) fn root() -> PathBuf {
    let here = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    here.parent().map(PathBuf::from).unwrap_or(here)
}

/// The folder for build results.
pub(crate) fn target() -> PathBuf {
    let chosen =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| "target".into(), PathBuf::from);
    root().join(chosen)
}

fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let words: Vec<_> = words.map(|word| word.to_string_lossy()).collect();
    words.join(" ")
}
