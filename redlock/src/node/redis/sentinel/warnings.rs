//! Warns about each unmet condition for keeping locks exclusive across a failover.

use std::time::Duration;

use super::board::{Report, SentinelBoard};
use super::replicas::MIN_SENTINELS_FOR_REPLICA_CHECK;
use crate::background;
use crate::node::primary::{MIN_SAFE_DOWN_AFTER, cut_off_message};
use crate::node::redis::hosts::Address;
use crate::node::redis::url;
use crate::node::{Warning, WarningKind};

const SENTINEL_MASTER_FORBIDDEN_WARNING: &str = "the Sentinels' user may not run SENTINEL MASTER \
    (+sentinel|master), so a new process cannot detect a recent failover, and a lock can end up \
    with two holders";
const TWO_SENTINELS_WARNING: &str =
    "the URL has two Sentinels, so one failed Sentinel leaves no majority; use three";
const SHORT_RESTART_GUARD_WARNING: &str = "the restart guard is off or shorter than its default, \
    so a failover can give a lock two holders";

/// What, if anything, justifies counting the primary's responses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PrimarySupport {
    /// A majority of the Sentinels confirms the primary, or the client is still waiting for one.
    Majority,
    /// There is no majority, but a replica follows the primary.
    Replica,
    /// There is no majority, but responses count anyway because the client cannot check the
    /// replicas.
    Unchecked,
    /// There is neither a majority nor a replica, so responses do not count.
    CutOff,
}

/// Returns the shortest `down-after-milliseconds` of a Sentinel, if it is too short to keep locks
/// exclusive while a machine is cut off.
pub(super) fn unsafely_short_down_after(reports: &[Report]) -> Option<Duration> {
    let votes = reports.iter().flatten().flatten();
    let shortest = votes.filter_map(|vote| vote.details?.down_after).min()?;
    (shortest < MIN_SAFE_DOWN_AFTER && reports.len() >= MIN_SENTINELS_FOR_REPLICA_CHECK)
        .then_some(shortest)
}

/// Returns how many Sentinels there are according to the `reports`, or 0 if none says.
pub(super) fn known_sentinels(reports: &[Report]) -> usize {
    let votes = reports.iter().flatten().flatten();
    let counts = votes.filter_map(|vote| Some(vote.details?.sentinels));
    counts.max().unwrap_or_default()
}

/// Puts the current warnings on the board, and logs the new ones. `addresses` belong to the server
/// that the client is using.
pub(super) fn publish_and_log(
    board: &SentinelBoard,
    reports: &[Report],
    addresses: &[Address],
    support: PrimarySupport,
) {
    let current = current_warnings(board, reports, addresses, support);
    let mut stored = board.warnings.lock();
    let earlier = stored.as_deref().unwrap_or_default();
    if earlier == current {
        return;
    }
    let new: Vec<_> = current
        .iter()
        .filter(|warning| !earlier.contains(warning))
        .cloned()
        .collect();
    let lacked_majority = earlier
        .iter()
        .any(|warning| matches!(warning.kind, WarningKind::NoMajority | WarningKind::CutOff));
    let has_majority_again = lacked_majority && support == PrimarySupport::Majority;
    *stored = Some(current.into());
    drop(stored);
    let node = board.url.name.shown.clone();
    background::log_without_blocking(move || {
        for warning in new {
            tracing::warn!(%node, "{}", warning.text);
        }
        if has_majority_again {
            tracing::info!(%node, "a majority of the Sentinels names a primary again");
        }
    });
}

fn current_warnings(
    board: &SentinelBoard,
    reports: &[Report],
    addresses: &[Address],
    support: PrimarySupport,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    warnings.extend(
        addresses
            .first()
            .and_then(|address| no_majority_warning(address, support)),
    );
    for (sentinel, report) in board.url.sentinels.iter().zip(reports) {
        let problem = match report {
            Some(Err(error)) => error.detail().to_owned(),
            Some(Ok(vote)) if !addresses.contains(&vote.address) => {
                format!("it names another primary, {}", vote.address)
            }
            _ => continue,
        };
        let text = format!("Sentinel {}: {problem}", url::node_name(sentinel.addr()));
        warnings.push(Warning::new(WarningKind::Advice, text));
    }
    if reports
        .iter()
        .flatten()
        .flatten()
        .any(|vote| vote.details.is_none())
    {
        warnings.push(Warning::new(
            WarningKind::SecondHolder,
            SENTINEL_MASTER_FORBIDDEN_WARNING,
        ));
    }
    let listed = reports.len();
    warnings.extend(unlisted_sentinels_warning(listed, known_sentinels(reports)));
    if listed == 2 {
        warnings.push(Warning::new(WarningKind::Advice, TWO_SENTINELS_WARNING));
    }
    if board.dialer.has_short_restart_guard() {
        warnings.push(Warning::new(
            WarningKind::SecondHolder,
            SHORT_RESTART_GUARD_WARNING,
        ));
    }
    warnings
}

fn no_majority_warning(address: &Address, support: PrimarySupport) -> Option<Warning> {
    let condition = match support {
        PrimarySupport::Majority => return None,
        PrimarySupport::CutOff => {
            return Some(Warning::new(WarningKind::CutOff, cut_off_message(address)));
        }
        PrimarySupport::Replica => " while a replica follows it",
        PrimarySupport::Unchecked => "",
    };
    let text = format!(
        "no majority of the Sentinels confirms the primary {address}; locking continues \
         there{condition}, but a failover can give a lock two holders"
    );
    Some(Warning::new(WarningKind::NoMajority, text))
}

/// Returns a warning if the URL lists fewer Sentinels than they know of.
fn unlisted_sentinels_warning(listed: usize, known: usize) -> Option<Warning> {
    let text = match listed {
        _ if listed >= known => return None,
        1 => format!(
            "the URL has one address for {known} Sentinels, so a failover can give a lock two \
             holders; list each Sentinel by its own name, because an address in front of \
             several, such as a Kubernetes Service, counts as one. If the other Sentinels are \
             permanently gone, run SENTINEL RESET to forget them instead"
        ),
        _ => format!(
            "the URL has only {listed} of the {known} Sentinels, so a failover can give a lock \
             two holders; list all of them, or run SENTINEL RESET to forget those that are gone"
        ),
    };
    Some(Warning::new(WarningKind::SecondHolder, text))
}
