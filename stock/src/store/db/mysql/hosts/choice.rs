//! Decides which of several hosts an instance uses, without I/O. Hosts are identified by their
//! index in the URL.
//!
//! An instance stays on its writer while that host takes writes. A replica that becomes writable
//! after the writer has failed was promoted, and is used at once. A host that takes writes at the
//! same time as another one is a *rival* of that host. It may have been promoted early, but it may
//! also be an operator's mistake. So it must pass [`HostChooser::distrust_reason`].

use std::collections::{BTreeSet, VecDeque};
use std::fmt;

use super::host::{CheckResult, Host, WriteState};
use super::report::{Replication, WriteOrigin};
use crate::store::db::commits::{EntryId, MAX_RECENT_COMMITS};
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
    /// Both hosts take writes, and would sell the same units.
    Neither([usize; 2]),
}

/// Why a host that takes writes is not used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DistrustReason {
    FormerPrimary,
    /// Its rival, which took writes at the same time, may still be taking them.
    OtherHostMayWrite,
    /// It was not seen as a replica before it took writes, so it may be a former primary.
    NotPromoted,
    Replicates,
    /// The database user lacks the privilege to see whether the host replicates.
    MayReplicate,
    MayLackChanges,
}

impl fmt::Display for DistrustReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::FormerPrimary => {
                "this instance has already moved from this host to another primary"
            }
            Self::OtherHostMayWrite => "the primary may still take writes",
            Self::NotPromoted => "this host came up writable, so it may be outdated",
            Self::Replicates => "this host is still replicating, so it was not promoted",
            Self::MayReplicate => {
                "this host may still be replicating; to check, the database user needs SELECT on \
                 performance_schema.replication_applier_status"
            }
            Self::MayLackChanges => {
                "changes that this instance has seen were not found on this host"
            }
        })
    }
}

/// What an instance knows about its hosts.
#[derive(Debug)]
pub(super) struct HostChooser {
    hosts: Vec<Host>,
    choice: Option<HostChoice>,
    /// The latest host that was chosen for writes, and its origin.
    last_writer: Option<(usize, WriteOrigin)>,
    /// Whether the chosen writer has taken writes at each check since it was chosen.
    is_settled: bool,
    /// The latest commits of this instance on `last_writer`.
    commits: VecDeque<EntryId>,
}

impl HostChooser {
    /// Makes the first choice, given one check of each host.
    pub(super) fn new(checks: impl IntoIterator<Item = CheckResult>) -> Self {
        let host = |check| {
            let mut host = Host::default();
            host.note_check(check);
            host
        };
        let mut chooser = Self {
            hosts: checks.into_iter().map(host).collect(),
            choice: None,
            last_writer: None,
            is_settled: false,
            commits: VecDeque::new(),
        };
        chooser.update_choice();
        chooser
    }

    /// `None` if no host has been usable yet.
    pub(super) fn choice(&self) -> Option<&HostChoice> {
        self.choice.as_ref()
    }

    pub(super) fn is_synced_writer(&self, host: usize) -> bool {
        self.with_role(Role::Writer)
            .any(|(found, status)| found == host && !status.is_donor)
    }

    /// How many hosts take writes. The nodes of a Galera cluster count as one.
    pub(super) fn primary_count(&self) -> usize {
        BTreeSet::from_iter(self.hosts.iter().filter_map(Host::origin_if_takes_writes)).len()
    }

    /// The hosts that take writes but must not be used, each with the reason.
    pub(super) fn distrusted_writers(&self) -> Vec<(usize, DistrustReason)> {
        let writers = self.with_role(Role::Writer);
        let distrusted = writers.filter_map(|(host, _)| Some((host, self.distrust_reason(host)?)));
        distrusted.collect()
    }

    /// The log entries that the next checks must look for. None are needed without a rival.
    pub(super) fn entries_to_look_for(&self) -> Vec<EntryId> {
        if self.hosts.iter().all(|host| host.rivals.is_empty()) {
            return Vec::new();
        }
        self.latest_seen_entries()
    }

    /// Records commits that this instance has made.
    pub(super) fn note_commits(&mut self, commits: impl IntoIterator<Item = EntryId>) {
        self.commits.extend(commits);
        let excess = self.commits.len().saturating_sub(MAX_RECENT_COMMITS);
        self.commits.drain(..excess);
    }

    /// Records the result of a check, and updates the choice.
    pub(super) fn note_check(&mut self, host: usize, check: CheckResult) {
        self.hosts[host].note_check(check);
        // A server with two addresses looks like two servers if it restarts between their checks.
        if let Some((_, origin)) = &self.last_writer
            && self.hosts[host].origin_if_takes_writes().as_ref() == Some(origin)
        {
            self.hosts[host].is_former_primary = false;
        }
        if self.is_last_writer(host) && self.is_settled && self.last_writer_takes_writes() {
            self.mark_rivals_of_confirmed_writer(host);
        }
        self.update_choice();
    }

    /// The writer has confirmed that it still takes writes, so any other writable host outside its
    /// cluster is a rival. Without this confirmation, the other host could be the result of a
    /// normal failover.
    fn mark_rivals_of_confirmed_writer(&mut self, writer: usize) {
        let origin = self.hosts[writer].origin_if_takes_writes();
        for host in &mut self.hosts {
            match host.origin_if_takes_writes() {
                Some(other) if Some(&other) == origin.as_ref() => host.clear_distrust(),
                Some(_) => host.rivals = BTreeSet::from([writer]),
                None => {}
            }
        }
        // The writer itself lacks these commits if it was restored from a backup. In that case, do
        // not require them of any other host.
        if self.hosts[writer].lacks_wanted_entry() {
            self.commits.clear();
        }
    }

    fn update_choice(&mut self) {
        let writer = self.choose_writer();
        self.is_settled = matches!(writer, Some(HostChoice::Writer { .. }));
        let Some(choice) = writer.or_else(|| self.choose_reader()) else {
            return;
        };
        match &choice {
            HostChoice::Writer { host, .. } => self.adopt_writer_and_distrust_others(*host),
            HostChoice::Neither(_) => self.mark_tied_hosts_as_rivals(),
            HostChoice::Reader { .. } => {}
        }
        self.choice = Some(choice);
    }

    /// Records `writer` as the chosen host, and distrusts the hosts that it was chosen over,
    /// because they will lack its changes.
    fn adopt_writer_and_distrust_others(&mut self, writer: usize) {
        let Some(origin) = self.hosts[writer].origin_if_takes_writes() else {
            return;
        };
        if let Some((former, former_origin)) = self.last_writer.replace((writer, origin.clone())) {
            let has_restarted = former == writer && former_origin.name == origin.name;
            if former_origin != origin && !has_restarted {
                self.hosts[former].is_former_primary = true;
                self.commits.clear();
            }
        }
        for host in &mut self.hosts {
            host.has_new_entry = false;
            if !host.rivals.is_empty() {
                host.rivals = BTreeSet::from([writer]);
            }
        }
        self.hosts[writer].clear_distrust();
    }

    /// Marks the tied hosts, which the instance cannot choose between, as rivals of each other.
    fn mark_tied_hosts_as_rivals(&mut self) {
        let tied = Vec::from_iter(self.writer_candidates().map(|(host, _)| host));
        for &host in &tied {
            let others = tied.iter().filter(|other| **other != host);
            self.hosts[host].rivals.extend(others);
        }
    }

    /// Chooses among the hosts that take writes. In a Galera cluster, this picks the first synced
    /// node, or failing that the first donor. Outside Galera, the current writer is kept.
    fn choose_writer(&self) -> Option<HostChoice> {
        let retained = self.last_writer_if_preferred();
        let writers: Vec<_> = self
            .writer_candidates()
            .filter(|(host, _)| retained.is_none_or(|writer| self.have_same_origin(writer, *host)))
            .collect();
        let (first, _) = *writers.first()?;
        if let Some((rival, _)) = writers
            .iter()
            .find(|(host, _)| !self.have_same_origin(first, *host))
        {
            return Some(HostChoice::Neither([first, *rival]));
        }
        let (host, status) = writers
            .into_iter()
            .filter(|(host, _)| retained.is_some() || self.distrust_reason(*host).is_none())
            .min_by_key(|(host, status)| {
                if status.is_galera {
                    status.is_donor
                } else {
                    retained != Some(*host)
                }
            })?;
        let status = status.clone();
        Some(HostChoice::Writer { host, status })
    }

    /// Returns the last writer if it still takes writes and has priority over the other hosts that
    /// do.
    fn last_writer_if_preferred(&self) -> Option<usize> {
        let (writer, _) = self.last_writer.as_ref()?;
        let keeps_place = self.last_writer_takes_writes()
            && (self.is_settled || self.may_resume_despite_rivals(*writer));
        keeps_place.then_some(*writer)
    }

    /// Whether the last writer can be used again after an outage, although it has rivals. It cannot
    /// if other instances may have moved to a rival, or if a rival has gained changes that the
    /// writer lacks.
    fn may_resume_despite_rivals(&self, writer: usize) -> bool {
        let this = &self.hosts[writer];
        let is_no_successor = |host: &Host| {
            let looks_promoted =
                host.replication == Replication::Stopped && !host.lacks_wanted_entry();
            host.rivals.contains(&writer) && !looks_promoted
        };
        let others = self.writer_candidates().map(|(host, _)| &self.hosts[host]);
        let others = Vec::from_iter(others.filter(|host| !host.has_same_origin(this)));
        // A writer that replicates receives its rival's changes, so its log cannot reveal that
        // other instances are selling on the rival.
        this.replication != Replication::Running
            && this.has_all_wanted_entries()
            && !others.is_empty()
            && others.into_iter().all(is_no_successor)
    }

    /// Why this host must not be used, although it takes writes.
    fn distrust_reason(&self, host: usize) -> Option<DistrustReason> {
        let this = &self.hosts[host];
        if this.is_former_primary {
            return Some(DistrustReason::FormerPrimary);
        }
        let mut rivals = this.rivals.iter();
        let reason = rivals.find_map(|rival| self.distrust_beside_rival(this, *rival));
        reason.or_else(|| {
            // A replica can restart as writable during an outage of the writer. In that case, the
            // two were never seen taking writes at the same time.
            let writer = &self.hosts[self.last_writer.as_ref()?.0];
            let has_restarted = !this.was_replica && writer.writing != WriteState::SteppedDown;
            (has_restarted && this.may_be_replica_of(writer)).then_some(DistrustReason::Replicates)
        })
    }

    /// Why `host` must not replace `rival`, after both have taken writes at the same time.
    fn distrust_beside_rival(&self, host: &Host, rival: usize) -> Option<DistrustReason> {
        let other = &self.hosts[rival];
        match other.writing {
            _ if host.has_same_origin(other) => None,
            WriteState::Possible => Some(DistrustReason::OtherHostMayWrite),
            ended if self.is_last_writer(rival) => self.distrust_as_successor(host, ended),
            // The instance has used neither host, so either could be the outdated one. By making
            // the other host read-only, the operator has now said which.
            WriteState::SteppedDown => None,
            // The other host may have been stopped because it is outdated, but it may also be the
            // primary and merely restarting.
            WriteState::Interrupted if host.may_be_replica_of(other) => {
                Some(DistrustReason::Replicates)
            }
            WriteState::Interrupted => self.distrust_if_behind(host),
        }
    }

    /// Why a rival must not replace the last writer. `ended` says how that writer stopped taking
    /// writes.
    fn distrust_as_successor(&self, host: &Host, ended: WriteState) -> Option<DistrustReason> {
        if !host.was_replica {
            return Some(DistrustReason::NotPromoted);
        }
        match (ended, host.replication) {
            (WriteState::Interrupted, Replication::Running) => Some(DistrustReason::Replicates),
            (WriteState::Interrupted, Replication::Unknown) => Some(DistrustReason::MayReplicate),
            _ => self.distrust_if_behind(host),
        }
    }

    fn distrust_if_behind(&self, host: &Host) -> Option<DistrustReason> {
        (!host.has_entries(&self.latest_seen_entries())).then_some(DistrustReason::MayLackChanges)
    }

    /// The latest changes that this instance has seen. A host that has these has the earlier ones
    /// too.
    fn latest_seen_entries(&self) -> Vec<EntryId> {
        let hosts = self.hosts.iter().enumerate();
        let in_use =
            hosts.filter(|(place, host)| self.is_last_writer(*place) || host.has_new_entry);
        let newest = in_use.filter_map(|(_, host)| host.newest.as_ref());
        self.commits.iter().chain(newest).cloned().collect()
    }

    /// Chooses the host to read from while no host takes writes. An instance stays on its current
    /// host, because a replica may have older records.
    fn choose_reader(&self) -> Option<HostChoice> {
        let mut readers = self.with_role(Role::ReadOnly);
        let (host, status) = match &self.choice {
            Some(HostChoice::Writer { host, .. } | HostChoice::Reader { host, .. }) => {
                readers.find(|(found, _)| found == host)?
            }
            Some(HostChoice::Neither(_)) | None => readers.next()?,
        };
        let status = status.clone();
        Some(HostChoice::Reader { host, status })
    }

    fn is_last_writer(&self, host: usize) -> bool {
        matches!(self.last_writer, Some((writer, _)) if writer == host)
    }

    fn have_same_origin(&self, host: usize, other: usize) -> bool {
        self.hosts[host].has_same_origin(&self.hosts[other])
    }

    /// Whether the last writer takes writes, and is still the same server. It may have restarted.
    fn last_writer_takes_writes(&self) -> bool {
        self.last_writer.as_ref().is_some_and(|(host, chosen)| {
            let current = self.hosts[*host].origin_if_takes_writes();
            current.is_some_and(|current| current.name == chosen.name)
        })
    }

    /// The hosts that take writes, except for former primaries.
    fn writer_candidates(&self) -> impl Iterator<Item = (usize, &ServerStatus)> {
        let writers = self.with_role(Role::Writer);
        writers.filter(|(host, _)| !self.hosts[*host].is_former_primary)
    }

    fn with_role(&self, role: Role) -> impl Iterator<Item = (usize, &ServerStatus)> {
        let hosts = self.hosts.iter().enumerate();
        let responding = hosts.filter_map(|(place, host)| Some((place, host.status()?)));
        responding.filter(move |(_, status)| status.role == role)
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
