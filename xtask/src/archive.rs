//! `cargo xtask archive`: the archive of a release, for users without Rust.

use std::env::consts::{ARCH, OS};
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use anyhow::ensure;

use crate::command::{announce, cargo, root, run, target};

/// The version of the workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The manual, and the files that it uses. They keep their paths, for its commands and the links
/// between its pages.
const MANUAL: [&str; 14] = [
    "README.md",
    "CHANGELOG.md",
    "UPGRADING.md",
    "SECURITY.md",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "docs",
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

/// Writes `NAME.tar.gz` and `NAME.tar.gz.sha256`. The archive has one folder, `NAME`, with the
/// programs in `bin`.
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
    copy_manual(&contents)?;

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

/// Copies the manual into the folder `contents`.
fn copy_manual(contents: &Path) -> anyhow::Result<()> {
    let mut copy = Command::new("cp");
    copy.args(["--recursive", "--parents"]).args(MANUAL);
    run(copy.arg(contents).current_dir(root()))?;
    // Unlink the source code and its pages in the README, because the archive leaves them out.
    let readme = contents.join("README.md");
    let is_packed = |file: &str| contents.join(file).exists();
    let text = unlink_missing(&fs::read_to_string(&readme)?, is_packed);
    Ok(fs::write(readme, text)?)
}

/// Replaces each Markdown link to a file that is not packed with words that say where the file is.
fn unlink_missing(page: &str, is_packed: impl Fn(&str) -> bool) -> String {
    let mut text = String::new();
    let mut rest = page;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((before, label)) = before.rsplit_once('[')
        && let Some((target, after)) = after.split_once(')')
    {
        let file = target.split_once('#').map_or(target, |(file, _)| file);
        text += before;
        text += &if file.is_empty() || file.contains("://") || is_packed(file) {
            format!("[{label}]({target})")
        } else if label == file {
            format!("`{file}` in the repository")
        } else {
            format!("{label} (`{file}` in the repository)")
        };
        rest = after;
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use testkit::documents::{Document, files};

    use super::*;

    #[test]
    fn no_page_of_the_release_archive_has_a_dead_link() {
        let contents = tempfile::tempdir().unwrap();
        copy_manual(contents.path()).unwrap();
        let mut pages = files(".md");
        pages.retain(|page| contents.path().join(page).exists());
        assert!(pages.contains(&"README.md".to_owned()), "{pages:?}");
        let mut dead = Vec::new();
        for page in pages {
            let copy = Document::read(contents.path().join(&page).to_str().unwrap());
            let links = copy.broken_links();
            dead.extend(links.iter().map(|link| format!("{page}: {link}")));
        }
        assert!(dead.is_empty(), "{dead:#?}");
    }

    #[test]
    fn only_links_to_files_missing_from_the_archive_become_plain_text() {
        let unlink = |page| unlink_missing(page, |file| file == "packed.md");
        let alive = "[a](packed.md#b), ![c\nd](packed.md), [e](#f), [g](https://example.org) [h]";
        assert_eq!(unlink(alive), alive);
        assert_eq!(
            unlink("[1] See [the tests](tests.md#chaos) and [A.md](A.md)."),
            "[1] See the tests (`tests.md` in the repository) and `A.md` in the repository."
        );
    }
}
