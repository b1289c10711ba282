//! Decides which of several hosts an instance uses, without I/O. Hosts are identified by their
//! index in the URL.
//!
//! An instance keeps its writer while that host takes writes. Without a writer, it uses a host only
//! if no other takes writes, and it is the [`LastWriter`] or a [`Standby`]. Otherwise it waits for
//! the operator. "Choosing a database host" in `docs/design.md` gives the reasons and the limits.

use std::collections::BTreeSet;
use std::time::Instant;

use super::report::HostReport;
use crate::store::db::mysql::status::{Role, ServerStatus};

/// The host in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum HostChoice {
    Writer {
        host: usize,
        status: ServerStatus,
    },
    /// No host takes writes, so this one serves reads.
    Reader {
        host: usize,
        status: ServerStatus,
    },
    Waiting(WaitReason),
}

/// Why an instance uses no host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WaitReason {
    /// Both hosts take writes, and would sell the same units.
    TwoWriters([usize; 2]),
    /// Only this host takes writes, but it may lack orders.
    MayBeOutdated(usize),
    /// The hosts that the instance refused no longer take writes, and neither does any other.
    NoWriter,
}

/// A finished check of one host.
#[derive(Debug)]
pub(super) struct Check {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// `None` if the check failed. The host may still be serving other instances.
    pub(super) report: Option<HostReport>,
}

/// What an instance knows about its hosts.
#[derive(Debug)]
pub(super) struct HostChooser {
    hosts: Vec<Host>,
    choice: Option<HostChoice>,
    last_writer: Option<LastWriter>,
    /// Whether `last_writer` has taken writes at each check since it was chosen.
    has_writer: bool,
    /// The latest host that was chosen, for writes or for reads.
    last_used: Option<usize>,
}

#[derive(Debug)]
struct Host {
    /// The response to the latest check.
    report: Option<HostReport>,
    standby: Option<Standby>,
}

/// A server process that was seen read-only, and has not overlapped with a writable host since. If
/// it takes writes now, it was promoted. A restart proves nothing of the kind, because servers are
/// writable by default.
#[derive(Debug)]
struct Standby {
    report: HostReport,
    /// The end of the first later check that did not find the host read-only.
    maybe_writable_since: Option<Instant>,
}

/// The latest host that was chosen for writes.
#[derive(Debug)]
struct LastWriter {
    host: usize,
    /// The hosts of the URL that have led to this server. Any may be the first to respond after a
    /// restart.
    addresses: BTreeSet<usize>,
    report: HostReport,
}

impl HostChooser {
    /// Makes the first choice, given the response of each host to one check.
    pub(super) fn new(reports: impl IntoIterator<Item = Option<HostReport>>) -> Self {
        let host = |report: Option<HostReport>| Host {
            standby: report.as_ref().and_then(Standby::if_read_only),
            report,
        };
        let mut chooser = Self {
            hosts: reports.into_iter().map(host).collect(),
            choice: None,
            last_writer: None,
            has_writer: false,
            last_used: None,
        };
        // A new instance knows no history, so it has to trust the only writable host.
        let first = chooser.with_role(Role::Writer).next();
        chooser.last_writer = first.map(|(host, report)| chooser.describe_writer(host, report));
        chooser.update_choice();
        chooser
    }

    /// `None` if no host has been usable yet.
    pub(super) fn choice(&self) -> Option<&HostChoice> {
        self.choice.as_ref()
    }

    pub(super) fn is_synced_writer(&self, host: usize) -> bool {
        self.with_role(Role::Writer)
            .any(|(found, report)| found == host && !report.status.is_donor)
    }

    /// How many hosts take writes. The nodes of a Galera cluster count as one.
    pub(super) fn primary_count(&self) -> usize {
        let is_first_of_origin = |&(host, report): &(usize, &HostReport)| {
            !self
                .with_role(Role::Writer)
                .any(|(earlier, other)| earlier < host && other.has_same_origin(report))
        };
        self.with_role(Role::Writer)
            .filter(is_first_of_origin)
            .count()
    }

    /// The hosts that take writes next to the writer, and would not be used if it failed.
    pub(super) fn second_writers(&self) -> Vec<usize> {
        if !self.has_writer {
            return Vec::new();
        }
        let writers = self.with_role(Role::Writer);
        let untrusted = writers.filter(|(host, report)| !self.is_trusted(*host, report));
        untrusted.map(|(host, _)| host).collect()
    }

    /// Records the result of a check, and updates the choice.
    pub(super) fn note_check(&mut self, host: usize, check: Check) {
        if let Some(report) = &check.report
            && report.status.role == Role::Writer
        {
            for Host { standby, .. } in &mut self.hosts {
                standby.take_if(|standby| standby.has_overlapped(report, check.began));
            }
        }
        self.hosts[host].note_check(check);
        self.update_choice();
    }

    fn update_choice(&mut self) {
        let among_writers = self.choose_among_writers();
        self.has_writer = matches!(among_writers, Some(HostChoice::Writer { .. }));
        if !self.has_writer && self.may_last_writer_be_replaced() {
            self.last_writer = None;
        }
        // If there is nothing to choose, stay with a silent host, which may only be slow.
        let Some(choice) = among_writers.or_else(|| self.choose_reader()) else {
            return;
        };
        if let HostChoice::Writer { host, .. } = choice {
            let report = self.hosts[host].report.as_ref();
            self.last_writer = report.map(|report| self.describe_writer(host, report));
        }
        if let HostChoice::Writer { host, .. } | HostChoice::Reader { host, .. } = choice {
            self.last_used = Some(host);
        }
        self.choice = Some(choice);
    }

    fn describe_writer(&self, host: usize, report: &HostReport) -> LastWriter {
        let last = self.last_writer.as_ref();
        let known = last.filter(|last| last.is_same_server(host, report));
        let mut addresses = known.map_or_default(|last| last.addresses.clone());
        let writers = self.with_role(Role::Writer);
        let same_process = writers.filter(|(_, other)| other.has_same_origin(report));
        addresses.extend(same_process.map(|(address, _)| address));
        LastWriter {
            host,
            addresses,
            report: report.clone(),
        }
    }

    /// Returns `None` if no host takes writes.
    fn choose_among_writers(&self) -> Option<HostChoice> {
        let kept = self.kept_writer();
        let candidates = || {
            self.with_role(Role::Writer)
                .filter(|(_, report)| kept.is_none_or(|(_, kept)| kept.has_same_origin(report)))
        };
        let (first, origin) = candidates().next()?;
        if let Some((second, _)) = candidates().find(|(_, other)| !other.has_same_origin(origin)) {
            return Some(HostChoice::Waiting(WaitReason::TwoWriters([first, second])));
        }
        if !candidates().any(|(host, report)| self.is_trusted(host, report)) {
            return Some(HostChoice::Waiting(WaitReason::MayBeOutdated(first)));
        }
        // On Galera, all instances prefer the first synced node, so that they do not conflict.
        let (host, report) = match kept {
            Some(kept) if !origin.status.is_galera => kept,
            _ => candidates().min_by_key(|(_, report)| report.status.is_donor)?,
        };
        let status = report.status.clone();
        Some(HostChoice::Writer { host, status })
    }

    /// The writer, if it has taken writes without a break.
    fn kept_writer(&self) -> Option<(usize, &HostReport)> {
        let last = self.last_writer.as_ref().filter(|_| self.has_writer)?;
        self.with_role(Role::Writer)
            .find(|(host, report)| *host == last.host && last.is_same_server(*host, report))
    }

    /// Whether a writable host may be used if no other takes writes.
    fn is_trusted(&self, host: usize, report: &HostReport) -> bool {
        let last = self.last_writer.as_ref();
        let standby = self.hosts[host].standby.as_ref();
        last.is_some_and(|last| last.shares_orders_with(host, report))
            || standby.is_some_and(|standby| standby.report.has_same_origin(report))
    }

    /// Whether a host takes writes that would not reach the last writer. An instance that starts
    /// now may sell there, and the last writer is then outdated.
    fn may_last_writer_be_replaced(&self) -> bool {
        self.last_writer.as_ref().is_some_and(|last| {
            self.with_role(Role::Writer)
                .any(|(host, report)| !last.shares_orders_with(host, report))
        })
    }

    /// Chooses the host to read from while no host takes writes. An instance does not change hosts
    /// for that, because a replica may have older records. For the same reason, one that is waiting
    /// goes on waiting.
    fn choose_reader(&self) -> Option<HostChoice> {
        if matches!(self.choice, Some(HostChoice::Waiting(_))) {
            return Some(HostChoice::Waiting(WaitReason::NoWriter));
        }
        let mut readers = self.with_role(Role::ReadOnly);
        let (host, report) =
            readers.find(|(host, _)| self.last_used.is_none_or(|last| last == *host))?;
        let status = report.status.clone();
        Some(HostChoice::Reader { host, status })
    }

    fn with_role(&self, role: Role) -> impl Iterator<Item = (usize, &HostReport)> {
        let hosts = self.hosts.iter().enumerate();
        let responding = hosts.filter_map(|(place, host)| Some((place, host.report.as_ref()?)));
        responding.filter(move |(_, report)| report.status.role == role)
    }
}

impl Host {
    fn note_check(&mut self, check: Check) {
        if let Some(standby) = check.report.as_ref().and_then(Standby::if_read_only) {
            self.standby = Some(standby);
        } else if let Some(standby) = &mut self.standby {
            standby.maybe_writable_since.get_or_insert(check.ended);
        }
        self.report = check.report;
    }
}

impl Standby {
    fn if_read_only(report: &HostReport) -> Option<Self> {
        (report.status.role == Role::ReadOnly).then(|| Self {
            report: report.clone(),
            maybe_writable_since: None,
        })
    }

    /// Whether it may have taken writes at the same time as `writer`, whose check began at `began`.
    ///
    /// NOTE: the order in which the reports arrive is not enough. In a clean switchover, the old
    /// primary's last report as a writer can arrive after the new one's first.
    fn has_overlapped(&self, writer: &HostReport, began: Instant) -> bool {
        self.maybe_writable_since.is_some_and(|since| since < began)
            && !self.report.has_same_origin(writer)
    }
}

impl LastWriter {
    /// Whether this is the last writer, which may have restarted. The name alone does not show
    /// that, because a copy of its disk has the same one.
    fn is_same_server(&self, host: usize, report: &HostReport) -> bool {
        self.addresses.contains(&host) && report.status.name == self.report.status.name
    }

    /// Whether this is the last writer, or a member of its Galera cluster or its group.
    fn shares_orders_with(&self, host: usize, report: &HostReport) -> bool {
        self.is_same_server(host, report)
            || self.report.has_same_origin(report)
            || report.status.is_in_group && report.status.group == self.report.status.group
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
