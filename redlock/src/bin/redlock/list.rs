//! `redlock list`: shows the locks that are held.

use redlock::node::holder_in_words;
use redlock::{ListError, ListedLock, Listing};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, Failure, Output};
use crate::settings::Urls;
use crate::status::OK;

pub(crate) async fn list(options: &options::List, output: Output) -> Result<u8, Failure> {
    let redlock = Urls::read(&options.nodes)?.observer(&options.nodes)?;
    let prefix = options.prefix.as_deref().unwrap_or_default();
    let listing = redlock.list(prefix).await.map_err(|error| match &error {
        ListError::Unavailable { nodes, .. } => {
            Failure::unavailable(error.to_string()).with_nodes(nodes)
        }
        _ => Failure::usage(error.to_string()),
    })?;
    for failure in &listing.failures {
        output.warn(&format!("failed to scan a node: {failure}"));
    }
    let lines = if options.nodes.json {
        vec![object(prefix, &listing).to_string()]
    } else {
        lines(&listing)
    };
    for line in lines {
        output::print(format!("{line}\n").as_bytes())?;
    }
    Ok(OK)
}

fn lines(listing: &Listing) -> Vec<String> {
    let held = listing.locks.iter().map(|lock| {
        let name = output::name(&lock.name);
        let left = output::shown(lock.remaining);
        let holder = holder_in_words(&lock.owner);
        format!("{name}: held by {holder}; lease ends in {left}")
    });
    let unknown = listing.unknown.iter();
    let unknown = unknown.map(|name| format!("{}: unknown", output::name(name)));
    held.chain(unknown).collect()
}

fn object(prefix: &str, listing: &Listing) -> Value {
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
        "failures": listing.failures.iter().map(output::node_failure).collect::<Value>(),
    })
}
