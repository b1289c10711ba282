//! Declares each example of a release as a module.

use std::fs;
use std::path::Path;

use anyhow::{Context, ensure};

/// Copies the examples of the recording in this folder into `out`, and returns their declarations.
pub(crate) fn modules(release: &Path, out: &Path) -> anyhow::Result<String> {
    let name = release.file_name().context("no name")?.to_string_lossy();
    let mut code = String::new();
    // Each line is the path of a file, which may be in the recording of another release.
    for line in fs::read_to_string(release.join("examples.txt"))?.lines() {
        let mut source =
            fs::read_to_string(release.with_file_name(line)).context(line.to_owned())?;
        let (_owner, path) = line.split_once('/').context(line.to_owned())?;
        let path = format!("{name}/{path}");
        if let Some((package, _)) = path.split_once("/src/") {
            // The root of a package becomes a module, so paths from `crate::` must lead there.
            let root = module(&format!("{package}/src/main.rs"));
            source = source.replace("crate::", &format!("crate::examples::{root}::"));
        }
        let copy = out.join(&path);
        if source.contains("fn main(") {
            code += &format!("#[path = {copy:?}]\nmod {};\n", module(&path));
        }
        fs::create_dir_all(copy.parent().context("no parent")?)?;
        fs::write(copy, source)?;
    }
    ensure!(!code.is_empty(), "{name} has no example");
    Ok(code)
}

/// The name of the module for the program at `path`.
fn module(path: &str) -> String {
    let name = path.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    format!("release_{name}")
}
