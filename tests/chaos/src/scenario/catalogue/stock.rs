//! The scenarios of stock.

mod new_nodes;
mod no_quorum;
mod plans;
mod writer;

use std::time::Duration;

use super::super::load::LoadStage;
use super::super::stock::{Instance, StockStage, StockWorld, Work};
use super::super::world::Servers;
use super::super::{Scenario, Stage};
use super::{anywhere, containers};
use crate::faults::clock;
use crate::invariants::Invariant::{
    self, Checkout, ExactlyOnce, Holds, Losses, NothingNegative, OrdersOnce, Payments,
    RealTimeOrder, Recovery, StaleWrites, Sums, WholeOrders,
};
use crate::plan::Step;

const STOCK: &[Invariant] = &[
    StaleWrites,
    NothingNegative,
    Sums,
    ExactlyOnce,
    RealTimeOrder,
    Recovery,
];

/// For scenarios with orders, whose holds expire.
const HOLDS: &[Invariant] = &[
    StaleWrites,
    NothingNegative,
    Sums,
    ExactlyOnce,
    RealTimeOrder,
    Holds,
    Recovery,
];

/// For scenarios with the checkout that the manual advises.
const CHECKOUTS: &[Invariant] = &[
    StaleWrites,
    NothingNegative,
    Sums,
    ExactlyOnce,
    RealTimeOrder,
    Holds,
    Checkout,
    Recovery,
];

/// For scenarios in which Redis accepts orders. They are written later and together, so their order
/// in the log differs from that of the answers.
const ORDERS: &[Invariant] = &[StaleWrites, NothingNegative, Sums, OrdersOnce, Recovery];

/// For scenarios in which the Redis of resident records loses its data. Versions may then differ
/// from earlier answers.
const FORGETTING: &[Invariant] = &[StaleWrites, NothingNegative, Sums, Losses, Recovery];

/// For whole orders.
const WHOLE: &[Invariant] = &[
    StaleWrites,
    NothingNegative,
    Sums,
    ExactlyOnce,
    RealTimeOrder,
    Holds,
    WholeOrders,
    Recovery,
];

/// For whole orders of which Redis accepts some.
const WHOLE_RESIDENT: &[Invariant] = &[
    StaleWrites,
    NothingNegative,
    Sums,
    OrdersOnce,
    Holds,
    WholeOrders,
    Recovery,
];

/// The service as in production.
const SERVICE: Instance = Instance::Service("redlock");

/// The same with row locks alone.
const ROW_LOCK: Instance = Instance::Service("row-lock");

/// The same with resident records.
const RESIDENT: Instance = Instance::Service("resident");

const SECOND: Duration = Duration::from_secs(1);

fn stage(plan: fn(&StockWorld, u64, Duration) -> Vec<Step>) -> StockStage {
    StockStage {
        nodes: 5,
        servers: Servers::Forgetful,
        quarantine: true,
        node_links: false,
        levels: None,
        container: false,
        link: false,
        instances: &[SERVICE, SERVICE],
        settings: &[],
        failpoints: &[],
        buyers: 16,
        loyal_buyers: 0,
        records: 3,
        opening: 50,
        work: Work::Everything,
        settles: None,
        paced: false,
        plan,
    }
}

/// Two services that start at once. Their nodes keep their data, so there is no quarantine.
fn services(plan: fn(&StockWorld, u64, Duration) -> Vec<Step>) -> StockStage {
    StockStage {
        servers: Servers::Durable,
        quarantine: false,
        ..stage(plan)
    }
}

/// Two services that are paused at chosen points. A pause outlasts their leases, and sometimes
/// their sessions in the database.
fn pausing(plan: fn(&StockWorld, u64, Duration) -> Vec<Step>) -> StockStage {
    StockStage {
        // No lock node restarts.
        quarantine: false,
        settings: &[("STOCK_LOCK_TTL", "2")],
        failpoints: &["sessions-end-with-lock-ttl"],
        // The running instance must still get requests when the paused one's leases are over.
        loyal_buyers: 4,
        ..stage(plan)
    }
}

fn scenario(name: &'static str, about: &'static str, seconds: u64, stage: StockStage) -> Scenario {
    let (length, holds) = (Duration::from_secs(seconds), STOCK);
    Scenario {
        name,
        about,
        length,
        holds,
        stage: Stage::Stock(stage),
        needs: anywhere,
    }
}

/// Checkouts and single operations at two services. Their leases are short, so that a round
/// outlasts several.
fn checkouts(
    name: &'static str,
    about: &'static str,
    seconds: u64,
    mut stage: StockStage,
) -> Scenario {
    // The default guard is ten seconds even with shorter leases, because another instance may have
    // the default time.
    stage.settings = if stage.quarantine {
        &[("STOCK_LOCK_TTL", "2"), ("REDLOCK_RESTART_GUARD", "3")]
    } else {
        &[("STOCK_LOCK_TTL", "2")]
    };
    stage.work = Work::Checkouts;
    // So few units that the records sell out at once, also on a slow machine.
    stage.opening = 10;
    Scenario {
        holds: CHECKOUTS,
        ..scenario(name, about, seconds, stage)
    }
}

/// Whole orders, with so few units that warehouses run out.
fn whole_orders(
    name: &'static str,
    about: &'static str,
    seconds: u64,
    holds: &'static [Invariant],
    mut stage: StockStage,
) -> Scenario {
    stage.work = Work::WholeOrders;
    stage.opening = 20;
    Scenario {
        holds,
        ..scenario(name, about, seconds, stage)
    }
}

pub(super) fn all() -> Vec<Scenario> {
    vec![
        scenario(
            "stock-headline",
            "two `stock serve` on five nodes, 16 buyers over HTTP: a hung node, a dead one, an instance paused for 14 s, an \
             instance killed",
            28,
            StockStage {
                work: Work::Lock,
                records: 1,
                opening: 1_000_000,
                ..stage(plans::headline)
            },
        ),
        checkouts(
            "stock-nodes",
            "up to two of five lock nodes die, hang or forget",
            8,
            stage(plans::nodes),
        ),
        checkouts(
            "stock-cut-off",
            "up to two of five lock nodes are cut off from all instances, in one direction or both",
            10,
            StockStage {
                node_links: true,
                ..stage(plans::cut_off)
            },
        ),
        checkouts(
            "stock-database",
            "the database is killed in the middle of COMMITs, and hangs",
            12,
            StockStage {
                paced: true,
                ..stage(plans::database)
            },
        ),
        checkouts(
            "stock-cut",
            "COMMITs never arrive, answers to them are lost, connections break; only one instance has the shared cache",
            10,
            StockStage {
                instances: &[Instance::Cached, SERVICE],
                link: true,
                settles: Some(plans::cut_commit),
                paced: true,
                ..stage(plans::cut)
            },
        ),
        scenario(
            "stock-commit",
            "the database of two `stock serve` dies while COMMITs are under way, whose outcomes are looked up later",
            10,
            StockStage {
                work: Work::Changes,
                settles: Some(plans::kill_in_commit),
                ..services(plans::commit)
            },
        ),
        Scenario {
            holds: HOLDS,
            ..scenario(
                "stock-holds",
                "orders are paid or end after a second, while the database, lock nodes and an instance die and hang",
                14,
                StockStage {
                    opening: 500,
                    work: Work::Orders,
                    ..services(plans::holds)
                },
            )
        },
        whole_orders(
            "stock-orders",
            "whole orders, extensions and removals, each sent to two `stock serve` at once, under the faults of stock-holds",
            14,
            WHOLE,
            services(plans::holds),
        ),
        whole_orders(
            "stock-orders-mixed",
            "the same requests to an instance with leases and one with row locks, both paused and killed",
            10,
            WHOLE,
            StockStage {
                instances: &[SERVICE, ROW_LOCK],
                ..pausing(plans::mixed)
            },
        ),
        whole_orders(
            "stock-orders-resident",
            "the same requests to two resident instances, under the faults of stock-resident",
            12,
            WHOLE_RESIDENT,
            StockStage {
                // Half of these requests end a residence. On few records, all shops would wait for
                // the same loads.
                records: 16,
                levels: Some(Servers::Durable),
                instances: &[RESIDENT, RESIDENT],
                ..services(plans::resident)
            },
        ),
        Scenario {
            holds: ORDERS,
            ..scenario(
                "stock-resident",
                "orders are taken in a Redis that keeps what it has; it, the database and instances die and hang",
                12,
                StockStage {
                    levels: Some(Servers::Durable),
                    instances: &[RESIDENT, RESIDENT],
                    ..services(plans::resident)
                },
            )
        },
        Scenario {
            holds: FORGETTING,
            ..scenario(
                "stock-forgetful",
                "orders are taken in a Redis that forgets: lost is what was answered a moment before, and nothing else. At first, \
                 the lock nodes have no quorum",
                13,
                StockStage {
                    levels: Some(Servers::Forgetful),
                    instances: &[RESIDENT, RESIDENT],
                    work: Work::Changes,
                    ..services(plans::forgetful)
                },
            )
        },
        Scenario {
            holds: &[
                StaleWrites,
                NothingNegative,
                Sums,
                ExactlyOnce,
                Holds,
                Payments,
                Recovery,
            ],
            ..scenario(
                "stock-no-quorum",
                "orders are paid at an instance with leases and one with row locks, while the lock nodes have no quorum",
                10,
                StockStage {
                    nodes: 3,
                    instances: &[SERVICE, ROW_LOCK],
                    opening: 500,
                    work: Work::Orders,
                    ..services(no_quorum::plan)
                },
            )
        },
        whole_orders(
            "stock-no-quorum-resident",
            "whole orders are paid at two resident instances, while the lock nodes have no quorum",
            10,
            &[
                StaleWrites,
                NothingNegative,
                Sums,
                OrdersOnce,
                Holds,
                WholeOrders,
                Payments,
                Recovery,
            ],
            StockStage {
                nodes: 3,
                records: 16,
                levels: Some(Servers::Durable),
                instances: &[RESIDENT, RESIDENT],
                ..services(no_quorum::plan)
            },
        ),
        scenario(
            "stock-new-nodes",
            "two `stock serve` move to three other lock nodes one after another, so that both hold the same locks for a while",
            10,
            StockStage {
                nodes: 6,
                servers: Servers::Forgetful,
                instances: &[Instance::Moving, Instance::Moving],
                work: Work::Changes,
                ..services(new_nodes::plan)
            },
        ),
        Scenario {
            holds: WHOLE,
            ..scenario(
                "stock-writer",
                "four `stock serve` forward mixed baskets and payments to the writer, which is cut off, frozen, shut down and \
                 killed, while an item sells out and is restocked, and lock nodes fail and are flushed",
                45,
                StockStage {
                    servers: Servers::Forgetful,
                    instances: &[Instance::Linked; 4],
                    buyers: 20,
                    records: crate::scenario::stock::sale::RECORDS,
                    opening: 10,
                    work: Work::Sale,
                    ..services(writer::plan)
                },
            )
        },
        Scenario {
            holds: WHOLE,
            ..scenario(
                "stock-slow-writer",
                "three `stock serve` forward to a writer that is suddenly 100 ms from the database, and must hand over",
                10,
                StockStage {
                    nodes: 3,
                    instances: &[Instance::Linked; 3],
                    records: crate::scenario::stock::sale::RECORDS,
                    opening: 200,
                    work: Work::Sale,
                    ..services(writer::slow_link)
                },
            )
        },
        scenario(
            "stock-paused",
            "instances stop at the worst moments for longer than a lease, and die",
            12,
            pausing(plans::paused),
        ),
        scenario(
            "stock-stale",
            "instances stop between reading and writing for longer than a lease",
            12,
            StockStage {
                // Without forwarding, both instances write, and skip each other's leases.
                settings: &[("STOCK_LOCK_TTL", "2"), ("STOCK_ADVERTISE", "off")],
                ..pausing(plans::stale)
            },
        ),
        scenario(
            "stock-mixed",
            "an instance with leases beside one with row locks, both paused and killed",
            10,
            StockStage {
                instances: &[SERVICE, ROW_LOCK],
                ..pausing(plans::mixed)
            },
        ),
        Scenario {
            needs: clock::available,
            ..checkouts(
                "stock-clocks",
                "clocks of most lock nodes are pushed ahead, back, too fast and too slow",
                8,
                StockStage {
                    servers: Servers::Clocked,
                    quarantine: false,
                    ..stage(plans::clocks)
                },
            )
        },
        Scenario {
            needs: containers,
            ..checkouts(
                "stock-containers",
                "MySQL 9 and lock nodes in containers are paused, killed and taken off the network",
                12,
                StockStage {
                    nodes: 3,
                    servers: Servers::Containers,
                    container: true,
                    paced: true,
                    ..stage(plans::in_containers)
                },
            )
        },
        Scenario {
            name: "load",
            about: "`stock serve` at saturation while nodes and the database hang and die: memory, connections, tasks, queues, \
                    recovery",
            length: 16 * SECOND,
            holds: &[Recovery],
            stage: Stage::Load(LoadStage {
                stock: StockStage {
                    quarantine: false,
                    instances: &[SERVICE],
                    settings: &[("STOCK_QUEUE", "256"), ("STOCK_DATABASE_CONNECTIONS", "32")],
                    records: 1,
                    opening: 1_000_000_000,
                    ..stage(plans::saturated)
                },
                buyers: 384,
            }),
            needs: anywhere,
        },
    ]
}
