//! `redlock release --force`: releases the lock of another client.
//!
//! A holder restores its lease on a minority of nodes that has lost it. So the key is deleted on
//! all nodes at once, and again until an inspection no longer finds it.

mod node;

use futures_util::future::join_all;
use redlock::node::join_reasons;
use redlock::{Inspection, NodeState, Redlock};
use serde_json::{Value, json};

use self::node::{Deletion, Node};
use crate::options;
use crate::output::{Failure, Output};
use crate::settings::Urls;
use crate::status::OK;
use crate::summary::{Data, Summary, require_quorum};

/// How often the key is deleted before the command gives up.
const PASSES: usize = 5;

pub(crate) async fn release(options: &options::Release, output: Output) -> Result<u8, Failure> {
    let resource = &options.resource;
    if !options.force {
        return Err(Failure::usage(format!(
            "`{resource}` was not released, because its holder would keep working without the lock \
             until its next renewal. Use `redlock inspect` to see the holder, and add --force to \
             take the lock from it"
        )));
    }
    let urls = Urls::read(&options.nodes)?;
    let redlock = urls.observer(&options.nodes)?;
    let data = Data::of(options.include_data);
    let (summary, first) = Summary::read(&redlock, resource, data).await?;
    require_quorum(&first)?;
    if matches!(summary, Summary::Data) {
        return Err(Failure::data(resource));
    }
    let handles = urls.nodes(&options.nodes)?.into_iter().zip(&first.nodes);
    let mut release = Release {
        options,
        nodes: handles
            .map(|(it, seen)| Node::new(it, seen, data))
            .collect(),
        last: first,
    };
    release.run(&redlock).await;
    let nodes = || release.nodes.iter();
    output.result(
        || {
            let lines: Vec<_> = nodes().map(ToString::to_string).collect();
            format!("{resource}: was {summary}\n{}", lines.join("\n"))
        },
        || json!({ "resource": resource, "nodes": nodes().map(Node::json).collect::<Value>() }),
    )?;
    release.status()
}

/// The release of one lock on all nodes.
struct Release<'a> {
    options: &'a options::Release,
    nodes: Vec<Node>,
    /// The newest inspection.
    last: Inspection,
}

impl Release<'_> {
    async fn run(&mut self, redlock: &Redlock) {
        let resource = self.options.resource.as_str();
        let key = format!("{}{resource}", self.options.nodes.key_prefix);
        let timeout = self.options.nodes.node_timeout;
        for _ in 0..PASSES {
            let left = self.left();
            if !left.contains(&true) {
                return;
            }
            let nodes = self.nodes.iter_mut().zip(&self.last.nodes).zip(left);
            let nodes = nodes.filter_map(|(node, is_left)| is_left.then_some(node));
            join_all(nodes.map(|(node, seen)| node.delete(&key, seen, timeout))).await;
            if self.nodes.iter().any(Node::has_failed) {
                // Some nodes have failed, so they may still have the lock key. Wait one node
                // timeout before inspecting again, because the holder may be restoring a key that
                // we have just deleted. That key and the keys on the failed nodes could form a
                // quorum.
                tokio::time::sleep(timeout).await;
            }
            self.last = redlock.inspect(resource).await;
        }
    }

    /// Returns for each node whether it has a lock that the first inspection saw, and can delete
    /// it.
    fn left(&self) -> Vec<bool> {
        let was_seen = |state: &NodeState| self.nodes.iter().any(|node| node.had(state));
        let nodes = self.nodes.iter().zip(&self.last.nodes);
        nodes
            .map(|(node, now)| node.may_delete() && was_seen(&now.state))
            .collect()
    }

    fn status(&self) -> Result<u8, Failure> {
        let resource = &self.options.resource;
        let failed: Vec<_> = self.nodes.iter().filter_map(Node::failure).collect();
        if !self.last.has_quorum_without(failed.len()) {
            return Err(Failure::unavailable(format!(
                "no quorum of lock nodes released `{resource}`: {}",
                join_reasons(failed)
            )));
        }
        require_quorum(&self.last)?;
        if self.left().contains(&true) {
            return Err(Failure::contended(format!(
                "the holder of `{resource}` renews it faster than it can be deleted; stop the \
                 holder, or retry from a host that is closer to the nodes"
            )));
        }
        let any = |deletion: Deletion| self.nodes.iter().any(|node| node.deletion == deletion);
        if any(Deletion::Changed) && !any(Deletion::Released) && self.last.value().is_some() {
            return Err(Failure::contended(format!(
                "another client locked `{resource}` in the meantime; its lock was not released"
            )));
        }
        Ok(OK)
    }
}
