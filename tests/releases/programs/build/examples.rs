//! Declares each example of a release as a module.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use crate::entries;

/// The declarations for the recording in this folder.
pub(crate) fn modules(release: &Path) -> anyhow::Result<String> {
    let folder = release.join("examples");
    let programs = programs(&folder).with_context(|| folder.display().to_string())?;
    ensure!(!programs.is_empty(), "{} has no program", folder.display());
    let mut code = String::new();
    for program in programs {
        let name = program.strip_prefix(release.parent().context("no parent")?)?;
        let name = name.to_string_lossy();
        let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        code += &format!("#[path = {program:?}]\nmod release_{name};\n");
    }
    Ok(code)
}

/// The files with a function `main`, at any depth.
fn programs(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in entries(folder)? {
        if path.is_dir() {
            found.extend(programs(&path)?);
        } else if fs::read_to_string(&path)?.contains("fn main(") {
            found.push(path);
        }
    }
    Ok(found)
}
