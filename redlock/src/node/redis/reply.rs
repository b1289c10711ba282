//! Decodes a server's responses.

use std::time::{Duration, SystemTime};

use redis::Value;

use super::errors::classify_operation_error;
use super::shard::replies::{decode_refusal, decode_report};
use crate::error::{Cause, NodeError};
use crate::node::connection::PendingRequest;
use crate::node::marker::EvictionPolicy;
use crate::node::{Fact, KeyState, Marker, NodeInfo, Reply, Request, Response, Role};
use crate::protocol::fencing::FencingToken;
use crate::protocol::waiters::Place;

/// The reply that the script omits from its response. It means that the request succeeded exactly
/// as asked.
const IMPLIED_SUCCESS_REPLY: &Value = &Value::Int(1);

/// Decodes the response to one call: a reply to each of `requests`.
pub(super) fn decode_replies(requests: &[PendingRequest], response: &Value) -> Vec<Response> {
    if let [only] = requests {
        match only.request {
            Request::Info { .. } => {
                return vec![decode_info(response).map(|info| Reply::Info(Box::new(info)))];
            }
            Request::CheckMarker { .. } => return vec![decode_marker_check(response)],
            _ => {}
        }
    }
    let Some(values) = split_into_replies(response, requests.len()) else {
        return vec![Err(unexpected_response(response)); requests.len()];
    };
    let reply = |(pending, value): (&PendingRequest, &Value)| decode_reply(&pending.request, value);
    requests.iter().zip(values).map(reply).collect()
}

/// Splits `response` into the replies to `count` requests. Returns `None` unless it has exactly the
/// form described at the top of `lock.lua`, because any request that it does not list counts as a
/// success.
fn split_into_replies(response: &Value, count: usize) -> Option<Vec<&Value>> {
    let number = |value: &Value| match value {
        Value::Int(number) => usize::try_from(*number).ok(),
        _ => None,
    };
    if let Value::Int(negated) = response {
        let total = usize::try_from(negated.checked_neg()?).ok()?;
        return (total == count).then(|| vec![IMPLIED_SUCCESS_REPLY; count]);
    }
    let (total, unusual) = response.as_sequence()?.split_first()?;
    let (pairs, []) = unusual.as_chunks() else {
        return None;
    };
    let mut replies = vec![IMPLIED_SUCCESS_REPLY; count];
    for [request, reply] in pairs {
        *replies.get_mut(number(request)?.checked_sub(1)?)? = reply;
    }
    (number(total)? == count).then_some(replies)
}

fn decode_reply(request: &Request, value: &Value) -> Result<Reply, NodeError> {
    match (request, value) {
        // Decode a list of one element as an error, because no other reply of the script has that
        // form.
        (_, Value::Array(values)) if values.len() == 1 => Err(decode_operation_error(&values[0])),
        (Request::Acquire { proposal, .. }, Value::Int(1)) => {
            Ok(Reply::Granted { token: *proposal })
        }
        (Request::Acquire { .. }, Value::BulkString(token)) => decode_grant(token, value),
        (Request::Acquire { .. }, Value::Array(held)) => match &**held {
            [Value::BulkString(value), Value::Int(left)] => Ok(Reply::Held {
                value: value.clone(),
                remaining: decode_ttl(*left),
            }),
            _ => Err(unexpected_response(value)),
        },
        (Request::Release { .. }, Value::Int(number @ 1..)) => Ok(decode_release(*number, &[])),
        (Request::Release { .. }, Value::Array(released)) => match &**released {
            [Value::Int(number @ 1..), Value::BulkString(list)] => {
                Ok(decode_release(*number, list))
            }
            _ => Err(unexpected_response(value)),
        },
        (
            Request::Raise { .. }
            | Request::Extend { .. }
            | Request::Heal { .. }
            | Request::Release { .. },
            Value::Int(0),
        ) => Ok(Reply::NotHeld),
        (Request::Raise { .. } | Request::Extend { .. } | Request::Heal { .. }, Value::Int(1)) => {
            Ok(Reply::Done)
        }
        (Request::Inspect { .. }, Value::Array(values)) => decode_key_states(values),
        (_, value) => Err(unexpected_response(value)),
    }
}

/// Decodes the response to a call that only checks the marker. For shards, the session has made a
/// map of it.
pub(super) fn decode_marker_check(response: &Value) -> Response {
    if let Value::Map(checks) = response {
        let report = decode_report(checks).ok_or_else(|| unexpected_response(response))?;
        return Ok(Reply::Shards(Box::new(report)));
    }
    match split_into_replies(response, 1).as_deref() {
        Some([reply]) => Ok(Reply::Marker(Box::new(decode_marker(reply)?))),
        _ => Err(unexpected_response(response)),
    }
}

fn decode_marker(reply: &Value) -> Result<Marker, NodeError> {
    match reply.as_sequence() {
        Some([Value::BulkString(value), Value::Int(age), policy]) => Ok(Marker {
            value: value.as_slice().into(),
            age: decode_ttl(*age).unwrap_or_default(),
            policy: match policy {
                Value::Nil => EvictionPolicy::Unknown,
                Value::BulkString(line) if line.ends_with(b":noeviction") => {
                    EvictionPolicy::NoEviction
                }
                _ => EvictionPolicy::MayEvict,
            },
        }),
        Some([error]) => Err(decode_operation_error(error)),
        _ => Err(unexpected_response(reply)),
    }
}

/// Decodes the error of one operation in a call.
fn decode_operation_error(text: &Value) -> NodeError {
    match text {
        Value::BulkString(text) => {
            let text = String::from_utf8_lossy(text);
            decode_refusal(&text).unwrap_or_else(|| classify_operation_error(&text))
        }
        other => unexpected_response(other),
    }
}

fn decode_grant(token: &[u8], value: &Value) -> Result<Reply, NodeError> {
    let number = std::str::from_utf8(token)
        .ok()
        .and_then(|text| text.parse().ok());
    let token = number
        .and_then(FencingToken::new)
        .ok_or_else(|| unexpected_response(value))?;
    Ok(Reply::Granted { token })
}

/// Decodes the reply to a release. Its `number` is one more than the number of subscribers.
fn decode_release(number: i64, list: &[u8]) -> Reply {
    Reply::Released {
        listeners: usize::try_from(number - 1).unwrap_or(usize::MAX),
        waiters: Place::parse_list(list),
    }
}

fn decode_key_states(values: &[Value]) -> Result<Reply, NodeError> {
    let state = |pair: &[Value]| match pair {
        [Value::Nil, _] => Ok(KeyState::Free),
        [Value::BulkString(value), Value::Int(left)] => Ok(KeyState::Held {
            value: value.clone(),
            remaining: decode_ttl(*left),
        }),
        [other, ..] => Err(unexpected_response(other)),
        [] => Err(unexpected_response(&Value::Nil)),
    };
    Ok(Reply::Keys(
        values.chunks(2).map(state).collect::<Result<_, _>>()?,
    ))
}

/// Decodes PTTL's response, which is negative if the key never expires.
fn decode_ttl(millis: i64) -> Option<Duration> {
    u64::try_from(millis).ok().map(Duration::from_millis)
}

fn unexpected_response(value: &Value) -> NodeError {
    let shown: String = format!("{value:?}").chars().take(100).collect();
    NodeError::new(
        Cause::Protocol,
        format!("the response does not look like a lock node's: {shown}"),
    )
}

/// Decodes `INFO`, which is nil if the user may not run it, and the longest `max_ttl` of other
/// clients.
pub(super) fn decode_info(value: &Value) -> Result<NodeInfo, NodeError> {
    let (info, max_ttl) = match value {
        Value::Array(parts) if parts.len() == 2 => (&parts[0], &parts[1]),
        other => return Err(unexpected_response(other)),
    };
    let max_ttl = decode_reported_max_ttl(max_ttl);
    let text = match info {
        Value::Nil => {
            return Ok(NodeInfo {
                max_ttl,
                ..NodeInfo::withheld()
            });
        }
        Value::BulkString(text) => String::from_utf8_lossy(text).into_owned(),
        Value::VerbatimString { text, .. } => text.clone(),
        other => return Err(unexpected_response(other)),
    };
    let field = |name: &str| {
        let mut lines = text.lines().filter_map(|line| line.split_once(':'));
        let value = lines
            .find(|(key, _)| key.trim().eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim());
        value.filter(|value| !value.is_empty())
    };
    let is_replica = field("role").is_some_and(|role| ["slave", "replica"].contains(&role));
    let unix_micros = field("server_time_usec").and_then(|micros| micros.parse().ok());
    let is_missing = |fact: &Fact| field(fact.name).is_none();
    Ok(NodeInfo {
        run_id: field("run_id").map(str::to_owned),
        version: field("valkey_version")
            .or_else(|| field("redis_version"))
            .map(str::to_owned),
        role: if is_replica {
            Role::Replica
        } else {
            Role::Primary
        },
        cluster: field("cluster_enabled") == Some("1"),
        uptime_seconds: field("uptime_in_seconds").and_then(|seconds| seconds.parse().ok()),
        append_only: field("aof_enabled") == Some("1"),
        eviction: field("maxmemory_policy").map(str::to_owned),
        used_memory: field("used_memory").and_then(|bytes| bytes.parse().ok()),
        max_memory: field("maxmemory")
            .and_then(|bytes| bytes.parse().ok())
            .filter(|bytes| *bytes > 0),
        clock_ahead_ms: unix_micros.map(millis_ahead_of_local_clock),
        max_ttl,
        unix_micros,
        missing_facts: Fact::ALL.into_iter().filter(is_missing).collect(),
        is_withheld: false,
    })
}

/// Decodes the longest `max_ttl` that any client has reported. `None` if the user may not use its
/// key.
fn decode_reported_max_ttl(value: &Value) -> Option<Duration> {
    match (value, split_into_replies(value, 1).as_deref()) {
        (Value::Nil, _) => None,
        (_, Some([Value::Int(millis)])) => decode_ttl(*millis),
        _ => Some(Duration::ZERO),
    }
}

/// Returns how many milliseconds `micros`, a Unix time, is ahead of the local clock.
fn millis_ahead_of_local_clock(micros: u64) -> i64 {
    let ours = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap_or_default();
    let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
    millis(Duration::from_micros(micros)).saturating_sub(millis(ours))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> NodeInfo {
        let text = Value::BulkString(text.as_bytes().to_vec());
        decode_info(&Value::Array(vec![
            text,
            Value::Array([1, 1, 60_000].map(Value::Int).to_vec()),
        ]))
        .unwrap()
    }

    #[test]
    fn the_fields_of_a_redis_info_reply_are_parsed() {
        let info = read(
            "# Server\r\nredis_version:7.0.15\r\nrun_id:abc\r\nuptime_in_seconds:-3\r\nserver_time_usec:999999\r\n\
             role:slave\r\naof_enabled:1\r\nmaxmemory_policy:allkeys-lru\r\ncluster_enabled:0\r\n",
        );
        assert_eq!(
            (info.run_id.as_deref(), info.version.as_deref()),
            (Some("abc"), Some("7.0.15"))
        );
        assert_eq!(
            (info.role, info.cluster, info.append_only),
            (Role::Replica, false, true)
        );
        assert_eq!(
            (info.uptime_seconds, info.eviction.as_deref()),
            (Some(-3), Some("allkeys-lru"))
        );
        assert!(
            info.clock_ahead_ms.unwrap() < -1_000_000,
            "1970 is long ago"
        );
        assert_eq!(info.max_ttl, Some(Duration::from_mins(1)));
    }

    #[test]
    fn missing_or_malformed_fields_of_redis_info_fall_back_to_defaults() {
        let info = read(
            "# Server\nrole:master\nuptime_in_seconds:soon\nserver_time_usec:\nmaxmemory_policy:\n",
        );
        assert_eq!(
            info,
            NodeInfo {
                max_ttl: info.max_ttl,
                missing_facts: Fact::ALL.into(),
                ..NodeInfo::default()
            }
        );
        assert_eq!(
            read("Uptime_In_Seconds: 7\nrole:replica").uptime_seconds,
            Some(7)
        );
    }

    #[test]
    fn an_incomplete_or_malformed_reply_of_the_lock_script_is_rejected() {
        let list =
            |numbers: &[i64]| Value::Array(numbers.iter().copied().map(Value::Int).collect());
        assert_eq!(
            split_into_replies(&list(&[3, 2, 0]), 3),
            Some(vec![
                IMPLIED_SUCCESS_REPLY,
                &Value::Int(0),
                IMPLIED_SUCCESS_REPLY
            ])
        );
        for wrong in [&[][..], &[2], &[4], &[3, 2], &[3, 0, 0], &[3, 4, 0]] {
            assert_eq!(split_into_replies(&list(wrong), 3), None, "{wrong:?}");
        }
        assert_eq!(
            split_into_replies(&Value::Int(-3), 3),
            Some(vec![IMPLIED_SUCCESS_REPLY; 3])
        );
        assert_eq!(split_into_replies(&Value::Int(-2), 3), None);
        assert_eq!(split_into_replies(&Value::Int(3), 3), None);
    }

    #[test]
    fn a_denied_info_reply_keeps_the_max_ttl_and_a_malformed_one_is_an_error() {
        let max_ttl = Value::Array([1, 1, 60_000].map(Value::Int).to_vec());
        let info = decode_info(&Value::Array(vec![Value::Nil, max_ttl])).unwrap();
        assert!(info.is_withheld);
        assert_eq!(info.max_ttl, Some(Duration::from_mins(1)));
        assert!(decode_info(&Value::Int(1)).is_err());
    }
}
