//! Finds out what kind of server a connection leads to: a primary, a replica or a Sentinel.

use redis::{Cmd, FromRedisValue as _, Value};

/// Returns the commands whose responses name the role, to be tried in turn. No ACL can forbid
/// `HELLO`, but some services lack it.
pub(super) fn role_questions() -> [Cmd; 2] {
    [redis::cmd("INFO"), redis::cmd("HELLO")]
}

/// Whether the server says that it is a replica, in its response to one of the [`role_questions`].
pub(super) fn is_replica(response: &Value) -> bool {
    let role = match response.as_map_iter() {
        Some(mut fields) => fields
            .find(|(name, _)| text(name) == "role")
            .map(|(_, role)| text(role)),
        None => field(&text(response), "role").map(str::to_owned),
    };
    matches!(role.as_deref(), Some("slave" | "replica"))
}

/// Returns the `run_id` in a response to one of the [`role_questions`], if it has one.
#[cfg(feature = "sentinel")]
pub(super) fn run_id(response: &Value) -> Option<String> {
    field(&text(response), "run_id").map(str::to_owned)
}

/// Whether the server says that it is a Sentinel, in its response to `INFO`.
pub(super) fn is_sentinel(info: &Value) -> bool {
    let info = text(info);
    field(&info, "redis_mode").or_else(|| field(&info, "server_mode")) == Some("sentinel")
}

/// Returns the sorted services in the `INFO` of a Sentinel. Each has a line like
/// `master0:name=locks,status=ok`.
pub(super) fn services(info: &Value) -> Vec<String> {
    let name = |line: &str| Some(line.split_once(":name=")?.1.split(',').next()?.to_owned());
    let mut services: Vec<_> = text(info).lines().filter_map(name).collect();
    services.sort();
    services
}

fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = info.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

fn text(value: &Value) -> String {
    String::from_redis_value_ref(value).unwrap_or_default()
}
