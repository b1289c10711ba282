//! The scenes, and the contenders of each.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::contender::Contender;

/// A scene.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scene {
    /// The number of records.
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
    /// The number of records in each request.
    pub(crate) lines: usize,
    /// Whether every request has the first record.
    pub(crate) has_hot: bool,
    /// The fixed rate of requests, in percent of the possible rate. 0 if clients wait for answers.
    pub(crate) load: u64,
    /// What the clients ask for.
    pub(crate) asks: Asks,
    /// Whether each request is an order of its own, which gets holds.
    pub(crate) holds: bool,
    /// How far away the servers are, if the scene is a deployed shop. Its clients send whole orders.
    pub(crate) distance: Option<Distance>,
}

/// The time that the network adds to a round trip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Distance {
    /// To the database.
    pub(crate) database: Duration,
    /// To the lock nodes, to the Redis of the cache, and between instances.
    pub(crate) others: Duration,
}

impl Distance {
    const NEAR: Self = Self::everywhere(Duration::from_millis(1));
    const FAR_DATABASE: Self = Self {
        database: Duration::from_millis(5),
        ..Self::NEAR
    };
    /// So far that the latency of a request is almost only its round trips.
    const FAR: Self = Self::everywhere(Duration::from_millis(20));

    const fn everywhere(round_trip: Duration) -> Self {
        Self {
            database: round_trip,
            others: round_trip,
        }
    }
}

/// What the clients of a scene ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Asks {
    /// Units, of which there are enough.
    Orders,
    /// The same, and then the payment of each order in a second request.
    PaidOrders,
    /// Units for a new customer in each order, with a limit.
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
        lines: 1,
        has_hot: false,
        load: 0,
        asks: Asks::Orders,
        holds: false,
        distance: None,
    };
    /// The same with more clients.
    pub(crate) const HOT_CROWD: Self = Self {
        clients: 512,
        ..Self::HOT
    };
    /// 200 records, one instance.
    pub(crate) const MANY: Self = Self {
        records: 200,
        ..Self::HOT
    };
    /// One record, four instances.
    pub(crate) const HOT_FOUR: Self = Self {
        instances: 4,
        ..Self::HOT
    };
    /// One record, one client.
    pub(crate) const ALONE: Self = Self {
        clients: 1,
        ..Self::HOT
    };
    /// One record, one instance, for the usual length of bursts.
    pub(crate) const BURST: Self = Self {
        burst: true,
        ..Self::HOT
    };
    /// The same, written to the database afterwards.
    pub(crate) const BURST_BEHIND: Self = Self {
        behind: true,
        ..Self::BURST
    };
    /// One record, over HTTP.
    pub(crate) const HTTP: Self = Self {
        http: true,
        clients: 256,
        ..Self::HOT
    };
    /// The same when it is sold out.
    pub(crate) const HTTP_SOLD_OUT: Self = Self {
        asks: Asks::SoldOut,
        ..Self::HTTP
    };
    /// Reads of the same record.
    pub(crate) const HTTP_READS: Self = Self {
        asks: Asks::Reads,
        ..Self::HTTP
    };

    /// Baskets of three records: the same one in all baskets, and two of 200 others.
    pub(crate) const BASKETS: Self = Self {
        records: 201,
        lines: 3,
        has_hot: true,
        clients: 256,
        ..Self::HOT
    };
    /// The same over HTTP.
    pub(crate) const BASKETS_HTTP: Self = Self {
        http: true,
        ..Self::BASKETS
    };
    /// The same with holds: as baskets by ids, or as whole orders by SKU.
    pub(crate) const ORDERS_HTTP: Self = Self {
        holds: true,
        ..Self::BASKETS_HTTP
    };
    /// Baskets of three of 10,000 records.
    pub(crate) const BASKETS_COLD: Self = Self {
        records: 10_000,
        has_hot: false,
        ..Self::BASKETS
    };
    /// One record, requests arrive at half of the rate that is possible.
    pub(crate) const ARRIVALS: Self = Self {
        load: 50,
        clients: 256,
        ..Self::HOT
    };
    /// The same at nine tenths.
    pub(crate) const ARRIVALS_MANY: Self = Self {
        load: 90,
        ..Self::ARRIVALS
    };

    /// A deployed shop that sells one article.
    pub(crate) const SHOP_HOT: Self = Self {
        holds: true,
        distance: Some(Distance::NEAR),
        ..Self::HTTP
    };
    /// Each order also has one of 1,000 other articles.
    pub(crate) const SHOP_MIXED: Self = Self {
        records: 1_001,
        lines: 2,
        has_hot: true,
        ..Self::SHOP_HOT
    };
    /// Each order of the one article is paid.
    pub(crate) const SHOP_PAID: Self = Self {
        asks: Asks::PaidOrders,
        ..Self::SHOP_HOT
    };
    /// Each order of the one article has a customer and a limit.
    pub(crate) const SHOP_LIMITED: Self = Self {
        asks: Asks::LimitedOrders,
        ..Self::SHOP_HOT
    };
    /// Each order has one of 10,000 articles.
    pub(crate) const SHOP_COLD: Self = Self {
        records: 10_000,
        ..Self::SHOP_HOT
    };
    /// One article, with a distant database. The processors limit this scene less.
    pub(crate) const SHOP_FAR: Self = Self {
        distance: Some(Distance::FAR_DATABASE),
        ..Self::SHOP_HOT
    };
    /// One buyer who orders and pays. Its latencies give the number of round trips.
    pub(crate) const SHOP_ALONE: Self = Self {
        clients: 1,
        distance: Some(Distance::FAR),
        ..Self::SHOP_PAID
    };

    /// Every scene, with its name on the command line.
    pub(crate) const ALL: [(&str, Self); 23] = [
        ("shop-hot", Self::SHOP_HOT),
        ("shop-mixed", Self::SHOP_MIXED),
        ("shop-paid", Self::SHOP_PAID),
        ("shop-limited", Self::SHOP_LIMITED),
        ("shop-cold", Self::SHOP_COLD),
        ("shop-far", Self::SHOP_FAR),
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
        ("baskets", Self::BASKETS),
        ("baskets-http", Self::BASKETS_HTTP),
        ("orders-http", Self::ORDERS_HTTP),
        ("baskets-cold", Self::BASKETS_COLD),
        ("arrivals-50", Self::ARRIVALS),
        ("arrivals-90", Self::ARRIVALS_MANY),
    ];

    /// The number of clients in each instance. `clients` replaces that of the scene, except for a single client.
    pub(super) fn clients_in_each(self, clients: Option<usize>) -> usize {
        let clients = clients.filter(|_| self.clients > 1).unwrap_or(self.clients);
        (clients / self.instances).max(1)
    }

    /// Whether the scene runs with each number of instances of the plan.
    pub(super) fn scales(self) -> bool {
        self.distance.is_some() && self.clients > 1
    }

    /// Whether this contender gets whole orders by SKU.
    pub(super) fn has_whole_orders(self, contender: Contender) -> bool {
        let whole_orders = [Contender::WholeOrders, Contender::BaselineWholeOrders];
        self.distance.is_some() || whole_orders.contains(&contender)
    }

    /// Whether this contender takes part in the scene.
    pub(super) fn has(self, contender: Contender) -> bool {
        // The program to compare with may not know limits.
        if self.asks == Asks::LimitedOrders {
            return [Contender::Redlock, Contender::RowLock].contains(&contender);
        }
        if self.distance.is_some() {
            let contenders = [Contender::Redlock, Contender::Baseline, Contender::RowLock];
            return contenders.contains(&contender);
        }
        let orders_one_record = self.lines == 1 && self.asks == Asks::Orders;
        let is_closed_loop = self.load == 0 && !self.burst;
        let is_plain = orders_one_record && is_closed_loop && !self.http && self != Self::HOT_CROWD;
        match contender {
            Contender::Redlock => true,
            Contender::RowLock => !self.burst && !self.holds && self.asks == Asks::Orders,
            Contender::Resident => {
                is_plain || self.burst || [Self::HTTP, Self::HTTP_SOLD_OUT].contains(&self)
            }
            Contender::ConditionalUpdate => is_plain,
            Contender::UnitRows => self == Self::HOT,
            Contender::WholeOrders | Contender::BaselineWholeOrders => self.holds,
            Contender::Baseline => self.http,
            Contender::BareAxum => [Self::HTTP, Self::HTTP_READS].contains(&self),
        }
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.distance.is_some() {
            write!(f, "orders of {}, ", self.lines)?;
        } else if self.lines > 1 {
            write!(f, "baskets of {}, ", self.lines)?;
        }
        match self.records {
            records if self.has_hot => {
                write!(f, "one record in all of them, {} others", records - 1)?;
            }
            1 => f.write_str("one record")?,
            records => write!(f, "{records} records")?,
        }
        if self.burst {
            f.write_str(", a burst")?;
        }
        if self.behind {
            f.write_str(", written back afterwards")?;
        }
        if let Some(distance) = self.distance {
            write!(f, ", {distance}")?;
        } else if self.holds {
            f.write_str(", with holds, over HTTP")?;
        } else if self.http {
            f.write_str(", over HTTP")?;
        }
        match self.asks {
            Asks::Orders => {}
            Asks::PaidOrders => f.write_str(", with payments")?,
            Asks::LimitedOrders => f.write_str(", with a limit for each customer")?,
            Asks::SoldOut => f.write_str(", sold out")?,
            Asks::Reads => f.write_str(", reads")?,
        }
        if self.load > 0 {
            write!(f, ", arrivals at {} %", self.load)?;
        }
        if self.instances > 1 {
            write!(f, ", {} instances", self.instances)?;
        }
        match self.clients {
            CLIENTS => Ok(()),
            1 => f.write_str(", one client"),
            clients => write!(f, ", {clients} clients"),
        }
    }
}

impl fmt::Display for Distance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.database == self.others {
            write!(f, "servers {:?} away", self.others)
        } else {
            write!(f, "database {:?} away", self.database)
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
