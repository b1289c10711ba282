//! The checks of each change that run no test.

use std::process::Command;

use crate::command::{
    announce, cargo, install_while_building, root, run, run_quietly, strict_cargo, target,
};
use crate::{api, layers, needs, python, rendered_docs, setup};

/// The scripts, and folders of scripts, that `luacheck` checks, by the rules in `.luacheckrc`.
const LUA: &[&str] = &[
    "redlock/benches/contender/plain.lua",
    "redlock/src/node/redis/lock.lua",
    "redlock/src/node/redis/shard.lua",
    "redlock/src/node/redis/waiters.lua",
    "stock/src/cache/put.lua",
    "stock/src/redis_owner",
    "stock/src/repository/resident",
];

/// The modules of the page. Their folder has the rules of ESLint and TypeScript.
const JAVASCRIPT: &str = "stock/src/service/pages/js";

/// The Python files that `ruff` checks, by the rules in `ruff.toml`.
const PYTHON: [&str; 1] = ["stock/tests/system/python_client.py"];

/// Runs every check. Stops at the first failure.
///
/// # Errors
///
/// If a check fails.
pub(crate) fn check_all() -> anyhow::Result<()> {
    announce("formatting");
    run(&mut cargo(&["format", "--check"]))?;
    announce("layers and import cycles");
    layers::check(&root())?;
    setup::install(&setup::packages_to_install(&needs::LINT)?)?;
    announce("Lua");
    run(Command::new("luacheck").args(LUA).current_dir(root()))?;
    announce("JavaScript");
    // Only Debian's own Node.js finds the modules of Debian's ESLint by itself.
    run(Command::new("eslint")
        .env("NODE_PATH", "/usr/share/nodejs")
        .args(["--format", "unix", JAVASCRIPT])
        .current_dir(root()))?;
    run(Command::new("tsc")
        .args(["--project", JAVASCRIPT])
        .current_dir(root()))?;
    let python = install_while_building(python::environment, check_crates)?;
    announce("Python");
    for check in [&["check"][..], &["format", "--check"]] {
        let mut ruff = Command::new(python.with_file_name("ruff"));
        run(ruff
            .args(check)
            .arg("--no-cache")
            .args(PYTHON)
            .current_dir(root()))?;
    }
    announce("dependencies");
    // Advisories are left out. They need a network, and would fail unrelated changes.
    let deny = python.with_file_name("cargo-deny");
    run(Command::new(deny)
        .args(["check", "licenses", "bans", "sources"])
        .current_dir(root()))
}

/// Checks packages, clippy and documentation.
fn check_crates() -> anyhow::Result<()> {
    announce("packages");
    // Packages without a build. Warnings about tests that are left out are expected.
    run_quietly(&mut cargo(&[
        "package",
        "--no-verify",
        "--allow-dirty",
        "-p",
        "redlock",
        "-p",
        "stock",
    ]))?;
    announce("clippy");
    run(&mut strict_cargo(&[
        "clippy",
        "--workspace",
        "--all-targets",
        "--all-features",
    ]))?;
    // The tests' features make internal items public, which hides dead code.
    announce("dead code");
    run(&mut strict_cargo(&[
        "clippy", "-p", "redlock", "-p", "stock", "--lib",
    ]))?;
    announce("documentation");
    // `stock` enables every feature of `redlock` that has public items. The next check reuses this
    // build.
    run(&mut strict_cargo(&[
        "doc",
        "-p",
        "redlock",
        "-p",
        "stock",
        "--no-deps",
    ]))?;
    rendered_docs::check(&target().join("doc"), &["redlock", "stock"])?;
    rendered_docs::check_method_order(&target().join("doc"))?;
    announce("public API");
    api::check()
}
