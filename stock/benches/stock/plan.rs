//! What a run measures, and on which servers.

use std::path::PathBuf;
use std::time::Duration;

use super::baskets::History;
use super::contender::Contender;
use super::scene::Scene;

/// The warm-up before each turn.
pub(super) const WARM_UP: Duration = Duration::from_millis(700);

/// The same in a shop, whose instances must connect over the network.
pub(super) const SHOP_WARM_UP: Duration = Duration::from_millis(1_500);

/// Time limit for writing resident orders to the database.
pub(super) const DRAIN: Duration = Duration::from_secs(120);

/// The warm-up before each turn of this scene.
pub(super) fn warm_up(scene: Scene) -> Duration {
    if scene.is_shop() {
        SHOP_WARM_UP
    } else {
        WARM_UP
    }
}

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
    /// Another program `stock`, which takes part in the scenes over HTTP.
    pub(crate) baseline: Option<PathBuf>,
    /// The orders of the scene `shop-history`.
    pub(crate) history: History,
    /// The numbers of instances of a shop.
    pub(crate) instances: Vec<usize>,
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
    /// The turns of one round. Those of a shop differ in their number of instances too.
    pub(super) fn round(&self, scene: Scene, has_tls: bool) -> Vec<(Scene, Contender)> {
        let mut sizes = vec![scene.instances];
        if scene.scales() {
            sizes.clone_from(&self.instances);
        }
        let mut contenders = self.contenders.clone();
        contenders.extend(self.baseline.as_ref().map(|_| Contender::Baseline));
        contenders.retain(|it| scene.has(*it) && (has_tls || *it != Contender::WithoutTls));
        let mut turns = Vec::new();
        for instances in sizes {
            let scene = Scene { instances, ..scene };
            turns.extend(contenders.iter().map(|contender| (scene, *contender)));
        }
        turns
    }

    /// The length of a turn in this scene.
    pub(super) fn length(&self, scene: Scene) -> Duration {
        if scene.burst {
            self.burst
        } else {
            self.measured
        }
    }
}
