//! The folders of the recorded releases.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use proc_macro2::{TokenStream, TokenTree};

use crate::command::root;

/// The files and folders of the examples that are not recorded. `checkout` uses neither crate, so
/// no change can keep it from compiling.
const NOT_RECORDED: [&str; 4] = ["tests", "Cargo.toml", "README.md", "checkout"];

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
/// the recorded copy of each file, which belongs to another release if that has the same code.
pub(crate) fn add_examples(source: &Path, release: &str, draft: &Path) -> anyhow::Result<()> {
    let others = list()?;
    let mut copies = String::new();
    for file in example_files(source, Path::new("examples"))? {
        let text = fs::read_to_string(source.join(&file))?;
        let has_it = |other: &Path| {
            fs::read_to_string(other.join(&file))
                .is_ok_and(|copy| is_same_code(&file, &copy, &text))
        };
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

/// Whether two versions of `file` are the same, apart from the comments and layout of Rust code.
fn is_same_code(file: &Path, one: &str, other: &str) -> bool {
    let tokens = |code: &str| {
        // The parser drops ordinary comments, but would turn doc comments into attributes.
        let lines = code
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        lines
            .collect::<Vec<_>>()
            .join("\n")
            .parse()
            .ok()
            .map(without_layout)
    };
    let is_rust = file.extension().is_some_and(|extension| extension == "rs");
    match (tokens(one), tokens(other)) {
        (Some(one), Some(other)) if is_rust => one == other,
        _ => one == other,
    }
}

/// Writes the tokens on one line, without the trailing commas that rustfmt adds to a wrapped list.
fn without_layout(tokens: TokenStream) -> String {
    let write = |token| match token {
        TokenTree::Group(group) => format!(
            "{:?}({})",
            group.delimiter(),
            without_layout(group.stream())
        ),
        token => token.to_string(),
    };
    let mut words: Vec<_> = tokens.into_iter().map(write).collect();
    words.pop_if(|last| last == ",");
    words.join(" ")
}

/// The files to record below `folder` in `source`, sorted.
fn example_files(source: &Path, folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(source.join(folder))? {
        let name = entry?.file_name();
        if NOT_RECORDED.iter().any(|left_out| name == *left_out) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_example_is_recorded_again_only_if_its_code_has_changed() {
        let recorded = "fn main() { lock(a, b); }";
        for (file, code, is_same) in [
            (
                "a.rs",
                "//! Locks.\nfn main() { lock(a, b); } // done",
                true,
            ),
            ("a.rs", "fn main() {\n lock(\n a,\n b,\n );\n}", true),
            ("a.rs", "fn main() { lock(b, a); }", false),
            ("a.rs", "fn main() { lock[a, b]; }", false),
            ("a.lua", "fn main() { lock(a, b); } // 2", false),
            ("a.lua", recorded, true),
        ] {
            assert_eq!(
                is_same_code(Path::new(file), recorded, code),
                is_same,
                "{code}"
            );
        }
    }
}
