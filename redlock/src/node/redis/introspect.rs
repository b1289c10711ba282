//! Finds out what kind of server a connection leads to: a primary, a replica or a Sentinel.

use redis::{Cmd, FromRedisValue as _, Value};

/// Returns the commands that reveal a server's role, to be tried in order. No ACL can forbid
/// `HELLO`, but some services do not support it.
pub(super) fn role_commands() -> [Cmd; 2] {
    [redis::cmd("INFO"), redis::cmd("HELLO")]
}

/// Whether the server says that it is a replica, in its response to one of the [`role_commands`].
pub(super) fn is_replica(response: &Value) -> bool {
    let role = match response.as_map_iter() {
        Some(mut fields) => fields
            .find(|(name, _)| to_text(name) == "role")
            .map(|(_, role)| to_text(role)),
        None => info_field(&to_text(response), "role").map(str::to_owned),
    };
    matches!(role.as_deref(), Some("slave" | "replica"))
}

/// Returns the `run_id` in a response to one of the [`role_commands`], if it has one.
#[cfg(feature = "sentinel")]
pub(super) fn run_id(response: &Value) -> Option<String> {
    info_field(&to_text(response), "run_id").map(str::to_owned)
}

/// Returns the command whose response [`has_live_replica`] reads.
#[cfg(feature = "sentinel")]
pub(super) fn replication_command() -> Cmd {
    redis::cmd("INFO").arg("replication").clone()
}

/// Whether the server is a primary that has just heard from a replica. Each replica has a line like
/// `slave0:ip=10.0.0.2,port=6379,state=online,offset=84,lag=1`.
#[cfg(feature = "sentinel")]
pub(super) fn has_live_replica(info: &Value) -> bool {
    // A replica reports once a second, and the primary counts its lag in whole seconds.
    const LIVE_REPLICA_LAGS: [&str; 3] = ["lag=0", "lag=1", "lag=2"];
    let follows = |line: &str| {
        let fields = || line.trim().split(',');
        fields().any(|field| field == "state=online")
            && fields().any(|field| LIVE_REPLICA_LAGS.contains(&field))
    };
    let info = to_text(info);
    info_field(&info, "role") == Some("master") && info.lines().any(follows)
}

/// Whether the server says that it is a Sentinel, in its response to `INFO`.
pub(super) fn is_sentinel(info: &Value) -> bool {
    let info = to_text(info);
    info_field(&info, "redis_mode").or_else(|| info_field(&info, "server_mode")) == Some("sentinel")
}

/// Returns the sorted services in the `INFO` of a Sentinel. Each has a line like
/// `master0:name=locks,status=ok`.
pub(super) fn sentinel_service_names(info: &Value) -> Vec<String> {
    let name = |line: &str| Some(line.split_once(":name=")?.1.split(',').next()?.to_owned());
    let mut services: Vec<_> = to_text(info).lines().filter_map(name).collect();
    services.sort();
    services
}

fn info_field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = info.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = fields.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

fn to_text(value: &Value) -> String {
    String::from_redis_value_ref(value).unwrap_or_default()
}

#[cfg(all(test, feature = "sentinel"))]
mod tests {
    use super::*;

    #[test]
    fn a_primary_is_followed_only_by_an_online_replica_with_a_lag_of_0_to_2() {
        for (role, replica, expected) in [
            ("master", "state=online,offset=1,lag=0", true),
            ("master", "state=online,offset=1,lag=2,type=replica", true),
            ("master", "state=online,offset=1,lag=3", false),
            ("master", "state=online,offset=1,lag=20", false),
            ("master", "state=online,offset=1,lag=-1", false),
            ("master", "state=wait_bgsave,offset=0,lag=0", false),
            ("slave", "state=online,offset=1,lag=0", false),
        ] {
            let info = format!(
                "role:{role}\r\nslave0:ip=a,port=1,state=online,offset=1,lag=9\r\n\
                 slave1:ip=b,port=1,{replica}\r\n"
            );
            let is_followed = has_live_replica(&Value::BulkString(info.into()));
            assert_eq!(is_followed, expected, "{role}, {replica}");
        }
    }
}
