//! Decodes what `shard.lua` says about a shard.

use std::time::Duration;

use redis::{FromRedisValue as _, Value};

use crate::error::{Cause, FailureKind, NodeError, join_reasons};
use crate::node::ShardReport;
use crate::node::eligibility::LOST_KEYS_MESSAGE;
use crate::node::info::eviction_problem;
use crate::node::marker::NO_FACTS_WARNING;
use crate::node::redis::errors::classify_operation_error;

/// How a refusal starts if no copy of the marker can be read, or none can be written.
const UNREADABLE: &str = "NOCOPY ";
const UNWRITABLE: &str = "NOMARKER ";

const UNREADABLE_ADVICE: &str = "scripts must be able to use the keys `redlock:marker:{…}` \
    without declaring them, so allow `~redlock:*`. If the service forbids that, risk a second \
    holder with --ignore-lost-keys or `Builder::ignore_lost_keys`";
const PROLONGED_MESSAGE: &str = "another client has a longer max_ttl; if that is a mistake, stop \
    that client, wait until its leases are over, and delete the keys redlock:marker:* on every \
    shard";
const NO_SERVER_LIST_WARNING: &str = "CLUSTER NODES is not permitted in scripts, so a primary \
    that is cut off can give a lock two holders; allow +cluster|nodes";

/// Returns the error for the script's `text`, if that is a refusal of the shard's guard.
pub(in crate::node::redis) fn decode_refusal(text: &str) -> Option<NodeError> {
    if let Some(error) = text.strip_prefix(UNWRITABLE) {
        let error = classify_operation_error(&format!("{} (SET redlock:marker:…)", error.trim()));
        return Some(error.into_unsent());
    }
    if let Some(error) = text.strip_prefix(UNREADABLE) {
        let detail = format!("the marker cannot be read: {}", error.trim());
        let failure = NodeError::unsent(Cause::NotReady, detail).with_advice(UNREADABLE_ADVICE);
        let have_slots_moved = error.contains("local key");
        return Some(if have_slots_moved {
            failure
        } else {
            failure.into_lasting()
        });
    }
    let ["GUARD", remaining, reason, prolonged] = Vec::from_iter(text.split(' '))[..] else {
        return None;
    };
    let remaining = Duration::from_millis(remaining.parse().ok()?);
    let has_lost_keys = reason != "start";
    let detail = [
        has_lost_keys.then_some(LOST_KEYS_MESSAGE),
        (prolonged != "0").then_some(PROLONGED_MESSAGE),
    ];
    let detail = Vec::from_iter(detail.into_iter().flatten()).join("; ");
    let kind = if has_lost_keys {
        FailureKind::LostKeys
    } else {
        FailureKind::Other
    };
    Some(NodeError::unsent(Cause::Quarantined { remaining }, detail).with_kind(kind))
}

/// Whether `response` shows that the script could not read or write the marker.
pub(super) fn lacks_marker(response: &Value) -> bool {
    let is_failure = |text: &[u8]| {
        text.starts_with(UNREADABLE.as_bytes()) || text.starts_with(UNWRITABLE.as_bytes())
    };
    refusals(response).any(is_failure)
}

/// Whether `response` shows that the script could read no copy of the marker.
pub(in crate::node::redis) fn has_found_no_copy(response: &Value) -> bool {
    refusals(response).any(|text| text.starts_with(UNREADABLE.as_bytes()))
}

/// Returns the refusal in the `response` to a check, or the errors in the response to requests.
fn refusals(response: &Value) -> impl Iterator<Item = &[u8]> {
    let parts = response.as_sequence().unwrap_or_default().iter();
    parts.filter_map(|part| match part {
        Value::BulkString(text) => Some(&text[..]),
        Value::Array(error) => match &error[..] {
            [Value::BulkString(text)] => Some(&text[..]),
            _ => None,
        },
        _ => None,
    })
}

/// Decodes the responses to the checks of shards. Each comes with the address of its primary, which
/// is nil if the node is a single server. A check that has failed has a text instead of a response.
pub(in crate::node::redis) fn decode_report(checks: &[(Value, Value)]) -> Option<ShardReport> {
    let text = |value: &Value| String::from_redis_value_ref(value).ok();
    let mut report = ShardReport::default();
    let mut warnings = Vec::new();
    let mut failures = Vec::new();
    for (address, response) in checks {
        if let Value::SimpleString(reason) = response {
            failures.push((text(address)?, reason));
            continue;
        }
        let [refusal, run_id, policy, may_list_servers] = response.as_sequence()? else {
            return None;
        };
        let refusal = text(refusal).and_then(|refusal| decode_refusal(&refusal));
        let (run_id, policy) = (text(run_id), text(policy));
        if run_id.is_none() && policy.is_none() {
            warnings.push(NO_FACTS_WARNING.to_owned());
        }
        let Some(address) = text(address) else {
            // A single server's own `INFO` shows its policy, and it has no majority to lose.
            report.refusals.extend(refusal);
            report.run_id = Some(run_id.unwrap_or_default().as_bytes().into());
            continue;
        };
        let shard = format!("shard {address}");
        report
            .refusals
            .extend(refusal.map(|error| error.with_place(&shard)));
        let policy = policy.as_deref().and_then(|line| line.split(':').nth(1));
        warnings.extend(policy.and_then(eviction_problem));
        if *may_list_servers != Value::Int(1) {
            warnings.push(NO_SERVER_LIST_WARNING.to_owned());
        }
    }
    report.is_incomplete = !failures.is_empty();
    // Only the names of a shard that has failed are affected, unless all shards have.
    if report.is_incomplete && failures.len() == checks.len() {
        report
            .refusals
            .push(NodeError::unsent(Cause::NotReady, join_reasons(failures)));
    }
    warnings.sort();
    warnings.dedup();
    report.warnings = warnings.into();
    Some(report)
}
