//! A seeded test of the choice of hosts. `TEST_SEED` repeats a run.
//!
//! Random events come first, and `world` judges each move of the instance. Then the operator
//! repairs the servers, and follows one of the manual's procedures. After that, the instance must
//! sell on the right host.

mod server;
mod world;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use self::server::Server;
use self::world::World;

const RUNS: usize = 2_000;

/// Something that happens to one host.
#[derive(Debug, Clone, Copy)]
enum Event {
    Check,
    /// Time passes.
    Settle,
    Replicate,
    /// The instance sells, on the host that it has chosen.
    Sale,
    /// Another client changes the stock here.
    OtherSale,
    Stop,
    StartReadOnly,
    StartWritable,
    /// The host is rebuilt from a snapshot of the primary's disk, and starts writable.
    StartAsCopy,
    MakeReadOnly,
    MakeWritable,
    Detach,
    FollowPrimary,
}

/// The events with their weights.
const EVENTS: [(Event, u32); 13] = [
    (Event::Check, 16),
    (Event::Settle, 3),
    (Event::Replicate, 3),
    (Event::Sale, 4),
    (Event::OtherSale, 2),
    (Event::Stop, 2),
    (Event::StartReadOnly, 2),
    (Event::StartWritable, 1),
    (Event::StartAsCopy, 1),
    (Event::MakeReadOnly, 2),
    (Event::MakeWritable, 4),
    (Event::Detach, 2),
    (Event::FollowPrimary, 1),
];

/// A way in which the primary ends, or goes on.
#[derive(Debug, Clone, Copy)]
enum Procedure {
    /// The primary fails, and the replica is promoted. It may lack the latest changes.
    Failover,
    /// The primary is made read-only, and the replica is promoted when it has all changes.
    Switchover,
    /// The replica is made writable, and then the primary read-only.
    EarlySwitchover,
    /// The replica is promoted with all changes, and then the primary is stopped.
    EarlyFailover,
    /// The replica is left writable, and the primary restarts.
    ForgottenReplica,
    /// The same with a replica that was detached before a sale.
    DetachedReplica,
}

const PROCEDURES: [Procedure; 6] = [
    Procedure::Failover,
    Procedure::Switchover,
    Procedure::EarlySwitchover,
    Procedure::EarlyFailover,
    Procedure::ForgottenReplica,
    Procedure::DetachedReplica,
];

impl World {
    fn undergo(&mut self, event: Event, host: usize) {
        self.story.push(format!("{event:?} {host}"));
        let server = &mut self.servers[host];
        match event {
            Event::Check => self.check(host),
            Event::Settle => self.settle(),
            Event::Replicate => self.replicate(host),
            Event::Sale => self.sell(),
            Event::OtherSale if server.takes_writes() => drop(self.commit_on(host)),
            Event::Stop => self.stop(host),
            Event::StartReadOnly => self.start(host, true),
            Event::StartWritable => self.start(host, false),
            Event::StartAsCopy if host != self.primary => self.start_as_copy(host),
            Event::MakeReadOnly => server.is_read_only = true,
            Event::MakeWritable => server.is_read_only = false,
            Event::Detach => server.source = None,
            Event::FollowPrimary if host != self.primary => server.source = Some(self.primary),
            Event::OtherSale | Event::StartAsCopy | Event::FollowPrimary => {}
        }
    }

    /// Makes all hosts read-only, and then the instance's primary the only writable one, with the
    /// others as its replicas.
    fn repair(&mut self) {
        for host in 0..self.servers.len() {
            self.undergo(Event::StartReadOnly, host);
        }
        self.settle();
        let primary = self.primary;
        let log = self.servers[primary].log.clone();
        self.servers.fill(Server::replica_of(primary, log.clone()));
        self.servers[primary] = Server::primary(log);
        self.settle();
        self.assert_selling_on(Some(primary));
    }

    fn follow(&mut self, procedure: Procedure, rng: &mut StdRng) {
        use Event::{Detach, MakeReadOnly, MakeWritable, Replicate, Sale, Settle, Stop};
        let old = self.primary;
        let new = (old + rng.random_range(1..self.servers.len())) % self.servers.len();
        let (events, expected): (&[(Event, usize)], _) = match procedure {
            Procedure::Failover => (
                &[(Sale, old), (Stop, old), (Detach, new), (MakeWritable, new)],
                Some(new),
            ),
            Procedure::Switchover => (
                &[
                    (Sale, old),
                    (MakeReadOnly, old),
                    (Replicate, new),
                    (Detach, new),
                    (MakeWritable, new),
                ],
                Some(new),
            ),
            Procedure::EarlySwitchover => (
                &[
                    (MakeWritable, new),
                    (Settle, new),
                    (Sale, old),
                    (MakeReadOnly, old),
                ],
                Some(new),
            ),
            Procedure::EarlyFailover => (
                &[
                    (Sale, old),
                    (Replicate, new),
                    (Detach, new),
                    (MakeWritable, new),
                    (Settle, new),
                    (Stop, old),
                ],
                self.has_grant.then_some(new),
            ),
            Procedure::ForgottenReplica => (
                &[
                    (MakeWritable, new),
                    (Settle, new),
                    (Sale, old),
                    (Replicate, new),
                    (Stop, old),
                ],
                None,
            ),
            Procedure::DetachedReplica => (
                &[
                    (Detach, new),
                    (MakeWritable, new),
                    (Settle, new),
                    (Sale, old),
                    (Stop, old),
                ],
                None,
            ),
        };
        self.story.push(format!("{procedure:?}"));
        for &(event, host) in events {
            self.undergo(event, host);
            for _ in 0..rng.random_range(0..4) {
                self.undergo(Event::Check, rng.random_range(0..self.servers.len()));
            }
        }
        self.settle();
        self.assert_selling_on(expected);
        if expected.is_none() {
            self.undergo(Event::StartReadOnly, old);
            self.settle();
            self.assert_selling_on(None);
            self.undergo(MakeWritable, old);
            self.settle();
            self.assert_selling_on(Some(old));
        }
    }

    #[track_caller]
    fn assert_selling_on(&self, host: Option<usize>) {
        assert_eq!(self.selling_on(), host, "{:#?}", self.story);
    }
}

#[test]
fn random_failovers_move_writes_to_promoted_replicas_not_to_ones_left_writable() {
    let mut rng = testkit::seeded_rng();
    for _ in 0..RUNS {
        let hosts = rng.random_range(2..=3);
        let mut world = World::new(hosts, rng.random_bool(0.75));
        for _ in 0..rng.random_range(0..80) {
            let (event, _) = EVENTS.choose_weighted(&mut rng, |it| it.1).unwrap();
            world.undergo(*event, rng.random_range(0..hosts));
        }
        world.repair();
        world.follow(*PROCEDURES.choose(&mut rng).unwrap(), &mut rng);
    }
}
