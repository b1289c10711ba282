//! `cargo xtask archive`: the archive of a release, for users without Rust.

use std::env::consts::{ARCH, OS};
use std::fs::{self, File};
use std::process::Command;

use anyhow::ensure;

use crate::command::{announce, cargo, root, run, target};

/// The version of the workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The manual, and the files that it uses. They keep their paths, for its commands and the links between its pages.
const MANUAL: [&str; 13] = [
    "README.md",
    "CHANGELOG.md",
    "UPGRADING.md",
    "SECURITY.md",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "redlock/README.md",
    "redlock/docs",
    "stock/README.md",
    "stock/control-room.png",
    "stock/deploy",
    "stock/docs",
    "stock/sample.csv",
];

/// The options of `cargo xtask archive`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Fail unless this tag is `v` and the version in Cargo.toml.
    #[arg(long)]
    tag: Option<String>,
}

/// Writes `NAME.tar.gz` and `NAME.tar.gz.sha256`. The archive has one folder, `NAME`, with the programs in `bin`.
pub(crate) fn build(options: &Options) -> anyhow::Result<()> {
    if let Some(tag) = &options.tag {
        ensure!(
            tag.strip_prefix('v') == Some(VERSION),
            "the tag is `{tag}`, but the version in Cargo.toml needs `v{VERSION}`"
        );
    }
    announce("build");
    let mut build = cargo(&["build", "--release", "--locked", "--bins"]);
    run(build.args(["-p", "redlock", "-p", "stock", "--features", "redlock/cli"]))?;

    announce("archive");
    let name = format!("redlock-stock-{VERSION}-{ARCH}-{OS}");
    let draft = tempfile::tempdir()?;
    let contents = draft.path().join(&name);
    let bin = contents.join("bin");
    fs::create_dir_all(&bin)?;
    let programs = ["redlock", "stock"].map(|program| target().join("release").join(program));
    run(Command::new("cp").args(programs).arg(bin))?;
    let mut copy = Command::new("cp");
    copy.args(["--recursive", "--parents"]).args(MANUAL);
    run(copy.arg(&contents).current_dir(root()))?;

    let folder = target().join("archive");
    fs::create_dir_all(&folder)?;
    let archive = format!("{name}.tar.gz");
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "-czf", &archive, "-C"]);
    run(tar.arg(draft.path()).arg(&name).current_dir(&folder))?;
    let checksum = File::create(folder.join(format!("{archive}.sha256")))?;
    let mut sha256sum = Command::new("sha256sum");
    run(sha256sum
        .arg(&archive)
        .current_dir(&folder)
        .stdout(checksum))?;
    eprintln!("  {}", folder.join(archive).display());
    Ok(())
}
