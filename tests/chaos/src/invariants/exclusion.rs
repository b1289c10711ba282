//! No two guards of one key are valid at the same time, except those of readers. A guard counts as
//! valid until its release, or until the end that its lease last reported, even if its process is
//! paused or dead.

use std::collections::BTreeSet;

use crate::clock::seconds;
use crate::record::History;
use crate::record::locks::Section;

/// Pairs of chosen sections of one key that overlap, the earlier one first.
pub(crate) fn overlaps(
    history: &History,
    chosen: fn(&Section) -> bool,
) -> Vec<(&Section, &Section)> {
    let sections: Vec<_> = history
        .locks
        .sections
        .iter()
        .filter(|section| chosen(section))
        .collect();
    let keys: BTreeSet<_> = sections.iter().flat_map(|section| &section.keys).collect();
    let mut found = Vec::new();
    for key in keys {
        // Sections are sorted by their start. So it is enough to know the writer and the reader
        // with the latest end.
        let mut longest: [Option<&Section>; 2] = [None; 2];
        for &section in sections.iter().filter(|section| section.keys.contains(key)) {
            let others = longest
                .iter()
                .flatten()
                .filter(|earlier| !(earlier.reads && section.reads));
            let stands = |earlier: &&&Section| {
                section.entered < earlier.until && section.entered < section.until
            };
            found.extend(others.filter(stands).map(|earlier| (*earlier, section)));
            let longest = &mut longest[usize::from(section.reads)];
            if longest.is_none_or(|earlier| earlier.until < section.until) {
                *longest = Some(section);
            }
        }
    }
    found
}

pub(super) fn check(history: &History) -> Vec<String> {
    let tell = |(earlier, later): (&Section, &Section)| {
        let (from, to) = (later.entered, earlier.until.min(later.until));
        format!(
            "{} and {} both hold {:?} at {:.3} s, for {:.3} s",
            earlier.name(),
            later.name(),
            later.keys,
            seconds(history.started, from),
            seconds(from, to)
        )
    };
    // Conflicts between clients of other libraries do not count.
    overlaps(history, |section| section.ours)
        .into_iter()
        .map(tell)
        .collect()
}
