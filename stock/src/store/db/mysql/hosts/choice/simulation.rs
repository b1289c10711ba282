//! A seeded test of the choice of hosts, with two instances. `TEST_SEED` repeats a run.
//!
//! Random events come first, and `world` judges each sale. Then the operator repairs the servers,
//! and follows one of the manual's procedures. After that, both instances must sell on the primary.

mod instance;
mod server;
mod world;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use self::server::Kind;
use self::world::{Event, Pace, World};

const SEEDS: u64 = 2_000;

/// The events with their weights.
const EVENTS: [(Event, u32); 14] = [
    (Event::Checks, 8),
    (Event::Settle, 2),
    (Event::StartInstance, 1),
    (Event::Cut, 2),
    (Event::Reconnect, 2),
    (Event::Stop, 3),
    (Event::Freeze, 1),
    (Event::Thaw, 2),
    (Event::StartReadOnly, 2),
    (Event::StartWritable, 2),
    (Event::StartAsCopy, 1),
    (Event::MakeReadOnly, 2),
    (Event::MakeWritable, 5),
    (Event::DeclarePrimary, 1),
];

/// One of the two hosts of a procedure.
#[derive(Debug, Clone, Copy)]
enum On {
    Primary,
    Replica,
}

type Procedure = &'static [(Event, On)];

/// After each of these, the instances must sell without a further step.
const CLEAN_PROCEDURES: [Procedure; 6] = {
    use Event::{Freeze, MakeReadOnly, MakeWritable, Settle, StartWritable, Stop, Thaw};
    use On::{Primary, Replica};
    [
        &[(MakeReadOnly, Primary), (MakeWritable, Replica)],
        &[(Stop, Primary), (MakeWritable, Replica)],
        &[
            (Freeze, Primary),
            (MakeWritable, Replica),
            (Settle, Primary),
            (Thaw, Primary),
        ],
        &[(Stop, Primary), (StartWritable, Primary)],
        &[(MakeWritable, Replica)],
        // The replica is silent for a while during the outage, but keeps its process.
        &[
            (Stop, Primary),
            (Settle, Primary),
            (Freeze, Replica),
            (Settle, Replica),
            (Thaw, Replica),
            (MakeWritable, Replica),
        ],
    ]
};

/// After each of these, the instances must wait for the operator.
const DOUBTFUL_PROCEDURES: [Procedure; 4] = {
    use Event::{Cut, DeclarePrimary, MakeWritable, Reconnect, Settle, StartWritable, Stop};
    use On::{Primary, Replica};
    [
        // An early promotion, and one while an instance cannot reach the replica.
        &[
            (MakeWritable, Replica),
            (Settle, Replica),
            (Stop, Primary),
            (DeclarePrimary, Replica),
        ],
        &[
            (Cut, Replica),
            (MakeWritable, Replica),
            (Settle, Replica),
            (Stop, Primary),
            (Reconnect, Replica),
            (DeclarePrimary, Replica),
        ],
        // A promotion that restarts the server.
        &[
            (Stop, Primary),
            (StartWritable, Replica),
            (DeclarePrimary, Replica),
        ],
        // The primary returns next to a writable replica.
        &[
            (MakeWritable, Replica),
            (Settle, Replica),
            (StartWritable, Primary),
        ],
    ]
};

impl World {
    fn undergo_random_events(&mut self) {
        for _ in 0..self.rng.random_range(0..60) {
            let (event, _) = EVENTS
                .choose_weighted(&mut self.rng, |(_, weight)| *weight)
                .unwrap();
            let host = self.rng.random_range(self.hosts());
            self.undergo(*event, host);
        }
    }

    /// Repairs the network, and gets every server running.
    fn repair(&mut self) {
        for host in self.hosts() {
            self.undergo(Event::Reconnect, host);
            self.undergo(Event::Thaw, host);
            if !self.is_running(host) {
                self.undergo(Event::StartReadOnly, host);
            }
        }
    }

    /// Takes the manual's steps for instances that wait.
    fn confirm_primary(&mut self) {
        let primary = self.primary;
        for other in self.hosts().filter(|host| *host != primary) {
            self.undergo(Event::MakeReadOnly, other);
        }
        if self.rng.random() {
            self.undergo(Event::MakeReadOnly, primary);
            self.undergo(Event::Settle, primary);
            self.undergo(Event::MakeWritable, primary);
        } else {
            self.undergo(Event::MakeWritable, primary);
            self.restart_all_instances();
        }
        self.assert_both_settle_on(Some(primary));
    }

    fn follow_one_of(&mut self, procedures: &[Procedure]) {
        let primary = self.primary;
        let count = self.hosts().len();
        let replica = (primary + self.rng.random_range(1..count)) % count;
        for &(event, on) in *procedures.choose(&mut self.rng).unwrap() {
            let host = match on {
                On::Primary => primary,
                On::Replica => replica,
            };
            self.undergo(Event::Checks, host);
            self.undergo(event, host);
        }
    }
}

/// Runs a story in one world for each seed.
fn simulate(seeds: u64, kind: Kind, pace: Pace, story: impl Fn(&mut World)) {
    let first = testkit::seed();
    for seed in (0..seeds).map(|run| first.wrapping_add(run)) {
        let mut world = World::new(kind, pace, StdRng::seed_from_u64(seed));
        world.undergo_random_events();
        world.repair();
        story(&mut world);
        assert_eq!(world.failure(), None, "TEST_SEED={seed}");
    }
}

fn recover_and_fail_over(world: &mut World) {
    world.confirm_primary();
    if world.rng.random_ratio(2, 3) {
        world.follow_one_of(&CLEAN_PROCEDURES);
        world.assert_both_settle_on(Some(world.primary));
    } else {
        world.follow_one_of(&DOUBTFUL_PROCEDURES);
        world.assert_both_settle_on(None);
        world.confirm_primary();
    }
}

#[test]
fn an_instance_sells_on_a_wrong_host_only_if_it_started_while_no_other_was_writable() {
    simulate(SEEDS, Kind::Replicas, Pace::Observed, recover_and_fail_over);
}

#[test]
fn at_any_pace_the_only_further_way_to_a_wrong_host_is_a_promotion_that_an_instance_missed() {
    simulate(SEEDS, Kind::Replicas, Pace::Any, recover_and_fail_over);
}

#[test]
fn instances_follow_the_elections_of_a_group_without_an_operator() {
    simulate(SEEDS / 10, Kind::Group, Pace::Any, |world| {
        world.undergo(Event::MakeWritable, world.primary);
        world.assert_both_settle_on(Some(world.primary));
    });
}

#[test]
fn instances_return_to_the_first_galera_node_without_an_operator() {
    simulate(SEEDS / 10, Kind::Galera, Pace::Any, |world| {
        world.undergo(Event::MakeWritable, 0);
        world.assert_both_settle_on(Some(0));
    });
}
