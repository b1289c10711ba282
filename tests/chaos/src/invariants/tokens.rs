//! No token of a key is granted twice. A client that asks after another one got the lock gets a
//! larger token. Only readers of a shared lock may have the same token.

use std::collections::{BTreeMap, BTreeSet};

use crate::record::History;
use crate::record::locks::Section;

pub(super) fn check(history: &History) -> Vec<String> {
    let mut of_key: BTreeMap<&str, Vec<(&Section, u64)>> = BTreeMap::new();
    for section in &history.locks.sections {
        for key in &section.keys {
            of_key
                .entry(key)
                .or_default()
                .extend(section.token.map(|token| (section, token)));
        }
    }
    of_key
        .into_iter()
        .flat_map(|(key, holders)| check_key(key, &holders))
        .collect()
}

/// `holders` are sorted by the start of their leases.
fn check_key(key: &str, holders: &[(&Section, u64)]) -> Vec<String> {
    let mut broken = Vec::new();
    let mut given = BTreeSet::new();
    for (section, token) in holders {
        if !given.insert(token) && !section.reads {
            broken.push(format!(
                "{} got token {token} of {key}, which another client has",
                section.name()
            ));
        }
    }
    let mut asking = holders.to_vec();
    asking.sort_by_key(|(section, _)| section.asked);
    let mut came_in = holders.iter().peekable();
    let (mut largest, mut written): (Option<&(&Section, u64)>, Option<_>) = (None, None);
    for (section, token) in asking {
        while let Some(before) = came_in.next_if(|(before, _)| before.entered < section.asked) {
            let larger = |of: Option<_>| {
                of.filter(|of: &&(&Section, u64)| of.1 > before.1)
                    .or(Some(before))
            };
            largest = larger(largest);
            written = if before.0.reads {
                written
            } else {
                larger(written)
            };
        }
        let before = if section.reads { written } else { largest };
        if let Some((before, larger)) = before.filter(|(_, larger)| *larger >= token) {
            let (late, early) = (section.name(), before.name());
            broken.push(format!(
                "{late} got token {token} of {key} after {early} had come in with {larger}"
            ));
        }
    }
    broken
}
