//! Finds import cycles: modules beside each other that need each other, directly or through
//! others.
//!
//! A module counts together with its children, so it may share types with them.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{Imports, Names};

/// Describes each import that is a part of a cycle.
pub(crate) fn find(imports: &Imports) -> Vec<String> {
    let mut needs: BTreeMap<&[String], BTreeSet<&[String]>> = BTreeMap::new();
    let pairs = imports.pairs();
    for (from, to) in pairs.iter().filter_map(|(from, to)| neighbours(from, to)) {
        needs.entry(from).or_default().insert(to);
    }
    let leads_back = |(from, to): (&[String], &[String])| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![to]);
        while let Some(module) = next.pop() {
            if seen.insert(module) {
                next.extend(needs.get(module).into_iter().flatten());
            }
        }
        seen.contains(from)
    };
    pairs
        .iter()
        .filter(|(from, to)| neighbours(from, to).is_some_and(leads_back))
        .map(|(from, to)| (from.join("::"), to.join("::")))
        .map(|(from, to)| format!("`{from}` imports from `{to}`, in a cycle"))
        .collect()
}

/// The two modules with a common parent that contain these. `None` if one contains the other.
fn neighbours<'a>(from: &'a Names, to: &'a Names) -> Option<(&'a [String], &'a [String])> {
    let fork = from.iter().zip(to).position(|(from, to)| from != to)?;
    Some((&from[..=fork], &to[..=fork]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_cycle_is_found_through_submodules_macros_and_parent_imports() {
        let mut modules = [
            ("top", "use self::a::A; pub struct Shared;"),
            ("top::a", "use super::{Shared, b::{self, B}};"),
            ("top::b", "mod inner { use super::*; }"),
            ("top::b::child", "fn f() { call!(crate::top::c::g()); }"),
            ("top::c", "use super::Shared; // super::A"),
        ];
        assert_eq!(find(&Imports::of(&modules)), Vec::<String>::new());
        modules[4].1 = "use super::A;";
        assert_eq!(
            find(&Imports::of(&modules)),
            [
                "`top::a` imports from `top::b`, in a cycle",
                "`top::b::child` imports from `top::c`, in a cycle",
                "`top::c` imports from `top::a`, in a cycle",
            ]
        );
    }
}
