//! Runs the tests of `redlock`, and the shop example of `stock`, with the oldest version of each
//! dependency that these libraries allow.
//!
//! The tests also use crates such as `sqlx` and `rslock`, which ask for newer versions, and cargo
//! picks only one version for all. So a copy of the workspace replaces each dependency with the
//! source of its oldest version, under the version number in Cargo.lock.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use serde_json::Value;

use crate::command::{cargo, output, package, root, run, run_quietly, target};
use crate::{needs, setup, test};

/// The features for programs. The command is installed with its own Cargo.lock.
const FEATURES: &str = "--features=cluster,metrics,sentinel,tls";

/// A direct dependency of the library.
struct Dependency {
    name: String,
    /// The oldest version that its requirement allows.
    oldest: String,
    /// The version in Cargo.lock.
    locked: String,
}

pub(crate) fn check() -> anyhow::Result<()> {
    run_shop()?;
    test_redlock()
}

/// Adds `stock` to a project whose lock file already has the oldest versions, and runs the example
/// there. Cargo must keep all that the project has locked.
fn run_shop() -> anyhow::Result<()> {
    let project = target().join("oldest-dependencies/shop");
    fs::create_dir_all(project.join("src"))?;
    fs::copy(
        root().join("examples/shop/src/main.rs"),
        project.join("src/main.rs"),
    )?;
    let mut manifest =
        "[workspace]\n[package]\nname = 'shop'\nedition = '2024'\n[dependencies]\n".to_owned();
    for Dependency { name, oldest, .. } in dependencies("stock", "--no-default-features")? {
        manifest += &format!("{name} = {{ version = '={oldest}', default-features = false }}\n");
    }
    fs::write(project.join("Cargo.toml"), &manifest)?;
    run_quietly(cargo(&["generate-lockfile"]).current_dir(&project))?;
    let stock = root().join("stock");
    manifest += &format!(
        "stock = {{ path = '{}', default-features = false }}\n",
        stock.display()
    );
    fs::write(project.join("Cargo.toml"), manifest)?;
    let mut shop = cargo(&["run"]);
    run(shop
        .current_dir(&project)
        .env("CARGO_TARGET_DIR", project.join("target")))
}

fn test_redlock() -> anyhow::Result<()> {
    setup::nextest()?;
    setup::install(&setup::packages_to_install(&needs::SHORT)?)?;
    let folder = target().join("oldest-dependencies");
    let workspace = folder.join("workspace");
    copy_workspace(&workspace)?;
    let dependencies = dependencies("redlock", FEATURES)?;
    let sources = download(&dependencies, &folder)?;

    let mut manifest = fs::read_to_string(workspace.join("Cargo.toml"))?;
    manifest += "\n[patch.crates-io]\n";
    for dependency in &dependencies {
        let Dependency { name, oldest, .. } = dependency;
        eprintln!("  {name} {oldest}");
        let source = sources.join(format!("{name}-{oldest}"));
        dependency.relabel(&source)?;
        manifest += &format!("{name}.path = '{}'\n", source.display());
    }
    fs::write(workspace.join("Cargo.toml"), manifest)?;
    run_quietly(cargo(&["fetch"]).current_dir(&workspace))?;
    let lock = fs::read_to_string(workspace.join("Cargo.lock"))?;
    ensure!(
        !lock.contains("[[patch.unused]]"),
        "cargo has not used all of the oldest versions: see the end of Cargo.lock in {}",
        workspace.display()
    );

    // Not `long-tests`: the container engine's client does not compile with old crates.
    let build = ["--package=redlock", "--features=failpoints,server-tests"];
    let mut tests = test::runner("quick", &build);
    tests.args(["--lib", "--bins", "--test=redlock-tests"]);
    tests.current_dir(&workspace);
    tests.env("CARGO_TARGET_DIR", folder.join("build"));
    // Cargo shows the warnings of a patched crate as if it were ours.
    run(tests.env("RUSTFLAGS", "--cap-lints=allow"))
}

/// Returns the crates of others that a library depends on with these features.
fn dependencies(library: &str, features: &str) -> anyhow::Result<Vec<Dependency>> {
    let package = package(library)?;
    let declared = package["dependencies"].as_array().context("dependencies")?;
    let mut tree = cargo(&["tree", "-p", library, features]);
    let tree = output(tree.args(["--edges=normal", "--depth=1", "--prefix=none"]))?;
    let dependency = |line: &str| {
        let (name, locked) = line.split_once(" v")?;
        let is_it = |entry: &&Value| entry["name"] == name && entry["kind"].is_null();
        let requirement = declared.iter().find(is_it)?["req"].as_str()?;
        let oldest = requirement
            .strip_prefix('^')
            .or(requirement.strip_prefix(">="))?;
        let mut numbers: Vec<_> = oldest.split('.').collect();
        numbers.resize(3, "0");
        Some(Dependency {
            name: name.to_owned(),
            oldest: numbers.join("."),
            locked: locked.to_owned(),
        })
    };
    let read = |line| dependency(line).with_context(|| format!("{line} has no plain requirement"));
    let others = tree
        .lines()
        .skip(1)
        .filter(|line| !line.starts_with("redlock "));
    others.map(read).collect()
}

/// Downloads the oldest versions, which also shows that cargo can select them together. Returns the
/// folder with their sources.
fn download(dependencies: &[Dependency], folder: &Path) -> anyhow::Result<PathBuf> {
    let package = folder.join("download");
    if package.exists() {
        fs::remove_dir_all(&package)?;
    }
    fs::create_dir_all(package.join("src"))?;
    fs::write(package.join("src/lib.rs"), "")?;
    let mut manifest =
        "[workspace]\n[package]\nname = 'download'\nedition = '2024'\n[dependencies]\n".to_owned();
    for Dependency { name, oldest, .. } in dependencies {
        manifest += &format!("{name} = {{ version = '={oldest}', default-features = false }}\n");
    }
    fs::write(package.join("Cargo.toml"), manifest)?;
    run_quietly(cargo(&["vendor", "--versioned-dirs"]).current_dir(&package))?;
    Ok(package.join("vendor"))
}

impl Dependency {
    /// Gives the `source` of the oldest version the number of the locked one.
    fn relabel(&self, source: &Path) -> anyhow::Result<()> {
        let file = source.join("Cargo.toml");
        let [oldest, locked] =
            [&self.oldest, &self.locked].map(|it| format!("\nversion = \"{it}\""));
        let manifest = fs::read_to_string(&file).with_context(|| file.display().to_string())?;
        Ok(fs::write(file, manifest.replacen(&oldest, &locked, 1))?)
    }
}

/// Replaces `copy` with the files of the workspace, without the build folder and the history.
fn copy_workspace(copy: &Path) -> anyhow::Result<()> {
    if copy.exists() {
        fs::remove_dir_all(copy)?;
    }
    fs::create_dir_all(copy)?;
    let mut cp = Command::new("cp");
    cp.arg("-Rp");
    for entry in fs::read_dir(root())? {
        let path = entry?.path();
        if !path.ends_with(".git") && !path.ends_with("target") && !copy.starts_with(&path) {
            cp.arg(path);
        }
    }
    run_quietly(cp.arg(copy))
}
