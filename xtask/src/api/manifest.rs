//! What a program relies on in a crate's manifest: features, and the crates whose types it shares.

use anyhow::Context;
use serde_json::Value;

use super::Lines;
use crate::command::package;

/// Crates whose types or globals a program shares with ours. It needs the same major version.
const PUBLIC: [&str; 3] = ["metrics", "redis", "tokio"];

/// Features that are only for our tests.
const FOR_TESTS: [&str; 4] = ["failpoints", "internals", "long-tests", "server-tests"];

/// The lines of the crate `name`.
pub(super) fn lines(name: &str) -> anyhow::Result<Lines> {
    let package = package(name)?;
    let mut lines = Lines::new();
    let features = package["features"].as_object().context("features")?;
    for (feature, enabled) in features {
        if !FOR_TESTS.contains(&feature.as_str()) {
            lines.insert(format!("feature {feature}"));
            let own = list(enabled).filter_map(Value::as_str);
            let own = own.filter(|other| features.contains_key(*other));
            lines.extend(own.map(|other| format!("feature {feature} enables {other}")));
        }
    }
    for dependency in list(&package["dependencies"]).filter(|it| it["kind"].is_null()) {
        let text = |field| dependency[field].as_str().unwrap_or_default();
        if PUBLIC.contains(&text("name")) {
            lines.insert(format!(
                "dependency {} {}",
                text("name"),
                major(text("req"))
            ));
        }
    }
    Ok(lines)
}

fn list(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// The numbers that compatible versions share: `1` of `^1.8`, and `0.25` of `^0.25.1`.
fn major(requirement: &str) -> String {
    let numbers = requirement.trim_start_matches(['^', '~', '=']);
    let shared = if numbers.starts_with("0.") { 2 } else { 1 };
    numbers
        .split('.')
        .take(shared)
        .collect::<Vec<_>>()
        .join(".")
}
