//! `redlock inspect`: shows the holder of a resource on each node.

use redlock::{NodeInspection, NodeState};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, FatalError, Output};
use crate::settings::NodeUrls;
use crate::status::OK;
use crate::summary::{DataVisibility, LockSummary, require_quorum};
use crate::usage::warn_if_pattern;

pub(crate) async fn inspect(options: &options::Inspect, output: Output) -> Result<u8, FatalError> {
    let redlock = NodeUrls::read(&options.nodes)?.build_read_only_manager(&options.nodes)?;
    let resource = &options.resource;
    let data = DataVisibility::from_flag(options.include_data);
    let (summary, inspection) = LockSummary::read(&redlock, resource, data).await?;
    if matches!(summary, LockSummary::Free { .. }) {
        warn_if_pattern(resource, output);
    }
    let nodes = || inspection.nodes.iter();
    output.print_result(
        || {
            let lines = nodes().map(|node| node_line(node, data));
            [format!("{resource}: {summary}")]
                .into_iter()
                .chain(lines)
                .collect()
        },
        || {
            let mut value = summary_json(&summary);
            value["resource"] = json!(resource);
            value["nodes"] = nodes().map(|node| node_json(node, data)).collect();
            value
        },
    )?;
    require_quorum(&inspection)?;
    Ok(OK)
}

fn summary_json(summary: &LockSummary) -> Value {
    let mut object = json!({ "state": "held", "holder": null, "readers": [], "held_slots": [] });
    match summary {
        LockSummary::Held { value, readers, .. } => {
            object["holder"] = json!(output::escape_value(value));
            object["readers"] = json!(readers);
        }
        LockSummary::Data { .. } => {}
        LockSummary::Free { slots, .. } => {
            object["state"] = json!("free");
            object["held_slots"] = json!(slots);
        }
        LockSummary::Unknown { .. } => object["state"] = json!("unknown"),
    }
    object
}

fn node_line(node: &NodeInspection, data: DataVisibility) -> String {
    match &node.state {
        NodeState::Held { value, .. } if data == DataVisibility::Show && node.state.is_data() => {
            format!("{node}: {}", output::escape_value(value))
        }
        _ => node.to_string(),
    }
}

fn node_json(node: &NodeInspection, data: DataVisibility) -> Value {
    let is_shown = data == DataVisibility::Show || !node.state.is_data();
    match &node.state {
        NodeState::Held {
            value, remaining, ..
        } => json!({
            "node": node.node,
            "state": "held",
            "value": is_shown.then(|| output::escape_value(value)),
            "remaining_ms": remaining.map(output::millis),
        }),
        NodeState::Error(failure) => {
            let mut value = output::node_failure_json(failure);
            value["state"] = json!("error");
            value
        }
        _ => json!({ "node": node.node, "state": "free" }),
    }
}
