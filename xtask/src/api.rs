//! The public API of both crates as files, `CRATE/public-api.txt`, so that a review sees each
//! change.
//!
//! Each line is a fact that a program can rely on.

mod listing;
mod manifest;
mod metrics;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, ensure};

use crate::command::{announce, cargo, root, run, target};

const CRATES: [&str; 2] = ["redlock", "stock"];

type Lines = BTreeSet<String>;

/// The API of a crate.
struct Api {
    name: &'static str,
    /// What the documentation shows.
    documented: Lines,
}

/// Fails if a `public-api.txt` is outdated.
pub(crate) fn check() -> anyhow::Result<()> {
    for api in list()? {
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
    for api in list()? {
        write(&file_of(api.name), &api.documented)?;
    }
    Ok(ExitCode::SUCCESS)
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
