//! If an operation was answered before another one was requested, it has the smaller version in
//! every record of both. A read never returns an older version than an earlier answer.

use std::collections::BTreeMap;

use crate::clock::Nanos;
use crate::record::{History, Verdict};
use crate::requests::Key;

/// An operation on one record.
struct Step {
    name: String,
    asked: Nanos,
    /// `None` if no answer arrived, although the log has the operation.
    answered: Option<Nanos>,
    version: u64,
    /// Two reads may return the same version. Two changes may not.
    looks: bool,
}

pub(super) fn check(history: &History) -> Vec<String> {
    steps(history)
        .into_iter()
        .flat_map(|(key, steps)| check_record(key, steps))
        .collect()
}

fn steps(history: &History) -> BTreeMap<Key, Vec<Step>> {
    let mut log: BTreeMap<&str, Vec<(Key, u64)>> = BTreeMap::new();
    for entry in &history.logged {
        log.entry(&entry.request_id)
            .or_default()
            .push((entry.key, entry.version));
    }
    let mut steps: BTreeMap<Key, Vec<Step>> = BTreeMap::new();
    for (number, op) in history.ops.iter().enumerate() {
        let done = op
            .told
            .as_ref()
            .filter(|told| matches!(told.verdict, Verdict::Done { .. }));
        let answered = done.map(|told| told.at);
        let (name, versions, looks) = match op.asked.id() {
            Some(id) => (
                id.to_owned(),
                log.get(id).cloned().unwrap_or_default(),
                false,
            ),
            None => (
                format!("look {number}"),
                seen(done.map(|told| &told.verdict)),
                true,
            ),
        };
        for (key, version) in versions {
            let step = Step {
                name: name.clone(),
                asked: op.at,
                answered,
                version,
                looks,
            };
            steps.entry(key).or_default().push(step);
        }
    }
    steps
}

fn seen(verdict: Option<&Verdict>) -> Vec<(Key, u64)> {
    match verdict {
        Some(Verdict::Done { records }) => records
            .iter()
            .map(|levels| (levels.key, levels.version))
            .collect(),
        _ => Vec::new(),
    }
}

fn check_record(key: Key, mut steps: Vec<Step>) -> Option<String> {
    let mut answers: Vec<_> = steps
        .iter()
        .filter_map(|step| Some((step.answered?, step.version, step.name.clone())))
        .collect();
    answers.sort();
    steps.sort_by_key(|step| step.asked);
    let mut answers = answers.into_iter().peekable();
    let mut newest: Option<(u64, String)> = None;
    for step in steps {
        while let Some((_, version, name)) = answers.next_if(|(at, ..)| *at < step.asked) {
            if newest.as_ref().is_none_or(|(newest, _)| *newest < version) {
                newest = Some((version, name));
            }
        }
        let late = |newest: u64| {
            if step.looks {
                step.version < newest
            } else {
                step.version <= newest
            }
        };
        if let Some((version, name)) = newest.as_ref().filter(|(newest, _)| late(*newest)) {
            let Step {
                name: other,
                version: older,
                ..
            } = step;
            return Some(format!(
                "{other} was asked for after {name} had been answered with version {version} of {key}, and has {older}"
            ));
        }
    }
    None
}
