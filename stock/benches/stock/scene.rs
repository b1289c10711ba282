//! The scenes, and the contenders of each.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::baskets::Shape;
use super::contender::Contender;

/// A scene.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scene {
    /// The number of records. A history has its own.
    pub(crate) records: u64,
    /// The number of instances.
    pub(crate) instances: usize,
    /// The number of clients over all instances.
    pub(crate) clients: usize,
    /// Whether the scene is a burst. Then the bench also waits until the database has all orders.
    pub(crate) burst: bool,
    /// Whether clients use HTTP.
    pub(crate) http: bool,
    /// Whether the database may lag behind during the scene.
    pub(crate) behind: bool,
    pub(crate) shape: Shape,
    /// The orders that arrive each second. 0 if each client orders again as soon as it has its response.
    pub(crate) arrivals: u32,
    /// What the clients ask for.
    pub(crate) asks: Asks,
    /// The time that the network adds to each round trip, if the scene is a deployed shop.
    pub(crate) distance: Option<Duration>,
}

/// What the clients of a scene ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Asks {
    /// A unit of one record, without an order.
    Units,
    /// The lines of an order by SKU, and then its payment with the same lines.
    PaidOrders,
    /// The same for a new customer in each order, with a limit.
    LimitedOrders,
    /// Units of a record that has none.
    SoldOut,
    /// The record, which the cache has.
    Reads,
}

/// The usual number of clients.
pub(super) const CLIENTS: usize = 64;

impl Scene {
    /// One record, one instance.
    pub(crate) const HOT: Self = Self {
        records: 1,
        instances: 1,
        clients: CLIENTS,
        burst: false,
        http: false,
        behind: false,
        shape: Shape::OneArticle,
        arrivals: 0,
        asks: Asks::Units,
        distance: None,
    };
    /// The same with more clients.
    const HOT_CROWD: Self = Self {
        clients: 512,
        ..Self::HOT
    };
    /// 200 records, one instance.
    const MANY: Self = Self {
        records: 200,
        ..Self::HOT
    };
    /// One record, four instances.
    const HOT_FOUR: Self = Self {
        instances: 4,
        ..Self::HOT
    };
    /// One record, one client.
    const ALONE: Self = Self {
        clients: 1,
        ..Self::HOT
    };
    /// One record, one instance, for the usual length of bursts.
    const BURST: Self = Self {
        burst: true,
        ..Self::HOT
    };
    /// The same, written to the database afterwards.
    const BURST_BEHIND: Self = Self {
        behind: true,
        ..Self::BURST
    };
    /// One record, over HTTP.
    const HTTP: Self = Self {
        http: true,
        clients: 256,
        ..Self::HOT
    };
    /// The same when it is sold out.
    const HTTP_SOLD_OUT: Self = Self {
        asks: Asks::SoldOut,
        ..Self::HTTP
    };
    /// Reads of the same record.
    const HTTP_READS: Self = Self {
        asks: Asks::Reads,
        ..Self::HTTP
    };

    /// A deployed shop that sells one article.
    pub(crate) const SHOP_HOT: Self = Self {
        asks: Asks::PaidOrders,
        distance: Some(Duration::from_millis(1)),
        ..Self::HTTP
    };
    /// Each order of the one article has a customer and a limit.
    const SHOP_LIMITED: Self = Self {
        asks: Asks::LimitedOrders,
        ..Self::SHOP_HOT
    };
    /// Each order has one of the sizes of a product.
    const SHOP_SIZES: Self = Self {
        records: 24,
        ..Self::SHOP_HOT
    };
    /// Each order has one of many articles.
    pub(super) const SHOP_COLD: Self = Self {
        records: 5_000,
        ..Self::SHOP_HOT
    };
    /// The mixed baskets of a web shop.
    pub(super) const SHOP_WEB: Self = Self {
        shape: Shape::Web,
        ..Self::SHOP_COLD
    };
    /// The same at a rate that leaves the processors time.
    const SHOP_STEADY: Self = Self {
        arrivals: 200,
        ..Self::SHOP_WEB
    };
    /// The orders of a real shop.
    const SHOP_HISTORY: Self = Self {
        shape: Shape::History,
        clients: CLIENTS,
        ..Self::SHOP_HOT
    };
    /// One buyer, so far from all servers that its latency is almost only its round trips.
    const SHOP_ALONE: Self = Self {
        clients: 1,
        distance: Some(Duration::from_millis(20)),
        ..Self::SHOP_HOT
    };

    /// Every scene, with its name on the command line.
    pub(crate) const ALL: [(&str, Self); 18] = [
        ("shop-hot", Self::SHOP_HOT),
        ("shop-limited", Self::SHOP_LIMITED),
        ("shop-sizes", Self::SHOP_SIZES),
        ("shop-cold", Self::SHOP_COLD),
        ("shop-web", Self::SHOP_WEB),
        ("shop-steady", Self::SHOP_STEADY),
        ("shop-history", Self::SHOP_HISTORY),
        ("shop-alone", Self::SHOP_ALONE),
        ("hot", Self::HOT),
        ("hot-512", Self::HOT_CROWD),
        ("many", Self::MANY),
        ("hot-4", Self::HOT_FOUR),
        ("alone", Self::ALONE),
        ("burst", Self::BURST),
        ("burst-behind", Self::BURST_BEHIND),
        ("http", Self::HTTP),
        ("http-sold-out", Self::HTTP_SOLD_OUT),
        ("http-reads", Self::HTTP_READS),
    ];

    /// The number of clients in each instance. `clients` replaces that of the scene, except for a single client.
    pub(super) fn clients_in_each(self, clients: Option<usize>) -> usize {
        let clients = clients.filter(|_| self.clients > 1).unwrap_or(self.clients);
        (clients / self.instances).max(1)
    }

    /// Whether buyers lock and pay whole orders, at instances whose servers are at a distance.
    pub(super) fn is_shop(self) -> bool {
        self.distance.is_some()
    }

    /// Whether the scene runs with each number of instances of the plan.
    pub(super) fn scales(self) -> bool {
        self.is_shop() && self.clients > 1
    }

    /// Whether this contender takes part in the scene.
    pub(super) fn has(self, contender: Contender) -> bool {
        let is_plain = !self.burst && !self.http && self != Self::HOT_CROWD;
        match contender {
            Contender::Redlock => true,
            Contender::RowLock => self.is_shop() || (!self.burst && self.asks == Asks::Units),
            Contender::WithoutLockNodes | Contender::WithoutTls => self.is_shop(),
            Contender::Replace => self.shape == Shape::Web && self.arrivals == 0,
            Contender::Resident => {
                is_plain || self.burst || [Self::HTTP, Self::HTTP_SOLD_OUT].contains(&self)
            }
            Contender::ConditionalUpdate => is_plain,
            Contender::UnitRows => self == Self::HOT,
            Contender::Baseline => self.http,
            Contender::BareAxum => [Self::HTTP, Self::HTTP_READS].contains(&self),
        }
    }
}

/// The name on the command line, and the number of instances if it is not the scene's own.
impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let instances = if self.scales() { 1 } else { self.instances };
        let unscaled = Self { instances, ..*self };
        let named = Self::ALL.iter().find(|(_, scene)| *scene == unscaled);
        f.write_str(named.ok_or(fmt::Error)?.0)?;
        match self.instances {
            1 if self.scales() => f.write_str(", 1 instance"),
            instances if self.scales() => write!(f, ", {instances} instances"),
            _ => Ok(()),
        }
    }
}

impl FromStr for Scene {
    type Err = InvalidScene;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find_map(|(known, scene)| (known == name).then_some(scene))
            .ok_or(InvalidScene)
    }
}

/// The error for an unknown scene.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected one of {}", Scene::ALL.map(|(name, _)| name).join(", "))]
pub(crate) struct InvalidScene;
