//! `redlock release --force`: releases the lock of another client.
//!
//! One script compares and deletes the value that was seen on a node. A lock that another client takes in the meantime
//! has another value, and stays.

use std::fmt;
use std::time::Duration;

use redis::{Cmd, Script};
use redlock::node::NodeError;
use redlock::{NodeInspection, NodeState, RedisNode};
use serde_json::{Value, json};

use crate::data;
use crate::inspect::{Verdict, unanswered};
use crate::options;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::status::OK;

const RELEASE: &str = include_str!("release.lua");
/// How much longer than the node timeout a release may take, because it opens a connection.
const CONNECTING: Duration = Duration::from_secs(2);

pub(crate) async fn release(options: &options::Release, output: Output) -> Result<u8, Failure> {
    let resource = &options.resource;
    if !options.force {
        return Err(Failure::usage(format!(
            "`{resource}` is not released: its holder would continue without the lock until its next renewal. `redlock \
             inspect` shows the holder; --force confirms that you take the lock from it"
        )));
    }
    let urls = Urls::read(&options.nodes)?;
    let redlock = urls.observer(&options.nodes)?;
    let inspection = redlock.inspect(resource.as_str()).await;
    let verdict = Verdict::of(&inspection)?;
    if !verdict.answered() {
        return Err(unanswered(&inspection));
    }
    let keeps_data = !options.include_data;
    if keeps_data && data::blocks_quorum(&inspection) {
        return Err(Failure::data(resource));
    }
    let key = format!("{}{resource}", options.nodes.key_prefix);
    let mut nodes = Vec::new();
    for (node, seen) in urls.nodes(&options.nodes)?.iter().zip(inspection.nodes) {
        let outcome = if keeps_data && data::is_data(&seen.state) {
            Outcome::Kept
        } else {
            take_away(node, &key, &seen.state, options.nodes.node_timeout).await
        };
        nodes.push(Node { seen, outcome });
    }
    output.answer(
        || text(resource, &verdict, &nodes),
        || json!({ "resource": resource, "nodes": nodes.iter().map(Node::json).collect::<Vec<_>>() }),
    );
    judge(resource, &nodes)
}

/// One node: what was seen there, and the result.
struct Node {
    seen: NodeInspection,
    outcome: Outcome,
}

enum Outcome {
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

async fn take_away(node: &RedisNode, key: &str, seen: &NodeState, patience: Duration) -> Outcome {
    let value = match seen {
        NodeState::Held { value, .. } => value,
        NodeState::Error(failure) => return Outcome::Failed(failure.cause.to_string()),
        _ => return Outcome::Free,
    };
    let limit = patience.saturating_mul(2).saturating_add(CONNECTING);
    match tokio::time::timeout(limit, delete(node, key, value)).await {
        Ok(Ok(redis::Value::Int(1))) => Outcome::Released,
        Ok(Ok(_)) => Outcome::Changed,
        Ok(Err(error)) => Outcome::Failed(error.to_string()),
        Err(_) => Outcome::Failed("timeout".to_owned()),
    }
}

/// Runs the script with `EVAL`, or with `SCRIPT LOAD` and `EVALSHA` if the user may not do that.
async fn delete(node: &RedisNode, key: &str, value: &[u8]) -> Result<redis::Value, NodeError> {
    let call = |name: &str, script: &str| {
        let mut command = Cmd::new();
        command.arg(name).arg(script).arg(1).arg(key).arg(value);
        command
    };
    match node.query(call("EVAL", RELEASE)).await {
        Err(error) if error.is_lasting() => {}
        answer => return answer,
    }
    let mut load = Cmd::new();
    load.arg("SCRIPT").arg("LOAD").arg(RELEASE);
    node.query(load).await?;
    node.query(call("EVALSHA", Script::new(RELEASE).get_hash()))
        .await
}

fn judge(resource: &str, nodes: &[Node]) -> Result<u8, Failure> {
    let quorum = nodes.len() / 2 + 1;
    let failed: Vec<_> = nodes
        .iter()
        .filter(|node| matches!(node.outcome, Outcome::Failed(_)))
        .collect();
    if nodes.len() - failed.len() < quorum {
        let list: Vec<_> = failed.iter().map(ToString::to_string).collect();
        return Err(Failure::unavailable(format!(
            "no quorum of lock nodes released `{resource}`: {}",
            list.join("; ")
        )));
    }
    if nodes
        .iter()
        .any(|node| matches!(node.outcome, Outcome::Changed))
    {
        let message =
            format!("another client has locked `{resource}` meanwhile; its lock was not released");
        return Err(Failure::contended(message));
    }
    Ok(OK)
}

fn text(resource: &str, verdict: &Verdict, nodes: &[Node]) -> String {
    let lines: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    format!("{resource}: was {verdict}\n{}", lines.join("\n"))
}

impl Node {
    fn word(&self) -> &'static str {
        match self.outcome {
            Outcome::Free => "free",
            Outcome::Released => "released",
            Outcome::Kept => "kept",
            Outcome::Changed => "changed",
            Outcome::Failed(_) => "error",
        }
    }

    fn json(&self) -> Value {
        let mut value = json!({ "node": self.seen.node, "outcome": self.word() });
        if let NodeState::Held {
            value: bytes,
            remaining,
            ..
        } = &self.seen.state
            && !matches!(self.outcome, Outcome::Kept)
        {
            value["value"] = json!(output::value(bytes));
            value["remaining_ms"] = json!(remaining.map(output::millis));
        }
        if let Outcome::Failed(reason) = &self.outcome {
            value["detail"] = json!(reason);
        }
        value
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.seen.node;
        let whose = self
            .seen
            .state
            .value()
            .map(output::value)
            .unwrap_or_default();
        match &self.outcome {
            Outcome::Free => write!(f, "{name}: free"),
            Outcome::Released => write!(f, "{name}: released {whose}"),
            Outcome::Kept => write!(f, "{name}: kept a key that never expires"),
            Outcome::Changed => write!(f, "{name}: {whose} was no longer there"),
            Outcome::Failed(reason) => write!(f, "{name}: {reason}"),
        }
    }
}
