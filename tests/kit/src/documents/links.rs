//! The relative links of a document.

use super::{Document, root};

/// Folders that are published alone, so no link may leave them.
const PACKAGES: [&str; 2] = ["redlock", "stock"];

impl Document {
    /// Returns each relative link that leads nowhere or out of its package, with the reason.
    #[must_use]
    pub fn broken_links(&self) -> Vec<String> {
        let relative = self.links().filter(|link| !link.contains("://"));
        relative
            .filter_map(|link| Some(format!("{link}: {}", self.follow(link).err()?)))
            .collect()
    }

    /// The targets of `[text](target)` and of `[name]: target`.
    fn links(&self) -> impl Iterator<Item = &str> {
        let inline = self.text.split("](").skip(1);
        let inline = inline.filter_map(|rest| Some(rest.split_once(')')?.0));
        let named = self.text.lines().filter(|line| line.starts_with('['));
        inline.chain(named.filter_map(|line| Some(line.split_once("]: ")?.1)))
    }

    fn follow(&self, link: &str) -> Result<(), &'static str> {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = if file.is_empty() {
            self.path.clone()
        } else {
            self.path.with_file_name(file)
        };
        let target = target.canonicalize().map_err(|_| "no such file")?;
        for package in PACKAGES.map(|name| root().join(name)) {
            let stays = package
                .canonicalize()
                .is_ok_and(|package| target.starts_with(package));
            if self.path.starts_with(&package) && !stays {
                return Err("leaves the package");
            }
        }
        if anchor.is_empty() || Self::read(&target.to_string_lossy()).has_anchor(anchor) {
            return Ok(());
        }
        Err("no such heading")
    }

    /// Whether a heading has this anchor, as GitHub makes them.
    fn has_anchor(&self, anchor: &str) -> bool {
        let mut headings = self.text.lines().filter(|line| line.starts_with('#'));
        headings.any(|heading| {
            let mut words = heading.trim_start_matches('#').trim().to_lowercase();
            words.retain(|character| character.is_alphanumeric() || " -_".contains(character));
            words.replace(' ', "-") == anchor
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_link_checker_finds_each_kind_of_broken_markdown_link() {
        let document = Document {
            path: root().join("redlock/README.md"),
            text: "[a](Cargo.toml) [b](#redlock) [c](https://example.org/none)\n\
                   [d](none.md) [e](../README.md)\n[f]: README.md#none\n"
                .to_owned(),
            blocks: Vec::new(),
        };
        let expected = [
            "none.md: no such file",
            "../README.md: leaves the package",
            "README.md#none: no such heading",
        ];
        assert_eq!(document.broken_links(), expected);
    }
}
