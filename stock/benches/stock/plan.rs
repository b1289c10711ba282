//! What the clients of a turn do.

use std::time::Duration;

use crate::baskets::Baskets;
use crate::scene::Scene;

pub(crate) struct Plan {
    pub(crate) scene: Scene,
    /// The variants of the articles, all in warehouse 0.
    pub(crate) variants: Vec<u64>,
    pub(crate) baskets: Baskets,
    /// The time after the warm-up.
    pub(crate) length: Duration,
}
