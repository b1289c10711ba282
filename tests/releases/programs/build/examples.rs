//! Declares each example of a release as a module.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use crate::entries;

/// The declarations for the recording in this folder. Copies of sources go into `out`.
pub(crate) fn modules(release: &Path, out: &Path) -> anyhow::Result<String> {
    let folder = release.join("examples");
    let programs = programs(&folder).with_context(|| folder.display().to_string())?;
    ensure!(!programs.is_empty(), "{} has no program", folder.display());
    let mut code = String::new();
    for program in programs {
        let name = program.strip_prefix(release.parent().context("no parent")?)?;
        let name = name.to_string_lossy();
        let name = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
        let module = format!("release_{name}");
        let program = if program.ends_with("src/main.rs") {
            copy_package(&program, &module, out)?
        } else {
            program
        };
        code += &format!("#[path = {program:?}]\nmod {module};\n");
    }
    Ok(code)
}

/// Copies the files beside `main`, so that their paths from `crate::` lead into `module`. Returns
/// the copy of `main`.
fn copy_package(main: &Path, module: &str, out: &Path) -> anyhow::Result<PathBuf> {
    let copy = out.join(module);
    fs::create_dir_all(&copy)?;
    for file in entries(main.parent().context("no parent")?)? {
        let source = fs::read_to_string(&file).with_context(|| file.display().to_string())?;
        let source = source.replace("crate::", &format!("crate::examples::{module}::"));
        fs::write(copy.join(file.file_name().context("no name")?), source)?;
    }
    Ok(copy.join("main.rs"))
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
