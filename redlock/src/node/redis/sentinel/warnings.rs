//! Warns of each condition of the promise across a failover that is not met.

use super::board::{Board, Report};
use crate::background;
use crate::node::primary::NO_MAJORITY;
use crate::node::redis::hosts::Address;
use crate::node::redis::url;

const NO_AGE: &str = "the Sentinels' user may not run SENTINEL MASTER (+sentinel|master), so a new \
    process does not notice a recent failover, which can give two holders";
const TWO: &str = "the URL has two Sentinels, so one failed Sentinel leaves no majority; use three";
const SHORT_GUARD: &str =
    "the restart guard is off or shorter than its default, so a failover can give two holders";

/// Puts the present warnings on the board, and logs the new ones. The client uses the server with
/// these `addresses`.
pub(super) fn update(
    board: &Board,
    reports: &[Report],
    addresses: &[Address],
    goes_on_alone: bool,
) {
    let present = find(board, reports, addresses, goes_on_alone);
    let mut stored = board.warnings.lock();
    let earlier = stored.as_deref().unwrap_or_default();
    if earlier == present {
        return;
    }
    let new: Vec<_> = present
        .iter()
        .filter(|it| !earlier.contains(it))
        .cloned()
        .collect();
    let lacked_majority = earlier.iter().any(|it| it.starts_with(NO_MAJORITY));
    let has_majority_again = lacked_majority && !goes_on_alone;
    *stored = Some(present.into());
    drop(stored);
    let node = board.url.name.clone();
    background::log(move || {
        for warning in new {
            tracing::warn!(%node, "{warning}");
        }
        if has_majority_again {
            tracing::info!(%node, "a majority of the Sentinels names a primary again");
        }
    });
}

fn find(
    board: &Board,
    reports: &[Report],
    addresses: &[Address],
    goes_on_alone: bool,
) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(address) = addresses.first().filter(|_| goes_on_alone) {
        warnings.push(format!(
            "{NO_MAJORITY} {address}; locks go on there, but a failover can give two holders"
        ));
    }
    for (sentinel, report) in board.url.sentinels.iter().zip(reports) {
        let problem = match report {
            Some(Err(error)) => error.detail().to_owned(),
            Some(Ok(vote)) if !addresses.contains(&vote.address) => {
                format!("it names another primary, {}", vote.address)
            }
            _ => continue,
        };
        warnings.push(format!(
            "Sentinel {}: {problem}",
            url::name(sentinel.addr())
        ));
    }
    let details = || reports.iter().flatten().flatten().map(|vote| vote.details);
    if details().any(|details| details.is_none()) {
        warnings.push(NO_AGE.to_owned());
    }
    let listed = reports.len();
    let known = details().flatten().map(|details| details.sentinels).max();
    if let Some(known) = known.filter(|known| *known > listed) {
        warnings.push(format!(
            "the URL has only {listed} of the {known} Sentinels, so a failover can give two \
             holders; list all of them, or let SENTINEL RESET forget those that are gone"
        ));
    }
    if listed == 2 {
        warnings.push(TWO.to_owned());
    }
    if board.dialer.has_short_guard() {
        warnings.push(SHORT_GUARD.to_owned());
    }
    warnings
}
