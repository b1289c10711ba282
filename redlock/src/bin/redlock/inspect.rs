//! `redlock inspect`: shows the holder of a resource on each node.

use redlock::{NodeInspection, NodeState};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::status::OK;
use crate::summary::{Data, Summary, require_quorum};

pub(crate) async fn inspect(options: &options::Inspect, output: Output) -> Result<u8, Failure> {
    let redlock = Urls::read(&options.nodes)?.observer(&options.nodes)?;
    let resource = &options.resource;
    let data = Data::of(options.include_data);
    let (summary, inspection) = Summary::read(&redlock, resource, data).await?;
    let nodes = || inspection.nodes.iter();
    output.result(
        || {
            let lines: Vec<_> = nodes().map(|it| line(it, data)).collect();
            format!("{resource}: {summary}\n{}", lines.join("\n"))
        },
        || {
            let mut value = object(&summary);
            value["resource"] = json!(resource);
            value["nodes"] = nodes().map(|it| node(it, data)).collect();
            value
        },
    )?;
    require_quorum(&inspection)?;
    Ok(OK)
}

fn object(summary: &Summary) -> Value {
    let mut object = json!({ "state": "held", "holder": null, "readers": [], "held_slots": [] });
    match summary {
        Summary::Held { value, readers, .. } => {
            object["holder"] = json!(output::value(value));
            object["readers"] = json!(readers);
        }
        Summary::Data => {}
        Summary::Free { slots, .. } => {
            object["state"] = json!("free");
            object["held_slots"] = json!(slots);
        }
        Summary::Unknown { .. } => object["state"] = json!("unknown"),
    }
    object
}

fn line(node: &NodeInspection, data: Data) -> String {
    match &node.state {
        NodeState::Held { value, .. } if data == Data::Show && node.state.is_data() => {
            format!("{node}: {}", output::value(value))
        }
        _ => node.to_string(),
    }
}

fn node(node: &NodeInspection, data: Data) -> Value {
    let is_shown = data == Data::Show || !node.state.is_data();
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
