//! `cargo xtask beside`, `bench` and `record`: each builds a release from the git history.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, ensure};

use crate::command::{announce, cargo, root, run, target};
use crate::{needs, setup};

/// The file that names the last release.
const NEWEST: &str = "tests/releases/newest.txt";

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub(crate) struct Bench {
    /// A commit or a tag, of version 0.1.3 or later.
    release: String,
    /// Arguments for the bench, such as the names of workloads.
    #[arg(last = true, value_name = "ARGUMENTS")]
    arguments: Vec<String>,
}

/// The options of `cargo xtask record`.
#[derive(Debug, clap::Args)]
pub(crate) struct Record {
    /// A commit or a tag. It becomes the name of the recording.
    release: String,
}

/// Runs the tests in which the programs of the last release work beside the present ones.
pub(crate) fn run_beside() -> anyhow::Result<()> {
    let release = fs::read_to_string(root().join(NEWEST))?;
    let release = release.trim();
    setup::nextest()?;
    setup::install(&setup::packages_to_install(&needs::SHORT)?)?;
    let programs = build(release)?;
    announce(&format!("{release} beside the present version"));
    let mut tests = cargo(&["nextest", "run", "--workspace", "--all-features"]);
    tests.args(["--test", "redlock-tests", "--test", "stock-tests"]);
    tests.args(["--run-ignored", "only", "::compatibility::beside::"]);
    run(tests.env("RELEASE_PROGRAMS", programs))
}

/// Builds the present bench with the `redlock` of a release, and lets that program take part in the
/// bench.
pub(crate) fn bench(Bench { release, arguments }: &Bench) -> anyhow::Result<ExitCode> {
    announce(&format!("build the bench with {release}"));
    let released = build_bench(&check_out(release)?, "released")?;
    // Builds the present version in the same way, so that both programs have the same features and
    // settings.
    announce("build the bench with the present version");
    let mut bench = Command::new(build_bench(&root(), "present")?);
    bench.args(["--bench", "--release"]);
    run(bench.arg(released).args(arguments))?;
    Ok(ExitCode::SUCCESS)
}

/// Builds the present bench and kit with the `redlock` of the workspace at `source`. Returns the
/// program.
fn build_bench(source: &Path, name: &str) -> anyhow::Result<PathBuf> {
    let package = target().join("releases").join(name);
    fs::create_dir_all(&package)?;
    let manifest = include_str!("release/bench.toml")
        .replace("{name}", name)
        .replace("{root}", &root().to_string_lossy())
        .replace("{source}", &source.to_string_lossy());
    fs::write(package.join("Cargo.toml"), manifest)?;
    fs::copy(root().join("Cargo.lock"), package.join("Cargo.lock"))?;
    let mut build = cargo(&["build", "--release", "--manifest-path"]);
    build.arg(package.join("Cargo.toml"));
    run(build.env("CARGO_TARGET_DIR", builds()))?;
    Ok(builds().join("release").join(name))
}

/// Records what a release offers, stores and answers. The folder appears only when it is complete.
pub(crate) fn record(Record { release }: &Record) -> anyhow::Result<ExitCode> {
    let folder = root().join("tests/releases/recorded").join(release);
    ensure!(
        !folder.exists(),
        "{release} is recorded already, and a recording never changes"
    );
    let programs = build(release)?;
    let draft = tempfile::tempdir_in(root().join("tests/releases"))?;
    announce(&format!("the data and answers of {release}"));
    run(cargo(&["build", "--workspace", "--all-features"]).args(["--bin", "record"]))?;
    let mut recorder = Command::new(target().join("debug/record"));
    run(recorder.arg(programs).arg(draft.path()))?;
    fs::rename(draft.keep(), &folder)?;
    fs::write(root().join(NEWEST), format!("{release}\n"))?;
    eprintln!("  recorded in {}", folder.display());
    Ok(ExitCode::SUCCESS)
}

/// The build folder of all releases. They share most dependencies.
fn builds() -> PathBuf {
    target().join("releases/build")
}

/// Returns the folder with the programs of a release, and builds them if it does not exist.
fn build(release: &str) -> anyhow::Result<PathBuf> {
    let folder = target().join("releases").join(commit(release)?);
    if folder.exists() {
        return Ok(folder);
    }
    announce(&format!("build {release}"));
    let source = check_out(release)?;
    let mut build = cargo(&["build", "--locked", "-p", "redlock", "-p", "stock"]);
    build.args(["--features", "redlock/cli", "--bins"]);
    run(build.current_dir(source).env("CARGO_TARGET_DIR", builds()))?;
    let draft = tempfile::tempdir_in(builds())?;
    for program in ["redlock", "stock"] {
        let built = builds().join("debug").join(program);
        fs::copy(built, draft.path().join(program))?;
    }
    fs::rename(draft.keep(), &folder)?;
    Ok(folder)
}

/// Unpacks the source of a release over that of the one before.
fn check_out(release: &str) -> anyhow::Result<PathBuf> {
    let source = target().join("releases/source");
    if source.exists() {
        fs::remove_dir_all(&source)?;
    }
    fs::create_dir_all(&source)?;
    let archive = source.join("release.tar");
    let mut git = Command::new("git");
    git.current_dir(root()).args(["archive", "--output"]);
    run(git.arg(&archive).arg(commit(release)?))?;
    // With `-m` the files are new. Otherwise cargo would keep the build of another release.
    let mut tar = Command::new("tar");
    run(tar.current_dir(&source).arg("-xmf").arg(&archive))?;
    Ok(source)
}

fn commit(release: &str) -> anyhow::Result<String> {
    let mut git = Command::new("git");
    git.args(["rev-parse", "--verify", "--quiet", "--end-of-options"]);
    git.arg(format!("{release}^{{commit}}")).current_dir(root());
    let output = git.output().context("cannot start `git`")?;
    ensure!(
        output.status.success(),
        "`{release}` is no commit or tag of this repository. A shallow clone needs \
         `git fetch --unshallow`"
    );
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}
