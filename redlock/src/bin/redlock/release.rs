//! `redlock release --force`: releases the lock of another client.
//!
//! If only a minority of nodes loses the key, the holder restores it there. So this command deletes
//! the key on all nodes at once, and repeats that until an inspection no longer finds it.

mod node;

use futures_util::future::join_all;
use redlock::internals::join_reasons;
use redlock::{Inspection, NodeState, Redlock};
use serde_json::{Value, json};

use self::node::{DeletionResult, NodeRelease};
use crate::options;
use crate::output::{FatalError, Output};
use crate::settings::NodeUrls;
use crate::status::OK;
use crate::summary::{DataVisibility, LockSummary, require_quorum};
use crate::usage::warn_if_pattern;

/// How many times to delete the key before giving up.
const MAX_DELETE_PASSES: usize = 5;

pub(crate) async fn release(options: &options::Release, output: Output) -> Result<u8, FatalError> {
    let resource = &options.resource;
    if !options.force {
        return Err(FatalError::usage(format!(
            "`{resource}` was not released, because its holder would keep working without the lock \
             until its next renewal. Use `redlock inspect` to see the holder, and add --force to \
             take the lock from it"
        )));
    }
    let urls = NodeUrls::read(&options.nodes)?;
    let redlock = urls.build_read_only_manager(&options.nodes)?;
    let data = DataVisibility::from_flag(options.include_data);
    let (summary, first) = LockSummary::read(&redlock, resource, data).await?;
    require_quorum(&first)?;
    if let LockSummary::Data { never_expires } = summary {
        return Err(FatalError::key_may_be_data(resource, never_expires));
    }
    if matches!(summary, LockSummary::Free { .. }) {
        warn_if_pattern(resource, output);
    }
    let handles = urls
        .open_nodes(&options.nodes)?
        .into_iter()
        .zip(&first.nodes);
    let mut release = ForcedRelease {
        options,
        nodes: handles
            .map(|(handle, seen)| NodeRelease::new(handle, seen, data))
            .collect(),
        last_inspection: first,
    };
    release.delete_until_gone(&redlock).await;
    let nodes = || release.nodes.iter();
    output.print_result(
        || {
            let lines = nodes().map(ToString::to_string);
            [format!("{resource}: was {summary}")].into_iter().chain(lines).collect()
        },
        || json!({ "resource": resource, "nodes": nodes().map(NodeRelease::to_json).collect::<Value>() }),
    )?;
    release.exit_status()
}

/// The release of one lock on all nodes.
struct ForcedRelease<'a> {
    options: &'a options::Release,
    nodes: Vec<NodeRelease>,
    /// The newest inspection.
    last_inspection: Inspection,
}

impl ForcedRelease<'_> {
    async fn delete_until_gone(&mut self, redlock: &Redlock) {
        let resource = self.options.resource.as_str();
        let key = format!("{}{resource}", self.options.nodes.key_prefix);
        let timeout = self.options.nodes.node_timeout;
        for _ in 0..MAX_DELETE_PASSES {
            let still_locked = self.deletable_lock_remains_per_node();
            if !still_locked.contains(&true) {
                return;
            }
            let nodes = self
                .nodes
                .iter_mut()
                .zip(&self.last_inspection.nodes)
                .zip(still_locked);
            let nodes = nodes.filter_map(|(node, is_locked)| is_locked.then_some(node));
            join_all(nodes.map(|(node, seen)| node.delete_if_unchanged(&key, seen, timeout))).await;
            if self.nodes.iter().any(NodeRelease::has_failed) {
                // Some nodes have failed, so they may still have the lock key. Wait one node
                // timeout before inspecting again, because the holder may be restoring a key that
                // we have just deleted. That key and the keys on the failed nodes could form a
                // quorum.
                tokio::time::sleep(timeout).await;
            }
            self.last_inspection = redlock.inspect(resource).await;
        }
    }

    /// Returns, for each node, whether it still has a lock that the first inspection saw, and we
    /// can delete the key there.
    fn deletable_lock_remains_per_node(&self) -> Vec<bool> {
        let was_seen = |state: &NodeState| self.nodes.iter().any(|node| node.is_same_lock(state));
        let nodes = self.nodes.iter().zip(&self.last_inspection.nodes);
        nodes
            .map(|(node, now)| node.may_delete() && was_seen(&now.state))
            .collect()
    }

    fn exit_status(&self) -> Result<u8, FatalError> {
        let resource = &self.options.resource;
        let failed: Vec<_> = self.nodes.iter().filter_map(NodeRelease::failure).collect();
        if !self.last_inspection.has_quorum_without(failed.len()) {
            return Err(FatalError::unavailable(format!(
                "no quorum of lock nodes released `{resource}`: {}",
                join_reasons(failed)
            )));
        }
        require_quorum(&self.last_inspection)?;
        if self.deletable_lock_remains_per_node().contains(&true) {
            return Err(FatalError::contended(format!(
                "the holder of `{resource}` renews it faster than it can be deleted; stop the \
                 holder, or retry from a host that is closer to the nodes"
            )));
        }
        let any =
            |deletion: DeletionResult| self.nodes.iter().any(|node| node.deletion == deletion);
        if any(DeletionResult::Changed)
            && !any(DeletionResult::Released)
            && self.last_inspection.value().is_some()
        {
            return Err(FatalError::contended(format!(
                "another client locked `{resource}` in the meantime; its lock was not released"
            )));
        }
        Ok(OK)
    }
}
