//! All checks that run no test.

use std::process::Command;

use anyhow::ensure;

use crate::command::{announce, cargo, install_while_building, root, run, run_quietly};
use crate::{api, layers, needs, python, setup};

/// Common feature combinations of `redlock`, in addition to the defaults of each crate.
const COMBINATIONS: [&[&str]; 9] = [
    &["--no-default-features"],
    &["--no-default-features", "--features", "sim"],
    &["--no-default-features", "--features", "metrics"],
    &["--no-default-features", "--features", "tls"],
    &["--no-default-features", "--features", "tls-no-provider"],
    &["--no-default-features", "--features", "cluster"],
    &["--no-default-features", "--features", "sentinel"],
    &["--no-default-features", "--features", "redis,sim"],
    &["--no-default-features", "--features", "cli"],
];

/// Crates that only the feature `service` of `stock` may need.
const ONLY_FOR_THE_SERVICE: [&str; 7] = [
    "axum",
    "csv",
    "h2",
    "hyper",
    "mimalloc",
    "utoipa",
    "utoipa-swagger-ui",
];

/// The scripts, and folders of scripts, that `luacheck` checks, by the rules in `.luacheckrc`.
const LUA: &[&str] = &[
    "redlock/benches/contender/plain.lua",
    "redlock/src/node/redis/lock.lua",
    "stock/src/cache/put.lua",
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
    run(&mut cargo(&["fmt", "--all", "--check"]))?;
    announce("layers and import circles");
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
    run(&mut cargo(&[
        "clippy",
        "--workspace",
        "--all-targets",
        "--all-features",
        "--",
        "-D",
        "warnings",
    ]))?;
    announce("the tests of plain `cargo test`");
    run(&mut cargo(&["clippy", "--tests", "--", "-D", "warnings"]))?;
    announce("documentation");
    // `stock` enables every feature of `redlock` that has public items. The next check reuses this build.
    let mut doc = cargo(&["doc", "-p", "redlock", "-p", "stock", "--no-deps"]);
    run(doc.env("RUSTDOCFLAGS", "-D warnings"))?;
    announce("public API");
    api::check()?;
    for published in ["redlock", "stock"] {
        // A build of the workspace unifies features. This would hide features that a crate forgot to enable.
        announce(&format!("{published} on its own"));
        run(&mut cargo(&[
            "clippy", "-p", published, "--", "-D", "warnings",
        ]))?;
    }
    for combination in COMBINATIONS {
        announce(&format!("redlock with {}", combination.join(" ")));
        run(cargo(&["clippy", "-p", "redlock"])
            .args(combination)
            .args(["--", "-D", "warnings"]))?;
    }
    announce("stock with --no-default-features");
    check_crates_of_the_shop()?;
    run(cargo(&["clippy", "-p", "stock", "--no-default-features"]).args(["--", "-D", "warnings"]))
}

/// Checks that `examples/shop`, which uses `stock` without its default features, builds no crate of the service.
fn check_crates_of_the_shop() -> anyhow::Result<()> {
    let mut tree = cargo(&["tree", "-p", "shop", "--edges=no-dev", "--prefix=none"]);
    let output = tree.output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "`cargo tree` failed: {errors}");
    let tree = String::from_utf8(output.stdout)?;
    let is_built = |name: &&str| {
        tree.lines()
            .any(|line| line.split(' ').next() == Some(name))
    };
    let unwanted: Vec<_> = ONLY_FOR_THE_SERVICE.into_iter().filter(is_built).collect();
    ensure!(
        unwanted.is_empty(),
        "`stock` builds {unwanted:?} without its feature `service`"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_program_without_the_service_builds_none_of_its_crates() {
        super::check_crates_of_the_shop().unwrap();
    }
}
