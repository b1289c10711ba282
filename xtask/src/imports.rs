//! Reads which modules of a crate import from which.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The path of a module or an item, from the root of its crate.
pub(crate) type Names = Vec<String>;

/// The modules of a crate that have files, each with the paths into the crate that it names.
#[derive(Debug, Default)]
pub(crate) struct Imports(BTreeMap<Names, BTreeSet<Names>>);

impl Imports {
    /// Reads the crate whose root file is in this folder. The folder `bin` has other crates.
    pub(crate) fn read(source: &Path) -> anyhow::Result<Self> {
        let mut imports = Self::default();
        imports.add_folder(source, &[])?;
        ensure!(
            !imports.0.is_empty(),
            "{} has no source files",
            source.display()
        );
        Ok(imports)
    }

    fn add_folder(&mut self, folder: &Path, parent: &[String]) -> anyhow::Result<()> {
        for entry in std::fs::read_dir(folder).with_context(|| folder.display().to_string())? {
            let path = entry?.path();
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            let module = match (parent, &*name) {
                ([], "bin") => continue,
                ([], "lib" | "main") => Vec::new(),
                _ => [parent, &[name.into_owned()]].concat(),
            };
            if path.is_dir() {
                self.add_folder(&path, &module)?;
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let added = self.add(module, &std::fs::read_to_string(&path)?);
                added.with_context(|| path.display().to_string())?;
            }
        }
        Ok(())
    }

    /// Adds the code of a module.
    pub(crate) fn add(&mut self, module: Names, code: &str) -> anyhow::Result<()> {
        let tokens = code.parse().map_err(|error| anyhow!("{error}"))?;
        let paths = paths_in(tokens, &module);
        self.0.entry(module).or_default().extend(paths);
        Ok(())
    }

    /// All modules.
    pub(crate) fn modules(&self) -> impl Iterator<Item = &Names> {
        self.0.keys()
    }

    /// Each module with each module that it imports from.
    pub(crate) fn pairs(&self) -> BTreeSet<(&Names, &Names)> {
        let mut pairs = BTreeSet::new();
        for (module, paths) in &self.0 {
            pairs.extend(
                paths
                    .iter()
                    .filter_map(|path| Some((module, self.home(path)?))),
            );
        }
        pairs
    }

    /// The module that defines an item. Follows a module that only imports it from one of its
    /// children.
    fn home(&self, path: &[String]) -> Option<&Names> {
        let mut beginnings = (0..=path.len()).rev().map(|length| &path[..length]);
        let (module, paths) = beginnings.find_map(|it| self.0.get_key_value(it))?;
        let passes_on = |other: &&Names| {
            let is_in_child = other.starts_with(module) && other.len() > module.len() + 1;
            is_in_child
                && self.0.contains_key(&other[..=module.len()])
                && other.last() == path.get(module.len())
        };
        match paths.iter().find(passes_on) {
            Some(original) => self.home(original),
            None => Some(module),
        }
    }
}

/// The paths that begin with `crate`, `super` or `self`, also inside of macros.
fn paths_in(tokens: TokenStream, module: &[String]) -> Vec<Names> {
    let tokens: Vec<_> = tokens.into_iter().collect();
    let (mut paths, mut rest) = (Vec::new(), &tokens[..]);
    while let [first, others @ ..] = rest {
        rest = others;
        match (first, others) {
            (
                TokenTree::Ident(word),
                [TokenTree::Ident(name), TokenTree::Group(code), others @ ..],
            ) if word == "mod" => {
                let inner = [module, &[name.to_string()]].concat();
                paths.extend(paths_in(code.stream(), &inner));
                rest = others;
            }
            (TokenTree::Ident(word), _)
                if ["crate", "super", "self"].iter().any(|it| word == it)
                    && is_separator(others) =>
            {
                let from = tokens.len() - others.len() - 1;
                rest = follow(module.to_vec(), &tokens[from..], &mut paths);
            }
            (TokenTree::Group(group), _) => paths.extend(paths_in(group.stream(), module)),
            _ => {}
        }
    }
    paths
}

/// Continues `path` with the beginning of `tokens`, and adds each of its ends. Returns the tokens
/// behind it.
fn follow<'a>(mut path: Names, tokens: &'a [TokenTree], ends: &mut Vec<Names>) -> &'a [TokenTree] {
    match tokens {
        [TokenTree::Group(group), rest @ ..] if group.delimiter() == Delimiter::Brace => {
            let members: Vec<_> = group.stream().into_iter().collect();
            let members = members.split(|token| token.to_string() == ",");
            for member in members.filter(|member| !member.is_empty()) {
                follow(path.clone(), member, ends);
            }
            rest
        }
        [TokenTree::Ident(name), rest @ ..] => {
            match name.to_string().as_str() {
                "crate" => path.clear(),
                "super" => drop(path.pop()),
                "self" => {}
                name => path.push(name.to_owned()),
            }
            if is_separator(rest) {
                return follow(path, &rest[2..], ends);
            }
            ends.push(path);
            rest
        }
        rest => {
            ends.push(path);
            rest
        }
    }
}

fn is_separator(tokens: &[TokenTree]) -> bool {
    matches!(tokens, [TokenTree::Punct(first), TokenTree::Punct(second), ..]
        if first.as_char() == ':' && second.as_char() == ':')
}

#[cfg(test)]
impl Imports {
    /// A crate of these modules, each with its code.
    pub(crate) fn of(modules: &[(&str, &str)]) -> Self {
        let mut imports = Self::default();
        for (module, code) in modules {
            let names = module.split("::").map(str::to_owned).collect();
            imports.add(names, code).unwrap();
        }
        imports
    }
}
