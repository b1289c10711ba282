//! The scenes of the service, each with its contenders.

use std::time::Duration;

use crate::baskets::Shape;
use crate::contender::Contender::{self, Redlock, Resident, RowLock, WithoutLockNodes};

/// A deployment of the service, and its clients.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scene {
    /// The name on the command line.
    pub(crate) name: &'static str,
    pub(crate) contenders: &'static [Contender],
    pub(crate) instances: usize,
    /// The time that the network adds to each round trip between servers.
    pub(crate) distance: Option<Duration>,
    /// Whether the instances use TLS if the database offers it.
    pub(crate) allows_tls: bool,
    /// The number of records. A history has its own.
    pub(crate) records: u64,
    /// The number of clients over all instances.
    pub(crate) clients: usize,
    pub(crate) asks: Asks,
    pub(crate) shape: Shape,
    /// The orders that arrive each second. Without it, each client orders again as soon as it has
    /// its response.
    pub(crate) arrivals: Option<u32>,
    /// What happens to the writer during the warm-up. The clients use only the other instances.
    pub(crate) writer_fault: Option<WriterFault>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriterFault {
    Killed,
    /// Its round trips to the database take this long.
    FarFromDatabase(Duration),
}

/// What the clients of a scene ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Asks {
    /// The lines of an order by SKU, and then its payment with the same lines.
    PaidOrders,
    /// The same with `replace`.
    ReplacedOrders,
    /// The whole cart with `replace` after each of its items, and then its payment.
    GrowingCarts,
    /// A unit of one record, without an order.
    Units,
    /// The same, while consumers follow the change feed.
    FollowedUnits,
    /// The record, by its ids.
    ReadsByIds,
    /// The record, by its SKU.
    ReadsBySku,
}

/// A deployed shop that sells one article.
const HOT: Scene = Scene {
    name: "shop-hot",
    contenders: &[Redlock, WithoutLockNodes, RowLock],
    instances: 4,
    distance: Some(Duration::from_millis(1)),
    allows_tls: true,
    records: 1,
    clients: 256,
    asks: Asks::PaidOrders,
    shape: Shape::OneArticle,
    arrivals: None,
    writer_fault: None,
};

/// The mixed baskets of a web shop.
const WEB: Scene = Scene {
    name: "shop-web",
    records: 5_000,
    shape: Shape::Web,
    ..HOT
};

/// One record and one instance, with all servers on the loopback.
const HTTP: Scene = Scene {
    name: "http",
    contenders: &[Redlock, RowLock, Resident],
    instances: 1,
    distance: None,
    asks: Asks::Units,
    ..HOT
};

/// Every scene. A variant follows the scene that it is compared with.
pub(crate) const ALL: &[Scene] = &[
    HOT,
    Scene {
        name: "shop-hot-1",
        contenders: &[Redlock, WithoutLockNodes],
        instances: 1,
        ..HOT
    },
    Scene {
        instances: 8,
        ..HOT.variant("shop-hot-8")
    },
    Scene {
        arrivals: Some(100),
        writer_fault: Some(WriterFault::Killed),
        ..HOT.variant("shop-dead-writer")
    },
    Scene {
        arrivals: Some(100),
        writer_fault: Some(WriterFault::FarFromDatabase(Duration::from_millis(100))),
        ..HOT.variant("shop-slow-writer")
    },
    WEB,
    Scene {
        allows_tls: false,
        ..WEB.variant("shop-web-no-tls")
    },
    Scene {
        asks: Asks::ReplacedOrders,
        ..WEB.variant("shop-web-replace")
    },
    // A rate that leaves the processors time.
    Scene {
        name: "shop-steady",
        arrivals: Some(200),
        ..WEB
    },
    Scene {
        name: "shop-cold",
        shape: Shape::OneArticle,
        ..WEB
    },
    Scene {
        name: "shop-history",
        shape: Shape::History,
        clients: 64,
        ..HOT
    },
    Scene {
        instances: 1,
        distance: None,
        clients: 8,
        asks: Asks::GrowingCarts,
        shape: Shape::History,
        ..HOT.variant("shop-growing-carts")
    },
    // One buyer, so far from all servers that its latency is almost only its round trips.
    Scene {
        instances: 1,
        clients: 1,
        distance: Some(Duration::from_millis(20)),
        ..HOT.variant("shop-alone")
    },
    HTTP,
    Scene {
        asks: Asks::ReadsByIds,
        ..HTTP.variant("http-reads")
    },
    Scene {
        asks: Asks::ReadsBySku,
        ..HTTP.variant("http-reads-by-sku")
    },
    Scene {
        asks: Asks::FollowedUnits,
        clients: 64,
        ..HTTP.variant("feed")
    },
];

impl Scene {
    /// Whether buyers lock and pay whole orders.
    pub(crate) fn is_shop(&self) -> bool {
        matches!(
            self.asks,
            Asks::PaidOrders | Asks::ReplacedOrders | Asks::GrowingCarts
        )
    }

    /// The time before each measurement. The instances of a shop must connect over the network,
    /// and a failed writer must be replaced.
    pub(crate) fn warm_up(&self) -> Duration {
        if self.writer_fault.is_some() {
            return Duration::from_secs(16);
        }
        Duration::from_millis(if self.is_shop() { 1_500 } else { 700 })
    }

    /// The same scene under another name, with only the default setup.
    const fn variant(self, name: &'static str) -> Self {
        Self {
            name,
            contenders: &[Redlock],
            ..self
        }
    }
}
