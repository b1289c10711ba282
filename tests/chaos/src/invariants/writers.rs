//! A waiting writer gets the lock after the present readers, before any new ones.

use crate::record::History;

pub(super) fn check(history: &History) -> Vec<String> {
    let served = history
        .locks
        .sections
        .iter()
        .filter(|section| !section.reads)
        .count();
    let mut broken = Vec::new();
    if served == 0 {
        broken.push("no writer got the lock".to_owned());
    }
    broken.extend(
        history
            .locks
            .passed_over
            .iter()
            .map(|name| format!("{name} waited in vain while others had the lock")),
    );
    broken
}
