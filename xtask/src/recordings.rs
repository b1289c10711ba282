//! The folders of the recorded releases.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::command::root;

/// The folder that has a folder for each recorded release.
pub(crate) fn folder() -> PathBuf {
    root().join("tests/releases/recorded")
}

/// The names and folders of the recorded releases.
pub(crate) fn list() -> anyhow::Result<Vec<(String, PathBuf)>> {
    let mut releases = Vec::new();
    for entry in fs::read_dir(folder()).context("cannot list the recorded releases")? {
        let entry = entry?;
        if entry.path().is_dir() {
            let name = entry.file_name().to_string_lossy().into_owned();
            releases.push((name, entry.path()));
        }
    }
    releases.sort();
    Ok(releases)
}

/// Names the release that the short suite replays.
pub(crate) fn set_newest(release: &str) -> anyhow::Result<()> {
    Ok(fs::write(
        folder().with_file_name("newest.txt"),
        format!("{release}\n"),
    )?)
}

/// Records the examples of the workspace `source` in the folder `draft`. Its `examples.txt` names
/// the recorded copy of each file, which belongs to another release if the file is the same there.
pub(crate) fn add_examples(source: &Path, release: &str, draft: &Path) -> anyhow::Result<()> {
    let others = list()?;
    let mut copies = String::new();
    for file in example_files(source, Path::new("examples"))? {
        let text = fs::read(source.join(&file))?;
        let has_it = |other: &Path| fs::read(other.join(&file)).is_ok_and(|it| it == text);
        let owner = match others.iter().find(|(_, other)| has_it(other)) {
            Some((name, _)) => name,
            None => {
                let copy = draft.join(&file);
                fs::create_dir_all(copy.parent().context("no parent")?)?;
                fs::write(copy, text)?;
                release
            }
        };
        copies += &format!("{owner}/{}\n", file.display());
    }
    Ok(fs::write(draft.join("examples.txt"), copies)?)
}

/// The files below `folder` in `source`, sorted, without tests, manifests and pages.
fn example_files(source: &Path, folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(source.join(folder))? {
        let name = entry?.file_name();
        if name == "tests" || name == "Cargo.toml" || name == "README.md" {
            continue;
        }
        let path = folder.join(name);
        if source.join(&path).is_dir() {
            files.extend(example_files(source, &path)?);
        } else {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
