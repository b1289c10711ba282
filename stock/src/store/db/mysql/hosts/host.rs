//! What an instance remembers about one host.

use std::collections::BTreeSet;

use super::report::{HostReport, LogReport, Replication, WriteOrigin};
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::status::{Role, ServerStatus};

/// The result of a check.
#[derive(Debug, Clone)]
pub(super) enum CheckResult {
    Responded(HostReport),
    /// The host may still serve other instances.
    Failed,
    /// The host has been silent for so long that it counts as stopped.
    Stopped,
}

/// Whether a host takes writes, and how that has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum WriteState {
    /// It takes writes, or may do so for other instances.
    #[default]
    Possible,
    /// It was made read-only while it ran. That is an operator's decision to hand over.
    SteppedDown,
    /// It has stopped, or has come back read-only. That happens without any decision.
    Interrupted,
}

#[derive(Debug, Default)]
pub(super) struct Host {
    /// Its latest response, which is outdated unless `responds`.
    report: Option<HostReport>,
    responds: bool,
    pub(super) writing: WriteState,
    /// Whether it was read-only, and has responded to each check since. Then an operator or an
    /// election has made it writable, and not a restart.
    pub(super) was_replica: bool,
    /// The hosts beside which it has taken writes since it was last read-only.
    pub(super) rivals: BTreeSet<usize>,
    /// Whether the instance has written to it, and later to another host. That ends when it is
    /// read-only.
    pub(super) is_former_primary: bool,
    /// Its replication when it last took writes.
    pub(super) replication: Replication,
    /// The newest log entry that it has reported.
    pub(super) newest: Option<EntryId>,
    /// Whether `newest` has appeared while the instance had no host for writes. Other instances
    /// may sell here.
    pub(super) has_new_entry: bool,
}

impl Host {
    pub(super) fn note_check(&mut self, check: CheckResult) {
        let was_writer = self.writer_origin().is_some();
        self.responds = false;
        match check {
            CheckResult::Responded(report) => self.note_response(report, was_writer),
            CheckResult::Failed => self.note_absence(WriteState::Possible),
            CheckResult::Stopped => self.note_absence(WriteState::Interrupted),
        }
    }

    fn note_response(&mut self, report: HostReport, was_writer: bool) {
        match report.status.role {
            Role::Writer => {
                self.writing = WriteState::Possible;
                self.replication = report.replication;
            }
            Role::NotSynced => self.note_absence(WriteState::Possible),
            Role::ReadOnly => {
                if was_writer {
                    self.writing = WriteState::SteppedDown;
                } else if self.writing == WriteState::Possible {
                    self.writing = WriteState::Interrupted;
                }
                self.was_replica = true;
                self.trust();
            }
        }
        if let Some(log) = &report.log {
            self.has_new_entry |= report.status.role == Role::Writer && log.newest != self.newest;
            self.newest.clone_from(&log.newest);
        }
        self.report = Some(report);
        self.responds = true;
    }

    fn note_absence(&mut self, writing: WriteState) {
        self.writing = writing;
        self.was_replica = false;
    }

    /// Forgets all reasons why it may lack changes.
    pub(super) fn trust(&mut self) {
        self.rivals.clear();
        self.is_former_primary = false;
        self.has_new_entry = false;
    }

    /// `None` if it does not respond.
    pub(super) fn status(&self) -> Option<&ServerStatus> {
        let report = self.report.as_ref().filter(|_| self.responds)?;
        Some(&report.status)
    }

    /// Its origin, while it takes writes.
    pub(super) fn writer_origin(&self) -> Option<WriteOrigin> {
        let report = self.report.as_ref().filter(|_| self.responds)?;
        (report.status.role == Role::Writer).then(|| report.origin())
    }

    /// Whether both are nodes of one Galera cluster, or the same server, by their latest responses.
    pub(super) fn has_same_origin(&self, other: &Self) -> bool {
        let mut both = self.report.iter().zip(&other.report);
        both.any(|(this, that)| this.origin() == that.origin())
    }

    /// Whether it replicates, and `other` did not. In a ring of two both replicate, so neither
    /// follows the other.
    pub(super) fn follows(&self, other: &Self) -> bool {
        self.replication == Replication::Running && other.replication != Replication::Running
    }

    /// Whether it has all these entries, by its latest response.
    pub(super) fn has_entries(&self, entries: &[EntryId]) -> bool {
        let found = self.log().map_or(&[][..], |log| &log.found);
        entries.iter().all(|entry| found.contains(entry))
    }

    /// Whether its latest response has shown all entries that the check looked for. A host whose
    /// log could not be read is neither complete nor incomplete.
    pub(super) fn is_complete(&self) -> bool {
        self.log().is_some_and(|log| !log.is_incomplete)
    }

    /// Whether it lacked an entry that the check of its latest response looked for.
    pub(super) fn is_incomplete(&self) -> bool {
        self.log().is_some_and(|log| log.is_incomplete)
    }

    fn log(&self) -> Option<&LogReport> {
        self.report.as_ref()?.log.as_ref()
    }
}
