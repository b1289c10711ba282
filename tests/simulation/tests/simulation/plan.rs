//! Chooses the settings of a world from its seed.

use std::ops::RangeInclusive;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use redlock::{RestartGuard, SimNetwork};

/// The largest error of clock rates. The managers allow for it.
pub(crate) const DRIFT: f64 = 0.01;

/// From this seed on managers have different settings, and nodes have wrong wall clocks.
pub(crate) const MIXED: u64 = 1_000_000;

/// From this seed on names rest for minutes, and managers have wrong wall clocks.
pub(crate) const RESTING: u64 = 2_000_000;

/// From this seed on rivals race for a free lock after the faults.
pub(crate) const RIVALS: u64 = 3_000_000;

/// From this seed on rivals compete next to a sick minority of the nodes.
pub(crate) const SICK: u64 = 4_000_000;

/// From this seed on nodes are flushed and evict keys while they run.
pub(crate) const LOSSES: u64 = 5_000_000;

/// From this seed on managers take turns with one name.
pub(crate) const TURNS: u64 = 6_000_000;

/// From this seed on workers distribute names.
pub(crate) const WORKERS: u64 = 7_000_000;

/// The kinds of worlds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Usual,
    /// Each manager has its own ttl and `max_ttl`. `mixed.rs` runs these worlds.
    Mixed,
    /// `resting.rs` runs these worlds.
    Resting,
    /// Managers have the default node timeout. `rivals.rs` runs these worlds.
    Rivals,
    /// Managers have the default node timeout. `sick.rs` runs these worlds.
    Sick,
    /// The usual world, in which running nodes also lose keys.
    Losses,
    /// `turns.rs` runs these worlds.
    Turns,
    /// Managers have the default settings. `workers.rs` runs these worlds.
    Workers,
}

/// The settings of a world.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) nodes: usize,
    pub(crate) managers: usize,
    pub(crate) tasks: usize,
    /// How often the world works and then rests.
    pub(crate) rounds: usize,
    pub(crate) round: Duration,
    pub(crate) ttl: Duration,
    pub(crate) node_timeout: Duration,
    pub(crate) restart_guard: RestartGuard,
    /// Whether restarted nodes may have lost their data. Then wall clocks agree, because tokens
    /// depend on them after counters were lost.
    pub(crate) amnesia: bool,
    pub(crate) kind: Kind,
    /// The time between faults.
    pub(crate) quiet: RangeInclusive<Duration>,
    latency: Duration,
    loss: f64,
}

pub(crate) const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

impl Plan {
    pub(crate) fn new(seed: u64) -> Self {
        let plan = Self::usual(seed);
        match seed {
            ..MIXED => plan,
            MIXED..RESTING => Self {
                kind: Kind::Mixed,
                amnesia: true,
                restart_guard: RestartGuard::MaxTtl,
                loss: 0.0,
                ..plan
            },
            RESTING..RIVALS => Self {
                kind: Kind::Resting,
                amnesia: false,
                managers: 4,
                rounds: 6,
                round: millis(800),
                ..plan
            },
            RIVALS..SICK => Self {
                kind: Kind::Rivals,
                nodes: [1, 3, 3, 5, 5][plan.rng(1).random_range(0..5)],
                managers: plan.rng(2).random_range(2..=8),
                round: millis(800),
                ttl: millis(4_000),
                ..plan
            },
            SICK..LOSSES => Self {
                kind: Kind::Sick,
                nodes: [3, 5][plan.rng(1).random_range(0..2)],
                managers: 4,
                ttl: millis(10_000),
                latency: millis(1),
                loss: 0.0,
                ..plan
            },
            LOSSES..TURNS => Self {
                kind: Kind::Losses,
                nodes: [1, 3, 5][plan.rng(1).random_range(0..3)],
                amnesia: true,
                restart_guard: RestartGuard::MaxTtl,
                // Leave time for locks between the restart guards.
                round: millis(8_000),
                quiet: millis(500)..=millis(4_000),
                ..plan
            },
            TURNS..WORKERS => Self {
                kind: Kind::Turns,
                nodes: [1, 3, 5][plan.rng(1).random_range(0..3)],
                managers: plan.rng(2).random_range(2..=5),
                round: millis(400),
                // The rest after a round lasts twice this long, which outlasts every list.
                ttl: millis(1_500),
                amnesia: true,
                restart_guard: RestartGuard::Off,
                ..plan
            },
            WORKERS.. => Self {
                kind: Kind::Workers,
                nodes: [1, 3, 3, 5][plan.rng(1).random_range(0..4)],
                managers: plan.rng(2).random_range(2..=5),
                round: millis(40_000),
                ttl: millis(10_000),
                quiet: millis(1_000)..=millis(25_000),
                amnesia: true,
                restart_guard: RestartGuard::MaxTtl,
                loss: 0.0,
                ..plan
            },
        }
    }

    fn usual(seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let amnesia = rng.random_bool(0.5);
        let guarded = amnesia || rng.random_bool(0.2);
        let without = crate::bug().as_deref() == Some("restart-guard-off");
        let busy = rng.random_range(20..400);
        Self {
            seed,
            nodes: if rng.random_bool(0.7) { 3 } else { 5 },
            managers: rng.random_range(2..=3),
            tasks: rng.random_range(1..=2),
            rounds: 2,
            round: millis(2_500),
            ttl: millis(rng.random_range(400..1_500)),
            node_timeout: millis(rng.random_range(30..120)),
            restart_guard: if guarded && !without {
                RestartGuard::MaxTtl
            } else {
                RestartGuard::Off
            },
            amnesia,
            kind: Kind::Usual,
            quiet: millis(busy)..=millis(4 * busy),
            latency: millis(rng.random_range(1..30)),
            loss: if rng.random_bool(0.5) {
                rng.random_range(0.0..0.02)
            } else {
                0.0
            },
        }
    }

    /// The ttl and the `max_ttl` of a manager.
    pub(crate) fn settings(&self, rng: &mut StdRng) -> (Duration, Duration) {
        if self.kind != Kind::Mixed {
            return (self.ttl, self.ttl);
        }
        let longest = if rng.random_bool(0.5) { 500 } else { 8_000 };
        let max_ttl = rng.random_range(50..longest);
        (
            millis(rng.random_range(max_ttl / 2..=max_ttl)),
            millis(max_ttl),
        )
    }

    /// Whether managers do without the marker. It also reveals restarts, so it would hide mistakes
    /// in the rules for the uptime.
    pub(crate) fn ignores_lost_keys(&self) -> bool {
        self.kind == Kind::Mixed && self.seed.is_multiple_of(2)
    }

    /// How many seconds the wall clock of a manager is ahead. The first manager's clock is right.
    pub(crate) fn clock_error(&self, manager: u64) -> i64 {
        const HOUR: i64 = 3_600;
        if self.kind != Kind::Resting || manager == 0 {
            return 0;
        }
        let errors = [-5 * HOUR, -HOUR, -70, -20, 4, 30, 2 * HOUR, 365 * 24 * HOUR];
        errors[self.rng(2_000_000 + manager).random_range(0..errors.len())]
    }

    /// A random generator for one part of the world, independent of all others.
    pub(crate) fn rng(&self, part: u64) -> StdRng {
        StdRng::seed_from_u64(self.seed ^ part.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// The usual network.
    pub(crate) fn network(&self) -> SimNetwork {
        SimNetwork::new()
            .latency(millis(1)..=self.latency + millis(1))
            .loss(self.loss)
            .notice(millis(200))
    }

    /// The network while the world comes to rest.
    pub(crate) fn calm() -> SimNetwork {
        SimNetwork::new()
            .latency(millis(1)..=millis(1))
            .notice(millis(200))
    }
}
