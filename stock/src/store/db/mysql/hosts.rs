//! Checks the hosts of a URL all the time, and moves the connections to the one that takes writes.
//!
//! Each host has a monitor with a connection of its own. A new choice gets new pools, and the
//! statements for a failed host end at once. A lost COMMIT is then looked up on the new host.

mod choice;
mod doubt;
mod host;
mod monitor;
mod report;

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use metrics::gauge;
use sqlx::mysql::MySqlConnectOptions;
use tokio::sync::watch;

use self::choice::{Choice, Chooser};
use self::doubt::{DEMOTE, Doubt, advice};
use self::host::Check;
use self::monitor::Monitor;
use super::Chosen;
use super::connect::Mode;
use super::pool::Link;
use crate::store::db::commits::Commits;
use crate::store::db::setbacks::Setbacks;
use crate::store::db::url::{MySqlUrl, address};
use crate::store::{Access, StoreError};

/// The hosts of a URL.
pub(super) struct Hosts {
    pools: Pools,
    monitors: Vec<Monitor>,
    chooser: Chooser,
    chosen: watch::Sender<Chosen>,
}

impl Hosts {
    /// Checks each host once. Fails if none can be used.
    pub(super) async fn open(
        url: &MySqlUrl,
        access: Access,
        setbacks: Setbacks,
    ) -> Result<Self, StoreError> {
        let hosts = url.hosts();
        let monitors = hosts.iter().cloned().enumerate().map(Monitor::new);
        let mut monitors: Vec<_> = monitors.collect();
        let reports = join_all(monitors.iter_mut().map(|monitor| monitor.check(&[]))).await;
        let checks = reports.iter().cloned();
        let chooser = Chooser::new(checks.map(|it| it.map_or(Check::Failed, Check::Responded)));
        let Some(choice) = chooser.choice() else {
            let error = reports.into_iter().find_map(Result::err);
            return Err(error.unwrap_or_else(|| unavailable("no Galera node is synced".into())));
        };
        let pools = Pools {
            hosts,
            access,
            setbacks,
        };
        Ok(Self {
            chosen: watch::Sender::new(pools.open(choice)),
            pools,
            monitors,
            chooser,
        })
    }

    pub(super) fn chosen(&self) -> watch::Receiver<Chosen> {
        self.chosen.subscribe()
    }

    /// Runs until the task is aborted. A silent host does not delay the checks of the others.
    pub(super) async fn follow(mut self, commits: Commits) {
        let monitors = std::mem::take(&mut self.monitors).into_iter();
        let checks = monitors.map(|monitor| monitor.check_later(self.chooser.wanted()));
        let mut checks: FuturesUnordered<_> = checks.collect();
        while let Some((monitor, check)) = checks.next().await {
            let before = self.chooser.choice().cloned();
            let known = self.chooser.doubts();
            self.chooser.note_commits(commits.take_recent());
            self.chooser.note(monitor.host, check);
            self.tell_operator(&known);
            self.move_from(before.as_ref());
            checks.push(monitor.check_later(self.chooser.wanted()));
        }
    }

    /// Sets the gauge of primaries, and logs why a writable host is not used, unless that reason is
    /// `known`.
    fn tell_operator(&self, known: &[(usize, Doubt)]) {
        let primaries = u32::try_from(self.chooser.primaries()).unwrap_or(u32::MAX);
        gauge!("stock_database_primaries").set(primaries);
        let doubts = self.chooser.doubts().into_iter();
        let is_tie = matches!(self.chooser.choice(), Some(Choice::Neither(_)));
        for (host, doubt) in doubts.filter(|doubt| !known.contains(doubt)) {
            // A tie has a message of its own.
            if is_tie && doubt == Doubt::OtherHostMayWrite {
                continue;
            }
            tracing::warn!(
                host = address(&self.pools.hosts[host]),
                reason = %doubt,
                "a second host takes writes, but this instance will not use it. {}",
                advice(primaries)
            );
        }
    }

    /// Moves the connections if the choice has changed.
    fn move_from(&mut self, before: Option<&Choice>) {
        let choice = self.chooser.choice();
        let Some(choice) = choice.filter(|choice| Some(*choice) != before) else {
            return;
        };
        let Ok(former) = self.chosen.send_replace(self.pools.open(choice)) else {
            return;
        };
        // New connections now use the new choice of host. Let open transactions on the old
        // connections finish if their host is still the writer, or is a Galera node that is still
        // in sync with its cluster. Otherwise abort them.
        let is_healthy = matches!(
            (before, choice),
            (Some(Choice::Writer { host, .. }), Choice::Writer { host: next, .. })
                if host == next || self.chooser.is_synced_writer(*host)
        );
        if !is_healthy {
            former.abandon();
        }
        tokio::spawn(former.close());
    }
}

/// What is needed to open the pools of any host.
struct Pools {
    hosts: Vec<MySqlConnectOptions>,
    access: Access,
    setbacks: Setbacks,
}

impl Pools {
    fn open(&self, choice: &Choice) -> Chosen {
        let (options, status, mode) = match choice {
            Choice::Writer { host, status } => (&self.hosts[*host], status, Mode::ReadWrite),
            Choice::Reader { host, status } => (&self.hosts[*host], status, Mode::ReadOnly),
            Choice::Neither(hosts) => {
                let [first, second] = hosts.map(|host| address(&self.hosts[host]));
                let reason = format!(
                    "{first} and {second} both take writes, so this instance will use neither; \
                     find out which one is the replica or is outdated, and {DEMOTE}"
                );
                tracing::error!("{reason}");
                return Err(unavailable(reason));
            }
        };
        let host = address(options);
        match mode {
            Mode::ReadWrite => tracing::info!(host, "sending writes to this database host"),
            Mode::ReadOnly => {
                tracing::warn!(
                    host,
                    "no database host takes writes; this instance is only reading"
                );
            }
        }
        Ok(Link::new(
            options,
            status,
            self.access,
            mode,
            &self.setbacks,
        ))
    }
}

fn unavailable(reason: String) -> StoreError {
    // Wrap the text in `InvalidArgument`, because only this sqlx error shows its text unchanged.
    StoreError::Unavailable(Arc::new(sqlx::Error::InvalidArgument(reason)))
}
