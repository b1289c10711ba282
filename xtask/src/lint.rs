//! All checks that run no test.

use std::process::Command;

use crate::command::{announce, cargo, root, run, run_quietly, target};
use crate::{layers, python};

/// Common feature combinations of `redlock`.
const COMBINATIONS: [&str; 7] = ["default", "", "sim", "metrics", "tls", "redis,sim", "cli"];

/// Runs every check. Stops at the first failure.
///
/// # Errors
///
/// If a check fails.
pub(crate) fn check_all() -> anyhow::Result<()> {
    announce("formatting");
    run(&mut cargo(&["fmt", "--all", "--check"]))?;
    announce("layers");
    layers::check(&root())?;
    let python = std::thread::scope(|scope| {
        // pip and the small builds cannot keep two processors busy, so the large builds run meanwhile.
        let python = scope.spawn(|| check_features().and_then(|()| python::environment()));
        check_crates()?;
        python.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    announce("dependencies");
    // Advisories are left out. They need a network, and would fail unrelated changes.
    let deny = python.with_file_name("cargo-deny");
    run(Command::new(deny).args(["check", "licenses", "bans", "sources"]).current_dir(root()))
}

/// Checks packages, clippy and documentation.
fn check_crates() -> anyhow::Result<()> {
    announce("packages");
    // Packages without a build. Warnings about tests that are left out are expected.
    run_quietly(&mut cargo(&["package", "--no-verify", "--allow-dirty", "-p", "redlock", "-p", "stock"]))?;
    announce("clippy");
    run(&mut cargo(&["clippy", "--workspace", "--all-targets", "--all-features", "--", "-D", "warnings"]))?;
    announce("documentation");
    // `stock` enables every feature of `redlock` that has public items. The next check reuses this build.
    let mut doc = cargo(&["doc", "-p", "redlock", "-p", "stock", "--no-deps"]);
    run(doc.env("RUSTDOCFLAGS", "-D warnings"))?;
    // A build of the workspace unifies features. This would hide features that a crate forgot to enable.
    announce("stock on its own");
    run(&mut cargo(&["clippy", "-p", "stock", "--", "-D", "warnings"]))
}

/// Checks `redlock` on its own with each feature combination. Uses a separate target folder, because cargo runs one
/// build at a time in each.
fn check_features() -> anyhow::Result<()> {
    for features in COMBINATIONS {
        announce(&format!("redlock with the features [{features}]"));
        let mut clippy =
            cargo(&["clippy", "--quiet", "-p", "redlock", "--no-default-features", "--features", features]);
        run(clippy.arg("--target-dir").arg(target().join("features")).args(["--", "-D", "warnings"]))?;
    }
    Ok(())
}
