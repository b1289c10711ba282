//! Checks the state of every node before a lock needs it, and warns about problems.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::Redlock;
use crate::error::{Cause, NodeFailure};
use crate::node::{NodeInfo, Reply, Request, Role};
use crate::protocol::fencing::FencingToken;
use crate::protocol::limits::Access;
use crate::protocol::quorum::quorum;
use crate::protocol::resource::owner_value;
use crate::round::nodes::CONNECTING;
use crate::round::{Until, Verdict};

/// How long the key lives that [`Redlock::preflight`] writes, if its release does not arrive.
const TRIAL: Duration = Duration::from_secs(1);

/// How many late answers in a row show that a node is too slow. One late answer may be a pause of the client.
const ATTEMPTS: usize = 3;

/// The state of every node, with warnings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Preflight {
    /// One entry per node, in the order of the configuration.
    pub nodes: Vec<NodePreflight>,
    /// Problems to fix.
    pub warnings: Vec<String>,
}

/// The state of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodePreflight {
    /// The node's name: its URL without user and password.
    pub node: String,
    /// What the server reports; `None` if the user may not run `INFO`.
    pub info: Result<Option<NodeInfo>, NodeFailure>,
    /// Why the node does not vote on new locks now; `None` if it votes.
    pub ineligible: Option<Cause>,
    #[doc(hidden)]
    #[deprecated(note = "use `ineligible`")]
    pub barred: Option<Cause>,
}

impl Preflight {
    /// Whether a quorum of nodes votes.
    pub fn has_quorum(&self) -> bool {
        let voting = self
            .nodes
            .iter()
            .filter(|node| node.info.is_ok() && node.ineligible.is_none());
        voting.count() >= quorum(self.nodes.len())
    }
}

impl Redlock {
    /// Checks every node: role, version, run_id, persistence, eviction, clock, and whether it votes within the node
    /// timeout. The warnings say what to fix. Waits for connections to come up, about two seconds at most. A slow node
    /// adds up to four node timeouts.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// let preflight = redlock.preflight().await;
    /// assert!(preflight.has_quorum(), "{preflight}");
    /// # Ok(()) }
    /// ```
    pub async fn preflight(&self) -> Preflight {
        let nodes = &self.shared.nodes;
        let max_ttl = nodes.limits.max_ttl;
        let reports = nodes.ask(|_| {
            Some(Request::Info {
                max_ttl: Some(max_ttl),
            })
        });
        // Waits longer than a lock does, because the state of a slow node is useful too.
        let limit = nodes.limits.node_timeout.saturating_add(CONNECTING);
        let reports = nodes
            .wait(&reports, Until::Complete, limit, CONNECTING)
            .await;
        let written = self.try_writing(&reports).await;
        let answers = reports
            .replies(nodes)
            .zip(written.replies(nodes))
            .zip(nodes.ineligible());
        let mut warnings = Vec::new();
        let states = answers.map(|(((node, report), (_, write)), (_, ineligible))| {
            let info = match report {
                Ok(Reply::Info(info)) => Ok(info.map(|info| *info)),
                Ok(other) => Err(NodeFailure::unexpected(node, &other)),
                Err(failure) => Err(failure),
            };
            let failure = info
                .as_ref()
                .err()
                .cloned()
                .or(write.err())
                .filter(|failure| match failure.cause {
                    // A fresh node that is too slow will not vote later either.
                    Cause::Timeout => true,
                    // The user's ACL may forbid the test key but allow the real keys.
                    Cause::Auth => false,
                    _ => ineligible.is_none(),
                });
            warnings.extend(warnings_of(
                node,
                &info,
                failure.as_ref(),
                ineligible.as_ref(),
                max_ttl,
            ));
            let ineligible = ineligible.or(failure.map(|failure| failure.cause));
            #[expect(deprecated, reason = "earlier programs read it")]
            NodePreflight {
                node: node.to_owned(),
                info,
                barred: ineligible.clone(),
                ineligible,
            }
        });
        let states: Vec<_> = states.collect();
        if nodes.len().is_multiple_of(2) {
            let (all, fewer) = (nodes.len(), nodes.len() - 1);
            warnings.push(format!(
                "{all} nodes survive no more failures than {fewer} would: use an odd number"
            ));
        }
        Preflight {
            nodes: states,
            warnings,
        }
    }

    /// Writes and deletes a key on each node that has sent its report. Each attempt has the node timeout.
    async fn try_writing(&self, reports: &Verdict) -> Verdict {
        let (shared, nodes) = (&self.shared, &self.shared.nodes);
        let key = owner_value(
            &format!("{}redlock-preflight", shared.prefix),
            nodes.rng.bytes(),
        );
        let claim = shared.claim(&Arc::from([key]), Access::Exclusive);
        // Unlike an acquire, a heal also reaches a node that does not vote yet.
        let heal = Request::Heal {
            claim: Arc::clone(&claim),
            ttl: TRIAL,
            token: FencingToken::ZERO,
        };
        let has_reported = |node: usize| matches!(reports.answers[node], Some(Ok(_)));
        let attempt = async || {
            let round = nodes.ask(|node| has_reported(node).then(|| heal.clone()));
            nodes
                .wait(
                    &round,
                    Until::Complete,
                    nodes.limits.node_timeout,
                    Duration::ZERO,
                )
                .await
        };
        let mut written = attempt().await;
        for _ in 1..ATTEMPTS {
            if written.answers.iter().any(Option::is_none) {
                let answers = written.answers.into_iter().zip(attempt().await.answers);
                written.answers = answers.map(|(earlier, later)| earlier.or(later)).collect();
            }
        }
        shared.release(&claim, Duration::ZERO, has_reported, None);
        written
    }
}

fn warnings_of(
    node: &str,
    info: &Result<Option<NodeInfo>, NodeFailure>,
    failure: Option<&NodeFailure>,
    ineligible: Option<&Cause>,
    max_ttl: Duration,
) -> Vec<String> {
    let info = match info {
        Err(failure) => return vec![failure.to_string()],
        Ok(info) => info.as_ref(),
    };
    let failed = failure.map(|failure| {
        let problem = if failure.cause == Cause::Timeout {
            "is too slow"
        } else {
            "refuses to write"
        };
        format!("does not vote, because it {problem}: {}", failure.detail)
    });
    let reason = failed.or_else(|| ineligible.map(|cause| format!("does not vote: {cause}")));
    let problems = reason.into_iter().chain(NodeInfo::problems(info, max_ttl));
    problems
        .map(|problem| format!("{node}: {problem}"))
        .collect()
}

impl fmt::Display for Preflight {
    /// Writes one line per node, then the warnings, then the problems that this check cannot detect.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.nodes {
            writeln!(f, "{node}")?;
        }
        for warning in &self.warnings {
            writeln!(f, "warning: {warning}")?;
        }
        f.write_str(
            "not visible from here: FLUSHALL, a fail-over behind one address, a proxy that keeps connections over a \
             restart, a clock stepped between a restart and our first contact",
        )
    }
}

impl fmt::Display for NodePreflight {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.info {
            Err(failure) => return failure.fmt(f),
            Ok(None) => write!(f, "{}: up, INFO not permitted", self.node)?,
            Ok(Some(info)) => {
                write!(
                    f,
                    "{}: {}",
                    self.node,
                    if info.role == Role::Master {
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
            Some(cause) => write!(f, "; does not vote: {cause}"),
            None => Ok(()),
        }
    }
}
