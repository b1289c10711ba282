//! Deletes a lock key on one node.
//!
//! A script deletes the key only if it still has the value that we saw on that node. If another
//! client takes the lock in the meantime, its value differs, so its lock is left alone.

use std::fmt;
use std::time::Duration;

use redis::{Cmd, Script};
use redlock::internals::CONNECT_GRACE_PERIOD;
use redlock::internals::NodeError;
use redlock::{NodeInspection, NodeState, RedisNode};
use serde_json::{Value, json};

use crate::output;
use crate::summary::DataVisibility;

const RELEASE_SCRIPT: &str = include_str!("../release.lua");

/// The release on one node: what the inspection saw there, and the result of the deletion.
pub(super) struct NodeRelease {
    handle: RedisNode,
    seen: NodeInspection,
    pub(super) deletion: DeletionResult,
}

#[derive(PartialEq, Eq)]
pub(super) enum DeletionResult {
    /// There was nothing to delete.
    Free,
    /// The key still had the value that we saw, and was deleted.
    Released,
    /// The key was left alone, because it may be data.
    Kept,
    /// The key no longer had the value that we saw.
    Changed,
    /// The node failed for this reason, so the result is unknown.
    Failed(String),
}

impl NodeRelease {
    pub(super) fn new(handle: RedisNode, seen: &NodeInspection, data: DataVisibility) -> Self {
        let deletion = match &seen.state {
            NodeState::Error(failure) => DeletionResult::Failed(failure.cause.to_string()),
            state if state.is_data() && data == DataVisibility::Hide => DeletionResult::Kept,
            _ => DeletionResult::Free,
        };
        Self {
            handle,
            seen: seen.clone(),
            deletion,
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.deletion, DeletionResult::Failed(_))
    }

    /// Returns the node's name and the reason, if it has failed.
    pub(super) fn failure(&self) -> Option<(&str, &str)> {
        match &self.deletion {
            DeletionResult::Failed(reason) => Some((&self.seen.node, reason)),
            _ => None,
        }
    }

    pub(super) fn may_delete(&self) -> bool {
        !self.has_failed() && self.deletion != DeletionResult::Kept
    }

    /// Whether `state` shows the same lock that we saw on this node. The value of a shared lock
    /// changes with each renewal, so it counts as the same lock as long as one of its readers
    /// remains.
    pub(super) fn is_same_lock(&self, state: &NodeState) -> bool {
        let seen = &self.seen.state;
        if self.deletion == DeletionResult::Kept || seen.value().is_none() {
            return false;
        }
        let readers = seen.readers();
        let has_reader = || {
            state
                .readers()
                .iter()
                .any(|reader| readers.contains(reader))
        };
        seen.value() == state.value() && (readers.is_empty() || has_reader())
    }

    /// Deletes `key`, if it still has the value that was `seen`.
    pub(super) async fn delete_if_unchanged(
        &mut self,
        key: &str,
        seen: &NodeInspection,
        timeout: Duration,
    ) {
        let NodeState::Held { value, .. } = &seen.state else {
            return;
        };
        self.seen = seen.clone();
        let limit = timeout
            .saturating_mul(2)
            .saturating_add(CONNECT_GRACE_PERIOD);
        let reply = tokio::time::timeout(limit, self.run_release_script(key, value)).await;
        self.deletion = match reply {
            Ok(Ok(redis::Value::Int(1))) => DeletionResult::Released,
            Ok(Ok(_)) if self.deletion == DeletionResult::Released => DeletionResult::Released,
            Ok(Ok(_)) => DeletionResult::Changed,
            Ok(Err(error)) => DeletionResult::Failed(error.to_string()),
            Err(_) => DeletionResult::Failed("timeout".to_owned()),
        };
    }

    /// Runs the release script with `EVAL`, or with `SCRIPT LOAD` and `EVALSHA` if the Redis user
    /// may not call `EVAL`.
    async fn run_release_script(&self, key: &str, value: &[u8]) -> Result<redis::Value, NodeError> {
        let call = |name: &str, script: &str| {
            let mut command = Cmd::new();
            command.arg(name).arg(script).arg(1).arg(key).arg(value);
            command
        };
        match self.handle.query(call("EVAL", RELEASE_SCRIPT)).await {
            Err(error) if error.is_lasting() => {}
            reply => return reply,
        }
        let mut load = Cmd::new();
        load.arg("SCRIPT").arg("LOAD").arg(RELEASE_SCRIPT);
        self.handle.query(load).await?;
        let by_hash = call("EVALSHA", Script::new(RELEASE_SCRIPT).get_hash());
        self.handle.query(by_hash).await
    }

    pub(super) fn to_json(&self) -> Value {
        let word = match self.deletion {
            DeletionResult::Free => "free",
            DeletionResult::Released => "released",
            DeletionResult::Kept => "kept",
            DeletionResult::Changed => "changed",
            DeletionResult::Failed(_) => "error",
        };
        let mut object = json!({ "node": self.seen.node, "outcome": word });
        if let NodeState::Held {
            value, remaining, ..
        } = &self.seen.state
            && self.deletion != DeletionResult::Kept
        {
            object["value"] = json!(output::escape_value(value));
            object["remaining_ms"] = json!(remaining.map(output::millis));
        }
        if let DeletionResult::Failed(reason) = &self.deletion {
            object["detail"] = json!(reason);
        }
        object
    }
}

impl fmt::Display for NodeRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.seen.node;
        let value = self.seen.state.value();
        let value = value.map(output::escape_value).unwrap_or_default();
        match &self.deletion {
            DeletionResult::Free => write!(f, "{name}: free"),
            DeletionResult::Released => write!(f, "{name}: released {value}"),
            DeletionResult::Kept => write!(f, "{name}: kept a key that may be data"),
            DeletionResult::Changed => write!(f, "{name}: {value} was no longer there"),
            DeletionResult::Failed(reason) => write!(f, "{name}: {reason}"),
        }
    }
}
