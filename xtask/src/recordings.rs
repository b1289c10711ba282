//! The folders of the recorded releases.

use std::fs;
use std::path::PathBuf;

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
