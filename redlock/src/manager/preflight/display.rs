//! Formats the result of a preflight check for people.

use std::fmt;
use std::time::Duration;

use super::{NodePreflight, Preflight, even_node_count_warning};
use crate::error::{Cause, format_duration, join_reasons};
use crate::node::{MIN_SAFE_DOWN_AFTER, Role};

impl Preflight {
    /// Returns one line for each node that keeps long counters, and for each one whose Sentinels
    /// fail over too soon.
    #[doc(hidden)]
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.nodes.iter().flat_map(|node| {
            let notes = [
                node.long_counters.clone(),
                node.short_down_after.map(short_down_after_note),
            ];
            let notes = notes.into_iter().flatten();
            notes.map(|note| format!("note: {}: {note}", node.node))
        })
    }

    /// Joins all warnings into one line, grouping the nodes that have the same problem.
    #[doc(hidden)]
    pub fn joined_warnings(&self) -> String {
        let mut problems = Vec::new();
        for node in &self.nodes {
            problems.extend(node.problems.iter().map(|problem| (&node.node, problem)));
        }
        let mut parts = Vec::new();
        if !problems.is_empty() {
            parts.push(join_reasons(problems));
        }
        parts.extend(even_node_count_warning(self.nodes.len()));
        parts.join("; ")
    }
}

impl fmt::Display for Preflight {
    /// Writes one line per node, then the warnings and notes, then the problems that this check
    /// cannot detect.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.nodes {
            writeln!(f, "{node}")?;
        }
        for warning in &self.warnings {
            writeln!(f, "warning: {warning}")?;
        }
        for note in self.notes() {
            writeln!(f, "{note}")?;
        }
        f.write_str(
            "this check cannot detect: the deletion of single keys, an old primary that still takes \
             writes after a failover, or a proxy that routes by key prefix",
        )
    }
}

impl fmt::Display for NodePreflight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.info {
            Err(failure) => return failure.fmt(f),
            Ok(None) => write!(f, "{}: up, without INFO", self.node)?,
            Ok(Some(info)) => {
                write!(
                    f,
                    "{}: {}",
                    self.node,
                    if info.role == Role::Primary {
                        "master"
                    } else {
                        "replica"
                    }
                )?;
                let known = [
                    info.version
                        .as_ref()
                        .map(|version| format!("version {version}")),
                    info.run_id
                        .as_ref()
                        .map(|run_id| format!("run_id {run_id}")),
                    info.uptime_seconds.map(|seconds| format!("up {seconds} s")),
                    Some(
                        if info.append_only {
                            "append-only file"
                        } else {
                            "no append-only file"
                        }
                        .to_owned(),
                    ),
                    info.eviction.clone(),
                    info.used_memory
                        .zip(info.max_memory)
                        .map(|(used, limit)| format!("{used} of {limit} bytes used")),
                    info.clock_ahead_ms
                        .map(|ahead| format!("clock {ahead:+} ms")),
                ];
                known
                    .into_iter()
                    .flatten()
                    .try_for_each(|part| write!(f, ", {part}"))?;
            }
        }
        match &self.ineligible {
            // Leave out the cause, because the warning already says what has started the restart
            // guard.
            Some(Cause::Quarantined { remaining }) => {
                write!(
                    f,
                    "; does not vote for another {}",
                    format_duration(*remaining)
                )
            }
            Some(cause) => write!(f, "; does not vote: {cause}"),
            None => Ok(()),
        }
    }
}

fn short_down_after_note(down_after: Duration) -> String {
    format!(
        "down-after-milliseconds is {}, so a lock can get two holders if a machine is cut off \
         together with its clients; set it to {} or more",
        down_after.as_millis(),
        MIN_SAFE_DOWN_AFTER.as_millis()
    )
}
