//! The turn of one contender on free locks.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cycles::cycles;
use super::figures::Figures;
use super::tasks::{Habit, tasks};
use crate::contender::{Contender, Kind};

/// The tasks of a turn.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Load {
    /// One task, which measures each of its locks.
    Lone,
    Many(Habit),
}

/// The turn of one contender.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Free {
    pub(crate) kind: Kind,
    pub(crate) load: Load,
    /// The number of tasks with [`Load::Many`].
    pub(crate) tasks: u32,
    pub(crate) time: Duration,
    /// Whether all URLs lead to one Redis Cluster.
    pub(crate) is_cluster: bool,
}

impl Free {
    /// Runs the turn in this process.
    pub(crate) async fn measure(self, contender: &Contender) -> anyhow::Result<Figures> {
        match self.load {
            Load::Lone => cycles(contender, self.time).await,
            Load::Many(habit) => tasks(contender, habit, self.tasks, self.time).await,
        }
    }
}
