//! The clients of a round: those that stay connected, and a stream of new processes.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{KEYS, Round};
use crate::client::{Habits, Orders};
use crate::clock::now;
use crate::faults::client::{How, Member, MemberFault};
use crate::faults::until;
use crate::record::Record;
use crate::scenario::locks::{ENDING, TTL, finish, keys, one_life, ours};

/// Residents hold their locks for a while, so that a change of the primary meets valid leases.
const HOLDING: Habits = Habits {
    short_ms: 300,
    long: 15,
    to_the_end: 15,
    dropped: 50,
    several: 0,
    reads: 0,
};

/// New processes try many locks in their short life.
const HURRIED: Habits = Habits {
    short_ms: 30,
    long: 0,
    to_the_end: 0,
    dropped: 500,
    ..HOLDING
};

/// The URLs of the clients in one place. Each place has a *resident*, which stays connected, and
/// one new process at a time.
#[derive(Clone)]
pub(super) struct Place {
    pub(super) resident: String,
    pub(super) newcomers: String,
}

pub(super) struct Clients {
    /// One for each place.
    residents: Vec<Arc<Member>>,
    newcomers: JoinSet<anyhow::Result<()>>,
    is_over: watch::Sender<bool>,
    record: Arc<Record>,
}

impl Clients {
    /// Starts the clients of all `places`. Returns when the residents have had their first
    /// lock.
    pub(super) async fn start(round: &Round<'_>, places: &[Place]) -> anyhow::Result<Self> {
        let Round {
            settings, record, ..
        } = *round;
        let orders = |name: String, number: u64, url: &str| Orders {
            name,
            nodes: vec![url.to_owned()],
            ledger: round.ledger.url(),
            seed: settings.seed.wrapping_mul(100).wrapping_add(number),
            tasks: 3,
            keys: keys(KEYS),
            prefix: String::new(),
            ttl_ms: u64::try_from(TTL.as_millis()).unwrap_or(u64::MAX),
            node_timeout_ms: 100,
            pause_ms: 100,
            quarantine: true,
            warms_up: true,
            distributes: false,
            habits: HOLDING,
            bug: settings.bug.clone(),
        };
        let resident = |(number, place): (u64, &Place)| {
            let orders = orders(format!("client {number}"), number, &place.resident);
            ours(settings.program.clone(), orders, Arc::clone(record))
        };
        let residents = try_join_all((1..).zip(places).map(resident)).await?;
        let is_over = watch::Sender::new(false);
        let mut newcomers = JoinSet::new();
        for (number, place) in (1..).zip(places) {
            let orders = Orders {
                pause_ms: 30,
                warms_up: false,
                habits: HURRIED,
                ..orders(format!("newcomer-{number}"), 10 + number, &place.newcomers)
            };
            let (program, record) = (settings.program.clone(), Arc::clone(record));
            newcomers.spawn(come_and_go(program, orders, record, is_over.subscribe()));
        }
        record.begin();
        Ok(Self {
            residents,
            newcomers,
            is_over,
            record: Arc::clone(record),
        })
    }

    /// Returns the pause of a random resident.
    pub(super) fn pause(&self, rng: &mut StdRng) -> MemberFault {
        self.fault(rng.random_range(0..self.residents.len()), How::Pause)
    }

    /// Returns a fault of the resident in this `place`.
    pub(super) fn fault(&self, place: usize, how: How) -> MemberFault {
        let member = Arc::clone(&self.residents[place]);
        MemberFault { member, how }
    }

    /// Waits until each resident has got this many different `locks`.
    pub(super) async fn work_goes_on(&self, locks: usize) -> anyhow::Result<()> {
        self.work_goes_on_in(0..self.residents.len(), locks).await
    }

    /// The same for the residents of some `places`.
    pub(super) async fn work_goes_on_in(
        &self,
        places: impl IntoIterator<Item = usize>,
        locks: usize,
    ) -> anyhow::Result<()> {
        let since = now();
        for place in places {
            let resident = &self.residents[place];
            let life = resident.life().await;
            let process = format!("{}.{life}", resident.name.replace(' ', "-"));
            let works = || async { self.record.keys_won(&process, since).len() >= locks };
            until(&format!("work goes on in {}", resident.name), works).await?;
        }
        Ok(())
    }

    /// Ends all clients, and waits for their last events.
    pub(super) async fn finish(self) -> anyhow::Result<()> {
        self.is_over.send_replace(true);
        finish(&self.residents, &self.record).await;
        self.newcomers.join_all().await.into_iter().collect()
    }
}

/// Starts one process after another. Most live for less than a second, and some wait out a restart
/// guard.
async fn come_and_go(
    program: PathBuf,
    first: Orders,
    record: Arc<Record>,
    is_over: watch::Receiver<bool>,
) -> anyhow::Result<()> {
    let mut rng = StdRng::seed_from_u64(first.seed);
    for life in (0..).take_while(|_| !*is_over.borrow()) {
        let orders = Orders {
            name: format!("{}.{life}", first.name),
            seed: rng.random(),
            ..first.clone()
        };
        let child = one_life(&program, orders, Arc::clone(&record)).await?;
        let longest = if rng.random_ratio(1, 5) { 4_000 } else { 600 };
        sleep(Duration::from_millis(rng.random_range(200..longest))).await;
        child.process().say("drop").await?;
        child.finish(ENDING).await?;
    }
    Ok(())
}
