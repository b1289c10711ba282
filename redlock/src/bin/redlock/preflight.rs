//! `redlock preflight`: shows the state of every node, and whether it votes.

use redlock::{Cause, NodePreflight, Preflight};
use redlock::{NodeInfo, Role};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, FatalError, Output};
use crate::settings::NodeUrls;
use crate::status::OK;

const RESTRICTED_NAMES_MESSAGE: &str = "names outside the Redis user's key patterns cannot \
    be locked; choose a --key-prefix that the user may access";
const SHARDING_PROXY_MESSAGE: &str =
    "locks are not safe, because a node seems to be a proxy that shards keys";

pub(crate) async fn preflight(
    options: &options::Preflight,
    output: Output,
) -> Result<u8, FatalError> {
    let redlock = NodeUrls::read(&options.nodes)?.build_read_only_manager(&options.nodes)?;
    let mut preflight = redlock.preflight().await;
    let locks_some_names = preflight.has_quorum();
    // With a key prefix, count a node as not voting if the Redis user may lock only some names with
    // that prefix. Without a prefix we cannot tell which names will be locked, and they may all be
    // allowed.
    if !options.nodes.key_prefix.is_empty() {
        for node in preflight
            .nodes
            .iter_mut()
            .filter(|node| node.restricts_names)
        {
            node.ineligible = Some(Cause::Auth);
        }
    }
    let quorum = preflight.has_quorum();
    let votes = if preflight.has_sharding_proxy() {
        SHARDING_PROXY_MESSAGE.to_owned()
    } else if locks_some_names && !quorum {
        RESTRICTED_NAMES_MESSAGE.to_owned()
    } else {
        describe_votes(&preflight)
    };
    output.print_result(
        || {
            if options.verbose {
                format!("{votes}\n{preflight}")
                    .lines()
                    .map(str::to_owned)
                    .collect()
            } else {
                short_report(&votes, &preflight)
            }
        },
        || preflight_json(&preflight),
    )?;
    if quorum {
        fail_if_strict_and_warned(options, &preflight)
    } else if preflight.has_sharding_proxy() {
        Err(FatalError::unavailable(SHARDING_PROXY_MESSAGE))
    } else if locks_some_names {
        Err(FatalError::unavailable(
            "no quorum of lock nodes votes on every name",
        ))
    } else {
        Err(FatalError::unavailable("no quorum of lock nodes votes"))
    }
}

/// Returns the exit status when a quorum votes: success, unless `--strict` is set and there are
/// warnings.
fn fail_if_strict_and_warned(
    options: &options::Preflight,
    preflight: &Preflight,
) -> Result<u8, FatalError> {
    if !options.strict || preflight.warnings.is_empty() {
        return Ok(OK);
    }
    let warnings = preflight.joined_warnings();
    Err(FatalError::unavailable(format!(
        "a quorum of lock nodes votes, but --strict fails on any warning: {warnings}"
    )))
}

/// Returns the output without `--verbose`: how many nodes vote, and what to fix.
fn short_report(votes: &str, preflight: &Preflight) -> Vec<String> {
    let warnings = preflight
        .warnings
        .iter()
        .map(|warning| format!("warning: {warning}"));
    let lines = [votes.to_owned()].into_iter().chain(warnings);
    lines.chain(preflight.notes()).collect()
}

fn describe_votes(preflight: &Preflight) -> String {
    let votes = preflight.votes();
    let all = votes.nodes();
    let voting = votes.voting();
    match voting {
        1 if all == 1 => "the only node votes".to_owned(),
        _ if voting == all => format!("all {all} nodes vote"),
        _ if votes.has_quorum() => format!("{voting} of {all} nodes vote, which is enough"),
        _ if preflight.nodes.iter().any(is_cluster_under_guard) => {
            format!("{voting} of {all} nodes vote on every name: some or all locks must wait")
        }
        _ => format!("{voting} of {all} nodes vote: no lock can be taken"),
    }
}

/// Whether `node` is a whole cluster of which at least one shard is under the restart guard.
fn is_cluster_under_guard(node: &NodePreflight) -> bool {
    node.node.contains("+cluster://") && matches!(node.ineligible, Some(Cause::Quarantined { .. }))
}

fn preflight_json(preflight: &Preflight) -> Value {
    json!({
        "quorum": preflight.has_quorum(),
        "nodes": preflight.nodes.iter().map(node_json).collect::<Value>(),
        "warnings": preflight.warnings,
    })
}

fn node_json(node: &NodePreflight) -> Value {
    json!({
        "node": node.node,
        "votes": node.ineligible.is_none(),
        "ineligible": node.ineligible.as_ref().map(output::cause_json),
        "long_counters": node.long_counters,
        "error": node.info.as_ref().err().map(output::node_failure_json),
        "info": node.info.as_ref().ok().and_then(Option::as_ref).map(info_json),
    })
}

fn info_json(info: &NodeInfo) -> Value {
    json!({
        "run_id": info.run_id,
        "version": info.version,
        "role": if info.role == Role::Primary { "master" } else { "replica" },
        "cluster": info.cluster,
        "uptime_seconds": info.uptime_seconds,
        "append_only": info.append_only,
        "eviction": info.eviction,
        "used_memory": info.used_memory,
        "max_memory": info.max_memory,
        "clock_ahead_ms": info.clock_ahead_ms,
    })
}
