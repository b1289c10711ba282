//! The orders to an instance, and its result: lines of JSON.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Plan;
use super::contender::Contender;
use super::times::Times;
use stock::settings::RepositoryKind;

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
    /// The number of consumers of the change feed.
    pub(crate) consumers: usize,
    /// Whether each request is an order of its own, which gets holds.
    pub(crate) holds: bool,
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
        consumers: 0,
        holds: false,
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
    /// One record, two instances.
    pub(crate) const HOT_TWO: Self = Self {
        instances: 2,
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
        ..Self::HOT
    };
    /// The same, while three consumers follow the change feed.
    pub(crate) const HTTP_CHANGES: Self = Self {
        consumers: 3,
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
    /// Baskets in two instances.
    pub(crate) const BASKETS_TWO: Self = Self {
        instances: 2,
        ..Self::BASKETS
    };
    /// The same in four instances.
    pub(crate) const BASKETS_FOUR: Self = Self {
        instances: 4,
        ..Self::BASKETS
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

    /// Every scene, with its name on the command line.
    pub(crate) const ALL: [(&str, Self); 18] = [
        ("hot", Self::HOT),
        ("hot-512", Self::HOT_CROWD),
        ("many", Self::MANY),
        ("hot-2", Self::HOT_TWO),
        ("hot-4", Self::HOT_FOUR),
        ("alone", Self::ALONE),
        ("burst", Self::BURST),
        ("burst-behind", Self::BURST_BEHIND),
        ("http", Self::HTTP),
        ("http-changes", Self::HTTP_CHANGES),
        ("baskets", Self::BASKETS),
        ("baskets-http", Self::BASKETS_HTTP),
        ("orders-http", Self::ORDERS_HTTP),
        ("baskets-2", Self::BASKETS_TWO),
        ("baskets-4", Self::BASKETS_FOUR),
        ("baskets-cold", Self::BASKETS_COLD),
        ("arrivals-50", Self::ARRIVALS),
        ("arrivals-90", Self::ARRIVALS_MANY),
    ];

    /// The number of clients in each instance. `clients` replaces that of the scene, except for a single client.
    pub(super) fn clients_in_each(self, clients: Option<usize>) -> usize {
        let clients = clients.filter(|_| self.clients > 1).unwrap_or(self.clients);
        (clients / self.instances).max(1)
    }

    /// Whether this contender takes part in the scene.
    pub(super) fn has(self, contender: Contender) -> bool {
        let is = |kinds: [RepositoryKind; 2]| kinds.map(Contender::Repository).contains(&contender);
        match self {
            Self { holds: true, .. } => [
                Contender::Repository(RepositoryKind::Redlock),
                Contender::WholeOrders,
            ]
            .contains(&contender),
            _ if contender == Contender::WholeOrders => false,
            Self::HOT => true,
            _ if contender == Contender::UnitRows => false,
            Self { burst: true, .. } => is([RepositoryKind::Redlock, RepositoryKind::Resident]),
            Self { http: true, .. }
            | Self { lines: 2.., .. }
            | Self { load: 1.., .. }
            | Self::HOT_CROWD => is([RepositoryKind::Redlock, RepositoryKind::RowLock]),
            _ => true,
        }
    }

    /// The length of a turn.
    pub(super) fn measured(self, plan: &Plan) -> Duration {
        if self.burst {
            plan.burst
        } else {
            plan.measured
        }
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lines > 1 {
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
        if self.holds {
            f.write_str(", with holds")?;
        }
        if self.http {
            f.write_str(", over HTTP")?;
        }
        if self.consumers > 0 {
            write!(f, ", {} consumers of changes", self.consumers)?;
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

/// The first line that an instance reads.
#[derive(Serialize, Deserialize)]
pub(super) struct Orders {
    pub(super) database: String,
    pub(super) nodes: Vec<String>,
    /// The Redis for resident records.
    pub(super) redis: Option<String>,
    /// Whether restarted lock nodes do not vote at first.
    pub(super) quarantine: bool,
    pub(super) contender: Contender,
    /// Whether clients go over HTTP.
    pub(super) http: bool,
    /// How many consumers follow the change feed.
    pub(super) consumers: usize,
    /// Whether each request is an order of its own.
    pub(super) holds: bool,
    /// How far the database may lag behind with resident records.
    pub(super) lag_ms: u64,
    /// The variants, all in warehouse 0.
    pub(super) variants: Vec<u64>,
    /// The number of records in each request.
    pub(super) lines: usize,
    /// Whether every request has the first record.
    pub(super) has_hot: bool,
    /// The number of requests a second. 0 if clients wait for answers.
    pub(super) arrivals: u64,
    pub(super) clients: usize,
    pub(super) warm_up_ms: u64,
    pub(super) measured_ms: u64,
}

/// The last line that an instance writes.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    /// The latencies of the requests that were answered during the measurement.
    pub(super) times: Times,
    /// Requests that were carried out, including those before and after the measurement.
    pub(super) done: u64,
    /// Requests with an unknown outcome.
    pub(super) unknown: u64,
    /// Failed requests, and the error of the first one.
    pub(super) failed: u64,
    /// How long the database then needed to get all orders.
    pub(super) drained_ms: u64,
    pub(super) error: Option<String>,
}

impl Record {
    pub(super) fn new() -> Self {
        Self {
            times: Times::new(),
            done: 0,
            unknown: 0,
            failed: 0,
            drained_ms: 0,
            error: None,
        }
    }

    /// Adds the figures of another client.
    pub(super) fn add(&mut self, other: Self) {
        self.times.add(&other.times);
        self.done += other.done;
        self.unknown += other.unknown;
        self.failed += other.failed;
        self.error = self.error.take().or(other.error);
    }
}
