//! `redlock list`: shows the locks that are held.

use redlock::internals::holder_in_words;
use redlock::{ListError, ListedLock, Listing};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, FatalError, Output};
use crate::settings::NodeUrls;
use crate::status::OK;
use crate::usage::warn_if_pattern;

pub(crate) async fn list(options: &options::List, output: Output) -> Result<u8, FatalError> {
    let redlock = NodeUrls::read(&options.nodes)?.build_read_only_manager(&options.nodes)?;
    let prefix = options.prefix.as_deref().unwrap_or_default();
    let listing = redlock.list(prefix).await.map_err(|error| match &error {
        ListError::Unavailable { nodes, .. } => {
            FatalError::unavailable(error.to_string()).with_failed_nodes(nodes)
        }
        _ => FatalError::usage(error.to_string()),
    })?;
    for failure in &listing.failures {
        output.warn(&format!("failed to scan a node: {failure}"));
    }
    if listing.locks.is_empty() {
        warn_if_pattern(prefix, output);
    }
    output.print_result(
        || listing_lines(&listing),
        || listing_json(prefix, &listing),
    )?;
    Ok(OK)
}

fn listing_lines(listing: &Listing) -> Vec<String> {
    let held = listing.locks.iter().map(|lock| {
        let name = &lock.name;
        let left = output::format_seconds(lock.remaining);
        let holder = holder_in_words(&lock.owner);
        format!("{name}: held by {holder}; lease ends in {left}")
    });
    let unknown = listing.unknown.iter();
    let unknown = unknown.map(|name| format!("{name}: unknown"));
    held.chain(unknown).collect()
}

fn listing_json(prefix: &str, listing: &Listing) -> Value {
    let lock = |lock: &ListedLock| {
        json!({
            "resource": lock.name,
            "owner": lock.owner,
            "remaining_ms": output::millis(lock.remaining),
        })
    };
    json!({
        "prefix": prefix,
        "locks": listing.locks.iter().map(lock).collect::<Value>(),
        "unknown": listing.unknown,
        "failures": listing.failures.iter().map(output::node_failure_json).collect::<Value>(),
    })
}
