//! `redlock inspect`: shows the holder of a resource on each node.

use std::collections::BTreeMap;

use redlock::{Cause, Inspection, NodeInspection, NodeState};
use serde_json::{Value, json};

use crate::data;
use crate::options;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::status::OK;

pub(crate) async fn inspect(options: &options::Inspect, output: Output) -> Result<u8, Failure> {
    let redlock = Urls::read(&options.nodes)?.observer(&options.nodes)?;
    let inspection = redlock.inspect(options.resource.as_str()).await;
    let hides_data = !options.include_data;
    let verdict = match Verdict::of(&inspection)? {
        unknown @ Verdict::Unknown { .. } => unknown,
        _ if hides_data && data::blocks_quorum(&inspection) => Verdict::Data,
        verdict => verdict,
    };
    let nodes = || inspection.nodes.iter();
    output.answer(
        || {
            let lines: Vec<_> = nodes().map(|it| line(it, options)).collect();
            format!("{}: {verdict}\n{}", options.resource, lines.join("\n"))
        },
        || {
            json!({
                "resource": options.resource,
                "state": verdict.word(),
                "holder": verdict.holder().map(output::value),
                "nodes": nodes().map(|it| node(it, options)).collect::<Vec<_>>(),
            })
        },
    );
    if verdict.answered() {
        Ok(OK)
    } else {
        Err(unanswered(&inspection))
    }
}

/// The combined answer of all nodes.
#[derive(Debug)]
pub(crate) enum Verdict {
    /// One value is on a quorum of nodes.
    Held {
        value: Vec<u8>,
        on: usize,
        of: usize,
    },
    /// Keys that never expire leave no quorum.
    Data,
    /// A quorum of nodes answered, and no value is on a quorum of them.
    Free { held_on: usize },
    /// Too few nodes answered to say.
    Unknown { answered: usize, of: usize },
}

impl Verdict {
    /// Counts the values on the nodes. An invalid resource is an error.
    pub(crate) fn of(inspection: &Inspection) -> Result<Self, Failure> {
        let of = inspection.nodes.len();
        let quorum = of / 2 + 1;
        if let Some(refusal) = refusal(inspection) {
            return Err(Failure::usage(refusal));
        }
        let mut counts: BTreeMap<&[u8], usize> = BTreeMap::new();
        for value in inspection
            .nodes
            .iter()
            .filter_map(|node| node.state.value())
        {
            *counts.entry(value).or_default() += 1;
        }
        if let Some((value, on)) = counts.iter().find(|(_, on)| **on >= quorum) {
            return Ok(Self::Held {
                value: value.to_vec(),
                on: *on,
                of,
            });
        }
        let answered = inspection
            .nodes
            .iter()
            .filter(|node| !matches!(node.state, NodeState::Error(_)))
            .count();
        if answered < quorum {
            return Ok(Self::Unknown { answered, of });
        }
        Ok(Self::Free {
            held_on: counts.values().sum(),
        })
    }

    fn holder(&self) -> Option<&[u8]> {
        match self {
            Self::Held { value, .. } => Some(value),
            Self::Data | Self::Free { .. } | Self::Unknown { .. } => None,
        }
    }

    fn word(&self) -> &'static str {
        match self {
            Self::Held { .. } | Self::Data => "held",
            Self::Free { .. } => "free",
            Self::Unknown { .. } => "unknown",
        }
    }

    /// Whether a quorum of nodes answered.
    pub(crate) fn answered(&self) -> bool {
        !matches!(self, Self::Unknown { .. })
    }
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Held { value, on, of } => {
                write!(f, "held by {} on {on} of {of} nodes", output::value(value))
            }
            Self::Data => f.write_str(
                "the key never expires, so it is no lease and may be data; --include-data shows \
                 it, and --key-prefix keeps locks apart",
            ),
            Self::Free { held_on: 0 } => f.write_str("free"),
            Self::Free { held_on } => {
                write!(
                    f,
                    "free: no client holds a quorum (values on {held_on} nodes are being set, or left over)"
                )
            }
            Self::Unknown { answered, of } => {
                write!(f, "unknown: {answered} of {of} nodes answered")
            }
        }
    }
}

/// Returns why the resource is invalid, if it is.
fn refusal(inspection: &Inspection) -> Option<String> {
    inspection.nodes.iter().find_map(|node| match &node.state {
        NodeState::Error(failure) if failure.cause == Cause::InvalidResource => {
            Some(failure.detail.clone())
        }
        _ => None,
    })
}

/// Returns the failure if too few nodes answered. It names each with its cause.
pub(crate) fn unanswered(inspection: &Inspection) -> Failure {
    let failures: Vec<_> = inspection
        .nodes
        .iter()
        .filter_map(|node| match &node.state {
            NodeState::Error(failure) => Some(failure),
            _ => None,
        })
        .collect();
    let list: Vec<_> = failures.iter().map(ToString::to_string).collect();
    let nodes: Value = failures.into_iter().map(output::node_failure).collect();
    Failure::unavailable(format!(
        "no quorum of lock nodes answered: {}",
        list.join("; ")
    ))
    .with("nodes", nodes)
}

fn line(node: &NodeInspection, options: &options::Inspect) -> String {
    match &node.state {
        NodeState::Held { value, .. } if options.include_data && data::is_data(&node.state) => {
            format!("{node}: {}", output::value(value))
        }
        _ => node.to_string(),
    }
}

fn node(node: &NodeInspection, options: &options::Inspect) -> Value {
    let is_shown = options.include_data || !data::is_data(&node.state);
    match &node.state {
        NodeState::Held {
            value, remaining, ..
        } => json!({
            "node": node.node,
            "state": "held",
            "value": is_shown.then(|| output::value(value)),
            "remaining_ms": remaining.map(output::millis),
        }),
        NodeState::Error(failure) => {
            let mut value = output::node_failure(failure);
            value["state"] = json!("error");
            value
        }
        _ => json!({ "node": node.node, "state": "free" }),
    }
}
