//! The state of a lock in one line, for `inspect` and `release`.

use std::collections::BTreeSet;
use std::fmt;

use futures_util::future::join_all;
use redlock::internals::join_failures;
use redlock::{Cause, Inspection, LockState, MAX_ANY_NAMES, Redlock};

use crate::output::{self, FatalError};

/// The state of a lock, combined from the replies of all nodes.
#[derive(Debug)]
pub(crate) enum LockSummary {
    /// A quorum of nodes has the same value.
    Held {
        value: Vec<u8>,
        /// The owners, if the lock is shared.
        readers: BTreeSet<String>,
        holding_nodes: usize,
        total_nodes: usize,
    },
    /// So many nodes have a key that may be application data that no client can reach a quorum.
    Data { never_expires: bool },
    /// No value is on a quorum of nodes.
    Free {
        /// How many nodes have some value.
        values: usize,
        /// The slots under this name that `run --slots` currently holds.
        slots: Vec<usize>,
    },
    /// The state cannot be determined without the nodes that failed.
    Unknown {
        responded: usize,
        total_nodes: usize,
    },
}

/// Whether to show the value of a key that may be application data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DataVisibility {
    Hide,
    Show,
}

impl DataVisibility {
    pub(crate) fn from_flag(include_data: bool) -> Self {
        if include_data { Self::Show } else { Self::Hide }
    }
}

impl LockSummary {
    /// Inspects the lock `name`. An invalid name is an error.
    pub(crate) async fn read(
        redlock: &Redlock,
        name: &str,
        data: DataVisibility,
    ) -> Result<(Self, Inspection), FatalError> {
        let inspection = redlock.inspect(name).await;
        let mut failures = inspection.failures().into_iter();
        if let Some(invalid) = failures.find(|failure| failure.cause == Cause::InvalidResource) {
            return Err(FatalError::usage(invalid.detail));
        }
        let mut summary = Self::from_inspection(&inspection, data);
        if let Self::Free { slots, .. } = &mut summary {
            *slots = held_slots(redlock, name).await;
        }
        Ok((summary, inspection))
    }

    fn from_inspection(inspection: &Inspection, data: DataVisibility) -> Self {
        let total_nodes = inspection.nodes.len();
        let states = || inspection.nodes.iter().map(|node| &node.state);
        if data == DataVisibility::Hide
            && inspection.has_quorum()
            && inspection.is_blocked_by_data()
        {
            return Self::Data {
                never_expires: inspection.is_blocked_forever(),
            };
        }
        if let Some(value) = inspection.value() {
            return Self::Held {
                value: value.to_vec(),
                readers: states().flat_map(|state| state.readers()).collect(),
                holding_nodes: states()
                    .filter(|state| state.value() == Some(value))
                    .count(),
                total_nodes,
            };
        }
        if inspection.state() == LockState::Free {
            return Self::Free {
                values: states().filter_map(|state| state.value()).count(),
                slots: Vec::new(),
            };
        }
        let responded = total_nodes - inspection.failures().len();
        Self::Unknown {
            responded,
            total_nodes,
        }
    }
}

/// Returns the slots of `name` that are held. This checks every possible slot instead of using
/// `SCAN`, which needs an extra permission and is slow on large servers.
async fn held_slots(redlock: &Redlock, name: &str) -> Vec<usize> {
    let held = async |slot: usize| {
        let state = redlock.watch(format!("{name}:{slot}")).changed().await;
        state.owner().map(|_| slot)
    };
    let slots = join_all((0..MAX_ANY_NAMES).map(held)).await;
    slots.into_iter().flatten().collect()
}

impl fmt::Display for LockSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Held {
                value,
                readers,
                holding_nodes,
                total_nodes,
            } => {
                let readers: Vec<_> = readers.iter().map(String::as_str).collect();
                let holder = match readers[..] {
                    [] => output::escape_value(value),
                    _ => format!("readers ({})", readers.join(", ")),
                };
                write!(
                    f,
                    "held by {holder} on {holding_nodes} of {total_nodes} nodes"
                )
            }
            Self::Data { never_expires } => write!(
                f,
                "the key {}, so it may be another library's lock, or data; --include-data shows \
                 its value. If it is data, use --key-prefix to separate locks from data",
                output::describe_data_key(*never_expires)
            ),
            Self::Free { slots, .. } if !slots.is_empty() => {
                let slots: Vec<_> = slots.iter().map(ToString::to_string).collect();
                write!(
                    f,
                    "free, but these slots are held: {}. Each is a separate lock named NAME:SLOT, \
                     and `redlock list NAME:` shows their owners",
                    slots.join(", ")
                )
            }
            Self::Free { values: 0, .. } => f.write_str("free"),
            Self::Free { values, .. } => write!(
                f,
                "free: no client holds a quorum (the keys on {values} nodes are from an attempt in \
                 progress, or left over)"
            ),
            Self::Unknown {
                responded,
                total_nodes,
            } => write!(
                f,
                "unknown: {responded} of {total_nodes} nodes responded, which is not enough to \
                 tell who has a quorum"
            ),
        }
    }
}

/// Fails if too few nodes responded. The error names each failed node and the cause.
pub(crate) fn require_quorum(inspection: &Inspection) -> Result<(), FatalError> {
    if inspection.has_quorum() {
        return Ok(());
    }
    let failures = inspection.failures();
    let message = format!(
        "no quorum of lock nodes responded: {}",
        join_failures(&failures)
    );
    Err(FatalError::unavailable(message).with_failed_nodes(&failures))
}
