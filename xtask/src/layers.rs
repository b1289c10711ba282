//! Checks the layers: a file imports only from its own layer or lower ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};

/// The layers of a crate from top to bottom, each with its modules.
struct House {
    /// The folder of `lib.rs`, from the root of the workspace.
    source: &'static str,
    layers: &'static [&'static [&'static str]],
}

const HOUSES: [House; 2] = [REDLOCK, STOCK];

const REDLOCK: House = House {
    source: "redlock/src",
    layers: &[
        &["manager"],
        &["lock"],
        &["shared"],
        &["queue"],
        &["lease"],
        &["round"],
        &["node"],
        &["error"],
        &["protocol"],
        &["background", "metrics", "key_cache"],
        &["clock", "rng", "failpoint"],
    ],
};

const STOCK: House = House {
    source: "stock/src",
    layers: &[
        &["cli"],
        &["service"],
        &["files"],
        &["inventory"],
        &["instance"],
        &["expiry", "retention"],
        &["cache"],
        &["repository"],
        &["settings"],
        &["store"],
        &["metrics", "redis_address", "redis"],
        &["domain"],
        &["failpoint"],
    ],
};

/// Checks every crate with layers.
///
/// # Errors
///
/// Lists all files that import from a higher layer, or belong to none.
pub(crate) fn check(root: &Path) -> anyhow::Result<()> {
    let mut wrong = Vec::new();
    for house in HOUSES {
        for (path, module) in house.files(root)? {
            let text =
                std::fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            wrong.extend(
                house
                    .judge(&module, &text)
                    .into_iter()
                    .map(|reason| format!("{}: {reason}", path.display())),
            );
        }
    }
    if !wrong.is_empty() {
        bail!("{}", wrong.join("\n"));
    }
    Ok(())
}

impl House {
    /// Every source file with its module. `lib.rs` and programs are above all layers, and left out.
    fn files(&self, root: &Path) -> anyhow::Result<Vec<(PathBuf, String)>> {
        let source = root.join(self.source);
        let mut files = Vec::new();
        let mut folders = vec![source.clone()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(&folder).with_context(|| folder.display().to_string())? {
                let path = entry?.path();
                let module = path
                    .strip_prefix(&source)?
                    .components()
                    .next()
                    .context("an entry without a name")?;
                let module = module
                    .as_os_str()
                    .to_string_lossy()
                    .trim_end_matches(".rs")
                    .to_owned();
                if path.is_dir() && module != "bin" {
                    folders.push(path);
                } else if path.extension().is_some_and(|extension| extension == "rs")
                    && module != "lib"
                    && module != "main"
                {
                    files.push((path, module));
                }
            }
        }
        ensure!(
            !files.is_empty(),
            "{} has no source files",
            source.display()
        );
        files.sort();
        Ok(files)
    }

    /// The forbidden imports of a file in this module.
    fn judge(&self, module: &str, text: &str) -> Vec<String> {
        let layer_of = |name: &str| self.layers.iter().position(|layer| layer.contains(&name));
        let Some(own) = layer_of(module) else {
            return vec![format!("`{module}` belongs to no layer")];
        };
        let higher = imports(text)
            .into_iter()
            .filter(|name| layer_of(name).is_some_and(|layer| layer < own));
        higher
            .map(|name| format!("`{module}` imports from `{name}`, which is a higher layer"))
            .collect()
    }
}

/// The modules that a file names after `crate::`, without those in comments.
fn imports(text: &str) -> BTreeSet<String> {
    let code: String = text
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default().to_owned() + "\n")
        .collect();
    let mut names = BTreeSet::new();
    for (place, path) in code.match_indices("crate::") {
        let rest = &code[place + path.len()..];
        match rest.strip_prefix('{') {
            None => names.extend(first_name(rest)),
            Some(group) => names.extend(members(group).into_iter().filter_map(first_name)),
        }
    }
    names
}

/// The parts of a group in braces, without those of inner groups.
fn members(group: &str) -> Vec<&str> {
    let (mut depth, mut start, mut members) = (0, 0, Vec::new());
    for (place, character) in group.char_indices() {
        match character {
            '{' => depth += 1,
            '}' if depth == 0 => {
                members.push(&group[start..place]);
                break;
            }
            '}' => depth -= 1,
            ',' if depth == 0 => {
                members.push(&group[start..place]);
                start = place + 1;
            }
            _ => {}
        }
    }
    members
}

fn first_name(path: &str) -> Option<String> {
    let path = path.trim_start();
    let end = path
        .find(|character: char| !character.is_alphanumeric() && character != '_')
        .unwrap_or(path.len());
    (end > 0).then(|| path[..end].to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUSE: House = House {
        source: "",
        layers: &[&["top"], &["middle", "beside"], &["bottom"]],
    };

    #[test]
    fn a_file_imports_from_its_own_layer_and_lower_ones_only() {
        for allowed in [
            "use crate::beside::A;",
            "use crate::{bottom::{top, B}, middle};",
            "// see crate::top::C",
            "",
        ] {
            assert_eq!(
                HOUSE.judge("middle", allowed),
                Vec::<String>::new(),
                "{allowed}"
            );
        }
        for wrong in [
            "use crate::top::C;",
            "let c = crate::top::c();",
            "use crate::{\n    bottom::{A, B},\n    top::C,\n};",
        ] {
            assert_eq!(HOUSE.judge("middle", wrong).len(), 1, "{wrong}");
        }
        assert_eq!(HOUSE.judge("new", ""), ["`new` belongs to no layer"]);
    }
}
