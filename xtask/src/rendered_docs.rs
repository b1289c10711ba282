//! Checks the pages that rustdoc has written. Rustdoc itself does not check links to files, and the
//! manual's pages have those, because they are also read as Markdown.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

/// Where a page begins to list the traits of other crates, whose links are not ours to fix.
const FOREIGN_SECTION: &str = r#"<h2 id="synthetic-implementations""#;

/// Fails if a page of `crates` in the folder `doc` has a dead relative link, or shows the
/// definition of a link as text.
pub(crate) fn check(doc: &Path, crates: &[&str]) -> anyhow::Result<()> {
    let mut faults = BTreeSet::new();
    for name in crates {
        for page in pages(&doc.join(name))? {
            let html = fs::read_to_string(&page)?;
            let own = html.split(FOREIGN_SECTION).next().unwrap_or_default();
            let page_name = page.display();
            for link in links(own).filter(|link| is_dead(link, &page)) {
                faults.insert(format!("  {page_name}: the link `{link}` leads nowhere"));
            }
            if own.contains(": crate::") {
                faults.insert(format!(
                    "  {page_name}: a link's definition needs an empty line above it"
                ));
            }
        }
    }
    let faults = Vec::from_iter(faults).join("\n");
    ensure!(
        faults.is_empty(),
        "the rendered documentation has faults. For a link of the manual, define its target in \
         lib.rs:\n{faults}"
    );
    Ok(())
}

/// Fails unless the page of `Redlock` in the folder `doc` begins with the methods that a new user
/// needs.
pub(crate) fn check_method_order(doc: &Path) -> anyhow::Result<()> {
    let html = fs::read_to_string(doc.join("redlock/struct.Redlock.html"))?;
    let methods = html.split(r#"<section id="method."#).skip(1);
    let first: Vec<_> = methods
        .filter_map(|rest| rest.split('"').next())
        .take(2)
        .collect();
    ensure!(
        first == ["builder", "lock"],
        "the page of `Redlock` must begin with `builder` and `lock`, but begins with {first:?}"
    );
    Ok(())
}

fn pages(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(pages(&path)?);
        } else if path.extension().is_some_and(|it| it == "html") {
            found.push(path);
        }
    }
    Ok(found)
}

/// Returns the relative targets of the links and images in `html`. Links with a class are left out,
/// because rustdoc adds those itself.
fn links(html: &str) -> impl Iterator<Item = &str> {
    let starts = [r#"<a href=""#, r#"<img src=""#].into_iter();
    let targets = starts.flat_map(|start| html.split(start).skip(1));
    let targets = targets.filter_map(|rest| rest.split_once('"'));
    let is_written =
        |(target, rest): &(&str, &str)| !target.contains("://") && !rest.starts_with(" class=");
    targets.filter(is_written).map(|(target, _)| target)
}

/// Whether the file of `link` on `page` is missing, or lacks the link's anchor.
fn is_dead(link: &str, page: &Path) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = match file {
        "" => page.to_owned(),
        _ => page.with_file_name(file),
    };
    if anchor.is_empty() {
        return !target.exists();
    }
    !fs::read_to_string(target).is_ok_and(|html| html.contains(&format!(r#" id="{anchor}""#)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_needs_its_file_and_its_anchor_and_no_definition_may_show() {
        let doc = tempfile::tempdir().unwrap();
        fs::create_dir_all(doc.path().join("lock/guide")).unwrap();
        fs::write(doc.path().join("lock/index.html"), r#"<h2 id="terms">"#).unwrap();
        for (html, is_clean) in [
            (r#"<a href="../index.html#terms">"#, true),
            (r##"<h2 id="own"><a href="#own">"##, true),
            (r#"<a href="https://example.com/safety.md">"#, true),
            (r#"<a href="safety.md">"#, false),
            (r#"<a href="../index.html#glossary">"#, false),
            (r##"<a href="#terms">"##, false),
            (r#"<img src="speed.svg">"#, false),
            ("<p>The guide.\ncommand: crate::command</p>", false),
        ] {
            fs::write(doc.path().join("lock/guide/index.html"), html).unwrap();
            assert_eq!(check(doc.path(), &["lock"]).is_ok(), is_clean, "{html}");
        }
    }
}
