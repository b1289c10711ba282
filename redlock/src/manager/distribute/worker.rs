//! The loop in which a worker stays in its group, and takes and gives up names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use rand::seq::SliceRandom as _;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::assignment::{LockedName, Phase, Progress};
use super::membership::Membership;
use super::settings::Settings;
use crate::clock::Moment;
use crate::error::{LockError, join_failures};
use crate::manager::lock_state::LockState;
use crate::protocol::distribution::balance::{Balance, Seen, Want};
use crate::protocol::distribution::group::Group;
use crate::protocol::resource::MAX_READERS;

/// A problem that lasts is logged this often.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

pub(super) struct Worker<'a> {
    settings: &'a Settings,
    /// The names with their lock keys, in this worker's own random order.
    names: Vec<(&'a str, Arc<[String]>)>,
    membership: Membership<'a>,
    group: Group,
    balance: Balance,
    /// The names that have a task here.
    tasks: BTreeMap<usize, Progress>,
    warned_at: Option<Moment>,
}

impl<'a> Worker<'a> {
    /// Checks the `settings`, without any request.
    pub(super) fn new(settings: &'a Settings) -> Result<Self, LockError> {
        let shared = &settings.redlock.shared;
        settings.check()?;
        let keys = settings.names.validated_lock_keys(&shared.prefix)?;
        let names = settings.names.names().iter().zip(keys.iter());
        let mut names: Vec<_> = names
            .map(|(name, key)| (name.as_str(), Arc::from([key.clone()])))
            .collect();
        shared.nodes.rng.with_generator(|rng| names.shuffle(rng));
        Ok(Self {
            settings,
            membership: Membership::new(settings)?,
            group: Group::new(settings.pace),
            balance: Balance::new(settings.pace, names.len(), shared.nodes.clock.now()),
            names,
            tasks: BTreeMap::new(),
            warned_at: None,
        })
    }

    /// Balances the names, and sends each one that it locks to `locked`. Ends only with an error
    /// that no retry can fix.
    pub(super) async fn balance(&mut self, locked: UnboundedSender<LockedName>) -> LockError {
        let mut ticks = interval(self.settings.pace.tick());
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.check_tasks();
            if self.membership.is_valid() && !self.can_ask_for_names_back().await {
                self.tick(&locked).await;
            } else if let Err(error) = self.join().await {
                return error;
            }
        }
    }

    /// Whether the worker is starving, and could lock the names that joining again would free.
    async fn can_ask_for_names_back(&mut self) -> bool {
        let Some(name) = self.balance.starves_for(self.now()) else {
            return false;
        };
        self.balance.restart_clocks(self.now());
        // Only a request that gets through learns that the name is held.
        let result = self.settings.request(self.names[name].0).await;
        result.is_err_and(|error| error.is_contended())
    }

    /// Tells all tasks to stop, and leaves the group.
    pub(super) async fn leave(self) {
        for progress in self.tasks.values() {
            progress.advance(Phase::Stopping);
        }
        self.membership.leave().await;
    }

    /// Tries to join the group. Fails only if retrying is pointless.
    async fn join(&mut self) -> Result<(), LockError> {
        // A worker that has been away must not come back as the oldest, and unseat a leader.
        let is_member = self.membership.is_valid();
        let keeps_place = is_member || self.tasks.values().any(Progress::is_locked);
        match self.membership.join(keeps_place).await {
            Ok(()) => sleep(self.settings.pace.gathering()).await,
            Err(_) if is_member => {}
            Err(
                error @ LockError::Unavailable {
                    is_lasting: true, ..
                },
            ) => return Err(error),
            Err(LockError::Contended {
                too_many_readers: true,
                ..
            }) => self.warn(format_args!(
                "gets no names until another one leaves, because at most {MAX_READERS} workers \
                 can share them"
            )),
            Err(ref error @ LockError::Unavailable { ref nodes, .. })
                if error.retry_after().is_some() =>
            {
                self.settings.redlock.shared.log_restart_guard_wait(nodes);
            }
            Err(error) => self.warn(format_args!("is waiting to join the others: {error}")),
        }
        self.balance.restart_clocks(self.now());
        Ok(())
    }

    /// Tells the balance which tasks have stopped by themselves, and which names were released.
    fn check_tasks(&mut self) {
        let now = self.now();
        self.tasks.retain(|name, progress| {
            let phase = progress.phase();
            match phase {
                Phase::Running => {}
                Phase::Stopping => self.balance.record_stopping(*name),
                Phase::Released => self.balance.record_release(*name, now),
            }
            phase != Phase::Released
        });
    }

    async fn tick(&mut self, locked: &UnboundedSender<LockedName>) {
        self.membership.renew().await;
        let me = self.membership.label();
        let members = self.membership.members(Duration::ZERO).await.ok();
        let Some(members) = members.filter(|members| members.contains(me)) else {
            return self.balance.restart_clocks(self.now());
        };
        let change = self.group.update(members);
        let quota = self.group.quota(me, self.names.len());
        for name in self.balance.start_tick(quota, change, self.now()) {
            self.tasks[&name].advance(Phase::Stopping);
        }
        let start = self.now();
        let mut batch = self.balance.first_batch(start);
        while !batch.is_empty() {
            let seen = self.read(batch).await;
            let wanted = self.balance.choose(seen, self.now());
            self.lock(wanted, locked).await;
            // With slow nodes, a whole search could outlast the membership.
            if self.now().since(start) >= self.settings.pace.tick() {
                break;
            }
            batch = self.balance.next_batch(self.now());
        }
    }

    async fn read(&mut self, batch: BTreeSet<usize>) -> Vec<(usize, Seen)> {
        let nodes = &self.settings.redlock.shared.nodes;
        let read = |name: &usize| LockState::read(nodes, &self.names[*name].1, Duration::ZERO);
        let states = join_all(batch.iter().map(read)).await;
        let see = |(name, state): (usize, _)| match state {
            LockState::Free => (name, Seen::Free),
            LockState::Held { .. } => (name, Seen::Held),
            LockState::Unknown { nodes } => {
                let (label, nodes) = (self.names[name].0, join_failures(&nodes));
                self.warn(format_args!(
                    "cannot tell whether `{label}` is free: {nodes}"
                ));
                (name, Seen::Unknown)
            }
        };
        batch.into_iter().zip(states).map(see).collect()
    }

    async fn lock(&mut self, wanted: Vec<(usize, Want)>, locked: &UnboundedSender<LockedName>) {
        let mut attempts = FuturesUnordered::new();
        for (name, want) in wanted {
            let request = self.settings.request(self.names[name].0);
            attempts.push(async move { (name, want, request.await) });
        }
        while let Some((name, want, result)) = attempts.next().await {
            match result {
                Ok(guard) => {
                    let label = self.names[name].0;
                    tracing::info!(name = label, token = %guard.fence(), "took a name");
                    if want == Want::Rescue {
                        tracing::warn!(
                            name = label,
                            "rescued a name that stayed free; another worker may be unable to lock"
                        );
                    }
                    let progress = Progress::new(&guard);
                    self.balance.record_lock(name);
                    self.tasks.insert(name, progress.clone());
                    let _ = locked.send(LockedName { guard, progress });
                }
                Err(error) if error.is_contended() => {}
                Err(error) => self.warn(format_args!("cannot lock a free name: {error}")),
            }
        }
    }

    /// Logs a `problem`, unless one was logged recently.
    fn warn(&mut self, problem: fmt::Arguments<'_>) {
        let now = self.now();
        if self
            .warned_at
            .is_none_or(|at| now.since(at) >= WARNING_INTERVAL)
        {
            self.warned_at = Some(now);
            tracing::warn!(
                names = &*self.settings.names.label(),
                "this worker {problem}"
            );
        }
    }

    fn now(&self) -> Moment {
        self.settings.redlock.shared.nodes.clock.now()
    }
}
