//! What a run measures, and on which servers.

use std::time::Duration;

use super::contender::Contender;
use super::scene::Scene;

/// The warm-up before each turn.
pub(super) const WARM_UP: Duration = Duration::from_millis(700);

/// Time limit for writing resident orders to the database.
pub(super) const DRAIN: Duration = Duration::from_secs(120);

/// The plan of a run.
#[derive(Debug, Clone)]
pub(crate) struct Plan {
    /// The URL of a MySQL or MariaDB database. Records are created in it, and stay there.
    pub(crate) database: String,
    /// The URLs of the lock nodes, for contenders that take leases.
    pub(crate) nodes: Vec<String>,
    /// The URL of the Redis for resident records.
    pub(crate) redis: String,
    /// The contenders.
    pub(crate) contenders: Vec<Contender>,
    /// The scenes.
    pub(crate) scenes: Vec<Scene>,
    /// The number of clients over all instances, if it replaces that of the scenes.
    pub(crate) clients: Option<usize>,
    /// The number of rounds.
    pub(crate) rounds: usize,
    /// The length of each turn, after the warm-up.
    pub(crate) measured: Duration,
    /// The length of bursts.
    pub(crate) burst: Duration,
}

impl Plan {
    /// The length of a turn in this scene.
    pub(super) fn length(&self, scene: Scene) -> Duration {
        if scene.burst {
            self.burst
        } else {
            self.measured
        }
    }
}
