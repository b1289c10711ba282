//! The public API of both crates as files: `CRATE/public-api.txt`, and the lines that each release
//! has added.
//!
//! Each line is a fact that a program can rely on. So the API is compatible with a release exactly
//! if it still has each line of that release.

mod listing;
mod manifest;
mod metrics;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, ensure};

use crate::command::{announce, cargo, root, run, target};
use crate::recordings;

const CRATES: [&str; 2] = ["redlock", "stock"];

type Lines = BTreeSet<String>;

/// The API of a crate.
struct Api {
    name: &'static str,
    /// What the documentation shows. A release promises this.
    documented: Lines,
    /// Also the items with `#[doc(hidden)]`. Programs that use them keep compiling.
    all: Lines,
}

/// Fails if an item of a release is gone or has changed, or if a `public-api.txt` is outdated.
pub(crate) fn check() -> anyhow::Result<()> {
    let apis = list()?;
    keeps_releases(&apis)?;
    for api in &apis {
        let file = file_of(api.name);
        ensure!(
            read(&file)? == api.documented,
            "{} is outdated. Run `cargo xtask api`, and review the difference",
            file.display()
        );
    }
    Ok(())
}

/// `cargo xtask api`: writes each `public-api.txt` anew.
pub(crate) fn update() -> anyhow::Result<ExitCode> {
    announce("public API");
    let apis = list()?;
    for api in &apis {
        write(&file_of(api.name), &api.documented)?;
    }
    keeps_releases(&apis).map(|()| ExitCode::SUCCESS)
}

/// Copies the listings of the workspace `source` into the folder of its recording, without the
/// lines that another release already promises. Its own lint has checked the listings.
pub(crate) fn record(source: &Path, folder: &Path) -> anyhow::Result<()> {
    for name in CRATES {
        let file = format!("{name}-api.txt");
        let mut listing = read(&source.join(name).join("public-api.txt"))?;
        for (_, other) in recordings::list()? {
            // A release with waivers does not promise all of its lines.
            if waivers(&other)?.is_empty() {
                listing = &listing - &read(&other.join(&file))?;
            }
        }
        write(&folder.join(file), &listing)?;
    }
    Ok(())
}

fn keeps_releases(apis: &[Api]) -> anyhow::Result<()> {
    let mut breaks = Vec::new();
    for (release, folder) in recordings::list()? {
        let waived = waivers(&folder)?;
        for Api { name, all, .. } in apis {
            let promised = read(&folder.join(format!("{name}-api.txt")))?;
            let gone = promised
                .difference(all)
                .map(|line| format!("API of {name}: {line}"));
            let gone = gone.filter(|line| !waived.iter().any(|waiver| line.contains(waiver)));
            breaks.extend(gone.map(|line| format!("  {release}, {line}")));
        }
    }
    ensure!(
        breaks.is_empty(),
        "programs written against a release would break. This is gone or has changed:\n{}",
        breaks.join("\n")
    );
    Ok(())
}

/// The breaks of a release that have an upgrade step instead, each as a part of its lines.
fn waivers(folder: &Path) -> anyhow::Result<Lines> {
    let file = folder.join("upgrade-steps.txt");
    if !file.exists() {
        return Ok(Lines::new());
    }
    let mut lines = read(&file)?;
    lines.retain(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(lines)
}

fn list() -> anyhow::Result<Vec<Api>> {
    // `stock` enables every feature of `redlock` that has public items.
    let mut doc = cargo(&["doc", "--quiet", "--lib", "--no-deps"]);
    doc.args(CRATES.iter().flat_map(|name| ["-p", name]));
    doc.env("CARGO_TARGET_DIR", target());
    doc.env("RUSTDOC", root().join("xtask/rustdoc-json.sh"));
    run(doc.env("RUSTDOCFLAGS", "--cap-lints allow --document-hidden-items"))?;
    let api = |name| {
        let json = fs::read(target().join(format!("doc/{name}.json")))?;
        let docs = serde_json::from_slice(&json).with_context(|| {
            format!("cannot read {name}.json: `rustdoc-types` must match the version of Rust")
        })?;
        let metrics = metrics::lines(&root().join(name).join("docs"))?;
        let others = &metrics | &manifest::lines(name)?;
        Ok(Api {
            name,
            documented: &listing::documented(&docs)? | &others,
            all: &listing::all(&docs)? | &others,
        })
    };
    CRATES.into_iter().map(api).collect()
}

fn file_of(name: &str) -> PathBuf {
    root().join(name).join("public-api.txt")
}

fn read(file: &Path) -> anyhow::Result<Lines> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    Ok(text.lines().map(str::to_owned).collect())
}

fn write(file: &Path, lines: &Lines) -> anyhow::Result<()> {
    let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    fs::write(file, text).with_context(|| file.display().to_string())
}
