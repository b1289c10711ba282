//! Continuously checks the hosts of a URL, and moves the connections to the one that takes writes.
//!
//! Each host has a monitor with a connection of its own. When the choice changes, new pools are
//! opened, and statements waiting for a failed host fail immediately. A lost COMMIT is then looked
//! up on the new host.

mod choice;
mod monitor;
mod report;

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use metrics::gauge;
use sqlx::mysql::MySqlConnectOptions;
use tokio::sync::watch;

use self::choice::{HostChoice, HostChooser, WaitReason};
use self::monitor::HostMonitor;
use super::ChosenHostPools;
use super::connect::AccessMode;
use super::pool::HostPools;
use crate::store::db::commits::DataLossSignal;
use crate::store::db::url::{MySqlUrl, host_label};
use crate::store::{StoreError, StoreOptions};

/// Tells the operator how to stop a host from taking writes.
const DEMOTE_ADVICE: &str = "run `SET GLOBAL read_only = ON` there. Stop it instead if it is a \
    semi-synchronous primary, where that statement would hang";

/// Tells the operator how to make instances use a host.
const CONFIRM_ADVICE: &str = "stop any replication on it, and then make it read-only for two \
    seconds or restart the instances";

/// Monitors the hosts of a URL, and publishes the pools of the chosen one.
pub(super) struct HostFollower {
    pools: PoolFactory,
    monitors: Vec<HostMonitor>,
    chooser: HostChooser,
    chosen: watch::Sender<ChosenHostPools>,
}

impl HostFollower {
    /// Checks each host once. Fails if none can be used.
    pub(super) async fn open(
        url: &MySqlUrl,
        store_options: StoreOptions,
        data_loss: DataLossSignal,
    ) -> Result<Self, StoreError> {
        let hosts = url.connect_options_per_host();
        let monitor = |(host, options)| HostMonitor::new(host, options);
        let mut monitors: Vec<_> = hosts.iter().cloned().enumerate().map(monitor).collect();
        let reports = join_all(monitors.iter_mut().map(HostMonitor::check)).await;
        let chooser = HostChooser::new(reports.iter().cloned().map(Result::ok));
        let Some(choice) = chooser.choice() else {
            let error = reports.into_iter().find_map(Result::err);
            return Err(
                error.unwrap_or_else(|| unavailable_error("no Galera node is synced".into()))
            );
        };
        let pools = PoolFactory {
            hosts,
            store_options,
            data_loss,
        };
        Ok(Self {
            chosen: watch::Sender::new(pools.open_pools_for(choice)),
            pools,
            monitors,
            chooser,
        })
    }

    pub(super) fn subscribe_to_chosen_host(&self) -> watch::Receiver<ChosenHostPools> {
        self.chosen.subscribe()
    }

    /// Runs until the task is aborted. A silent host does not delay the checks of the others.
    pub(super) async fn monitor_and_switch_hosts(mut self) {
        let monitors = std::mem::take(&mut self.monitors).into_iter();
        let mut checks: FuturesUnordered<_> =
            monitors.map(HostMonitor::check_after_pause).collect();
        while let Some((monitor, check)) = checks.next().await {
            let before = self.chooser.choice().cloned();
            let known = self.chooser.second_writers();
            self.chooser.note_check(monitor.host, check);
            self.switch_if_changed(before.as_ref());
            self.report_second_writers(&known);
            checks.push(monitor.check_after_pause());
        }
    }

    /// Updates `stock_database_primaries`, and warns of each host that takes writes next to the
    /// writer, unless it is in `known`.
    fn report_second_writers(&self, known: &[usize]) {
        let primaries = u32::try_from(self.chooser.primary_count()).unwrap_or(u32::MAX);
        gauge!("stock_database_primaries").set(primaries);
        let second_writers = self.chooser.second_writers().into_iter();
        for host in second_writers.filter(|host| !known.contains(host)) {
            tracing::warn!(
                host = host_label(&self.pools.hosts[host]),
                "a second host takes writes, so the next outage of the primary will stop the \
                 sale. If this host is a replica or is outdated, {DEMOTE_ADVICE}. To use this \
                 host instead, stop the primary. Once this host has every order, {CONFIRM_ADVICE}"
            );
        }
    }

    /// Moves the connections if the choice has changed.
    fn switch_if_changed(&mut self, before: Option<&HostChoice>) {
        let choice = self.chooser.choice();
        let Some(choice) = choice.filter(|choice| Some(*choice) != before) else {
            return;
        };
        let Ok(former) = self.chosen.send_replace(self.pools.open_pools_for(choice)) else {
            return;
        };
        // New connections now use the new choice of host. Let open transactions on the old
        // connections finish if their host is still the writer, or is a Galera node that is still
        // in sync with its cluster. Otherwise abort them.
        let is_healthy = matches!(
            (before, choice),
            (Some(HostChoice::Writer { host, .. }), HostChoice::Writer { host: next, .. })
                if host == next || self.chooser.is_synced_writer(*host)
        );
        if !is_healthy {
            former.fail_all_statements();
        }
        tokio::spawn(former.close());
    }
}

/// What is needed to open the pools of any host.
struct PoolFactory {
    hosts: Vec<MySqlConnectOptions>,
    store_options: StoreOptions,
    data_loss: DataLossSignal,
}

impl PoolFactory {
    fn open_pools_for(&self, choice: &HostChoice) -> ChosenHostPools {
        let (options, status, mode) = match choice {
            HostChoice::Writer { host, status } => {
                (&self.hosts[*host], status, AccessMode::ReadWrite)
            }
            HostChoice::Reader { host, status } => {
                (&self.hosts[*host], status, AccessMode::ReadOnly)
            }
            HostChoice::Waiting(reason) => {
                let reason = self.explain(*reason);
                tracing::error!("{reason}");
                return Err(unavailable_error(reason));
            }
        };
        let host = host_label(options);
        match mode {
            AccessMode::ReadWrite => tracing::info!(host, "sending writes to this database host"),
            AccessMode::ReadOnly => {
                tracing::warn!(
                    host,
                    "no database host takes writes; this instance is only reading"
                );
            }
        }
        Ok(HostPools::new(
            options,
            status,
            self.store_options,
            mode,
            &self.data_loss,
        ))
    }

    /// Says why no host is used, and what the operator must do.
    fn explain(&self, reason: WaitReason) -> String {
        let label = |host: usize| host_label(&self.hosts[host]);
        match reason {
            WaitReason::TwoWriters(hosts) => {
                let [first, second] = hosts.map(label);
                format!(
                    "{first} and {second} both take writes, so this instance will use neither. \
                     Find out which one is the replica or is outdated, and {DEMOTE_ADVICE}. To \
                     use the other host, {CONFIRM_ADVICE}"
                )
            }
            // The host may well be the true primary, so the advice does not start with demoting it.
            WaitReason::MayBeOutdated(host) => format!(
                "{} takes writes but may be outdated, so this instance will not use it. If it has \
                 the latest orders, or the host that had them is lost, {CONFIRM_ADVICE}. \
                 If another host has them, bring that one back, but first keep this one from \
                 taking writes: {DEMOTE_ADVICE}. See \"When instances wait\" in the manual",
                label(host)
            ),
            WaitReason::NoWriter => "no database host takes writes; make the one with the latest \
                orders writable"
                .to_owned(),
        }
    }
}

fn unavailable_error(reason: String) -> StoreError {
    // Wrap the text in `InvalidArgument`, because only this sqlx error shows its text unchanged.
    StoreError::Unavailable(Arc::new(sqlx::Error::InvalidArgument(reason)))
}
