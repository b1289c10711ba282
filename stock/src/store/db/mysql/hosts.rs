//! Checks the hosts of a URL all the time, and moves the connections to the one that takes writes.
//!
//! Each host has a monitor with a connection of its own. A new choice gets new pools, and the statements for a failed host
//! end at once. A lost COMMIT is then looked up on the new host.

mod choice;
mod monitor;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use sqlx::mysql::MySqlConnectOptions;
use tokio::sync::watch;

use self::choice::{Choice, Chooser};
use self::monitor::Monitor;
use super::Chosen;
use super::connect::Mode;
use super::pool::Link;
use crate::store::db::setbacks::Setbacks;
use crate::store::db::url::{MySqlUrl, address};
use crate::store::{Access, StoreError};

/// Of two hosts that take writes, one must be silent for this long before the other is used. It may be the right one.
const SPLIT_BRAIN_GRACE: Duration = Duration::from_secs(5);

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
        let statuses = join_all(monitors.iter_mut().map(Monitor::check)).await;
        let chooser = Chooser::new(statuses.iter().map(|status| status.clone().ok()));
        let Some(choice) = chooser.choice() else {
            let error = statuses.into_iter().find_map(Result::err);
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
    pub(super) async fn follow(mut self) {
        let monitors = std::mem::take(&mut self.monitors).into_iter();
        let mut checks: FuturesUnordered<_> = monitors.map(Monitor::check_later).collect();
        while let Some((monitor, status)) = checks.next().await {
            let has_two_writers = matches!(self.chooser.choice(), Some(Choice::Neither(_)));
            let host = monitor.host;
            let is_past_grace = |since: Instant| since.elapsed() >= SPLIT_BRAIN_GRACE;
            if monitor.silent_since.is_some_and(is_past_grace) {
                self.update(|chooser| chooser.note_stopped(host));
            } else if status.is_some() || !has_two_writers || is_past_grace(monitor.responded) {
                self.update(|chooser| chooser.note(host, status));
            }
            checks.push(monitor.check_later());
        }
    }

    /// Lets the chooser take in a check, and moves the connections if its choice changes.
    fn update(&mut self, note: impl FnOnce(&mut Chooser)) {
        let before = self.chooser.choice().cloned();
        let known = self.chooser.stale_writers();
        note(&mut self.chooser);
        let stale = self.chooser.stale_writers().into_iter();
        for host in stale.filter(|host| !known.contains(host)) {
            tracing::warn!(
                host = address(&self.pools.hosts[host]),
                "a second host takes writes, and is not used; if it is a former primary, make it a read-only replica. \
                 If it is the new primary, make both hosts read-only for two seconds, and then only this one writable"
            );
        }
        let choice = self.chooser.choice();
        let Some(choice) = choice.filter(|choice| Some(*choice) != before.as_ref()) else {
            return;
        };
        let Ok(former) = self.chosen.send_replace(self.pools.open(choice)) else {
            return;
        };
        // New connections now use the new choice of host. Let open transactions on the old connections finish if their
        // host is still the writer, or is a Galera node that is still in sync with its cluster. Otherwise abort them.
        let is_healthy = matches!(
            (&before, choice),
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
                    "{first} and {second} both take writes, so neither is used; make the outdated one read-only, or stop it"
                );
                tracing::error!("{reason}");
                return Err(unavailable(reason));
            }
        };
        let host = address(options);
        match mode {
            Mode::ReadWrite => tracing::info!(host, "this database host takes the writes"),
            Mode::ReadOnly => tracing::warn!(host, "no database host takes writes; only reading"),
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
