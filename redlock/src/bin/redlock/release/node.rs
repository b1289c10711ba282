//! Deletes a lock key on one node.
//!
//! One script compares and deletes the value that was seen there. A lock that another client takes
//! in the meantime has another value, and stays.

use std::fmt;
use std::time::Duration;

use redis::{Cmd, Script};
use redlock::node::NodeError;
use redlock::{NodeInspection, NodeState, RedisNode};
use serde_json::{Value, json};

use crate::output;
use crate::summary::Data;

const RELEASE: &str = include_str!("../release.lua");
/// How much longer than the node timeout a release may take, because it opens a connection.
const CONNECTING: Duration = Duration::from_secs(2);

/// One node: what was seen there, and the result.
pub(super) struct Node {
    handle: RedisNode,
    seen: NodeInspection,
    pub(super) deletion: Deletion,
}

#[derive(PartialEq, Eq)]
pub(super) enum Deletion {
    /// There was nothing to delete.
    Free,
    /// The value that was seen is deleted.
    Released,
    /// The key never expires, so it may be data.
    Kept,
    /// The key no longer held that value.
    Changed,
    /// The result is unknown.
    Failed(String),
}

impl Node {
    pub(super) fn new(handle: RedisNode, seen: &NodeInspection, data: Data) -> Self {
        let deletion = match &seen.state {
            NodeState::Error(failure) => Deletion::Failed(failure.cause.to_string()),
            state if state.is_data() && data == Data::Hide => Deletion::Kept,
            _ => Deletion::Free,
        };
        Self {
            handle,
            seen: seen.clone(),
            deletion,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.deletion, Deletion::Failed(_))
    }

    /// Returns the node's name and the reason, if it has failed.
    pub(super) fn failure(&self) -> Option<(&str, &str)> {
        match &self.deletion {
            Deletion::Failed(reason) => Some((&self.seen.node, reason)),
            _ => None,
        }
    }

    pub(super) fn may_delete(&self) -> bool {
        !self.has_failed() && self.deletion != Deletion::Kept
    }

    /// Whether `state` shows the lock that was seen on this node. The value of a shared lock
    /// changes with each renewal, so it is the same lock while one of its readers is left.
    pub(super) fn had(&self, state: &NodeState) -> bool {
        let seen = &self.seen.state;
        if self.deletion == Deletion::Kept || seen.value().is_none() {
            return false;
        }
        let readers = seen.readers();
        let has_reader = || state.readers().iter().any(|it| readers.contains(it));
        seen.value() == state.value() && (readers.is_empty() || has_reader())
    }

    /// Deletes `key`, if it still has the value that was `seen`.
    pub(super) async fn delete(&mut self, key: &str, seen: &NodeInspection, timeout: Duration) {
        let NodeState::Held { value, .. } = &seen.state else {
            return;
        };
        self.seen = seen.clone();
        let limit = timeout.saturating_mul(2).saturating_add(CONNECTING);
        let reply = tokio::time::timeout(limit, self.run_script(key, value)).await;
        self.deletion = match reply {
            Ok(Ok(redis::Value::Int(1))) => Deletion::Released,
            Ok(Ok(_)) if self.deletion == Deletion::Released => Deletion::Released,
            Ok(Ok(_)) => Deletion::Changed,
            Ok(Err(error)) => Deletion::Failed(error.to_string()),
            Err(_) => Deletion::Failed("timeout".to_owned()),
        };
    }

    /// Uses `EVAL`, or `SCRIPT LOAD` and `EVALSHA` if the user may not do that.
    async fn run_script(&self, key: &str, value: &[u8]) -> Result<redis::Value, NodeError> {
        let call = |name: &str, script: &str| {
            let mut command = Cmd::new();
            command.arg(name).arg(script).arg(1).arg(key).arg(value);
            command
        };
        match self.handle.query(call("EVAL", RELEASE)).await {
            Err(error) if error.is_lasting() => {}
            reply => return reply,
        }
        let mut load = Cmd::new();
        load.arg("SCRIPT").arg("LOAD").arg(RELEASE);
        self.handle.query(load).await?;
        let by_hash = call("EVALSHA", Script::new(RELEASE).get_hash());
        self.handle.query(by_hash).await
    }

    pub(super) fn json(&self) -> Value {
        let word = match self.deletion {
            Deletion::Free => "free",
            Deletion::Released => "released",
            Deletion::Kept => "kept",
            Deletion::Changed => "changed",
            Deletion::Failed(_) => "error",
        };
        let mut object = json!({ "node": self.seen.node, "outcome": word });
        if let NodeState::Held {
            value, remaining, ..
        } = &self.seen.state
            && self.deletion != Deletion::Kept
        {
            object["value"] = json!(output::value(value));
            object["remaining_ms"] = json!(remaining.map(output::millis));
        }
        if let Deletion::Failed(reason) = &self.deletion {
            object["detail"] = json!(reason);
        }
        object
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.seen.node;
        let value = self.seen.state.value();
        let value = value.map(output::value).unwrap_or_default();
        match &self.deletion {
            Deletion::Free => write!(f, "{name}: free"),
            Deletion::Released => write!(f, "{name}: released {value}"),
            Deletion::Kept => write!(f, "{name}: kept a key that never expires"),
            Deletion::Changed => write!(f, "{name}: {value} was no longer there"),
            Deletion::Failed(reason) => write!(f, "{name}: {reason}"),
        }
    }
}
