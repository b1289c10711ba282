//! What an instance remembers about one host.

use std::collections::BTreeSet;

use super::report::{HostReport, LogReport, Replication, WriteOrigin};
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::status::{Role, ServerStatus};

/// The result of a check.
#[derive(Debug, Clone)]
pub(super) enum CheckResult {
    Responded(HostReport),
    /// The check failed, but the host may still be serving other instances.
    Failed,
    /// The host has been silent for so long that it counts as stopped.
    Stopped,
}

/// Whether a host may be taking writes and, if not, how it stopped.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum WriteState {
    /// It takes writes, or may do so for other instances.
    #[default]
    Possible,
    /// The host was made read-only while running, which means that an operator decided to hand
    /// over.
    SteppedDown,
    /// The host has stopped, or has come back read-only. This can happen without any operator
    /// deciding it.
    Interrupted,
}

#[derive(Debug, Default)]
pub(super) struct Host {
    /// The host's latest response. It is stale unless `responds` is true.
    report: Option<HostReport>,
    responds: bool,
    pub(super) writing: WriteState,
    /// Whether the host was read-only and has responded to every check since. If it is writable
    /// now, that was caused by an operator or an election, not by a restart.
    pub(super) was_replica: bool,
    /// The hosts that have taken writes at the same time as this one, since it was last read-only.
    pub(super) rivals: BTreeSet<usize>,
    /// Whether the instance wrote to this host and later moved to another one. Reset when the host
    /// is seen read-only.
    pub(super) is_former_primary: bool,
    /// Whether the host was replicating when it last took writes.
    pub(super) replication: Replication,
    /// The newest log entry that it has reported.
    pub(super) newest: Option<EntryId>,
    /// Whether `newest` has appeared while the instance had no host for writes. If so, other
    /// instances may be selling on this host.
    pub(super) has_new_entry: bool,
}

impl Host {
    pub(super) fn note_check(&mut self, check: CheckResult) {
        let was_writer = self.origin_if_takes_writes().is_some();
        self.responds = false;
        match check {
            CheckResult::Responded(report) => self.note_response(report, was_writer),
            CheckResult::Failed => self.note_no_usable_response(WriteState::Possible),
            CheckResult::Stopped => self.note_no_usable_response(WriteState::Interrupted),
        }
    }

    fn note_response(&mut self, report: HostReport, was_writer: bool) {
        match report.status.role {
            Role::Writer => {
                self.writing = WriteState::Possible;
                self.replication = report.replication;
            }
            Role::NotSynced => self.note_no_usable_response(WriteState::Possible),
            Role::ReadOnly => {
                if was_writer {
                    self.writing = WriteState::SteppedDown;
                } else if self.writing == WriteState::Possible {
                    self.writing = WriteState::Interrupted;
                }
                self.was_replica = true;
                self.clear_distrust();
            }
        }
        if let Some(log) = &report.log {
            self.has_new_entry |= report.status.role == Role::Writer && log.newest != self.newest;
            self.newest.clone_from(&log.newest);
        }
        self.report = Some(report);
        self.responds = true;
    }

    fn note_no_usable_response(&mut self, writing: WriteState) {
        self.writing = writing;
        self.was_replica = false;
    }

    /// Clears every reason to suspect that the host lacks changes.
    pub(super) fn clear_distrust(&mut self) {
        self.rivals.clear();
        self.is_former_primary = false;
        self.has_new_entry = false;
    }

    /// The host's current status, or `None` if it is not responding.
    pub(super) fn status(&self) -> Option<&ServerStatus> {
        let report = self.report.as_ref().filter(|_| self.responds)?;
        Some(&report.status)
    }

    /// The host's origin, or `None` unless it currently takes writes.
    pub(super) fn origin_if_takes_writes(&self) -> Option<WriteOrigin> {
        let report = self.report.as_ref().filter(|_| self.responds)?;
        (report.status.role == Role::Writer).then(|| report.origin())
    }

    /// Whether the two hosts are the same server or nodes of one Galera cluster, according to their
    /// latest responses.
    pub(super) fn has_same_origin(&self, other: &Self) -> bool {
        let mut both = self.report.iter().zip(&other.report);
        both.any(|(this, that)| this.origin() == that.origin())
    }

    /// Whether it replicates, and `other` did not. In a ring of two both replicate, so neither
    /// follows the other.
    pub(super) fn may_be_replica_of(&self, other: &Self) -> bool {
        self.replication == Replication::Running && other.replication != Replication::Running
    }

    /// Whether the host had all these entries at its latest response.
    pub(super) fn has_entries(&self, entries: &[EntryId]) -> bool {
        let found = self.log().map_or(&[][..], |log| &log.found);
        entries.iter().all(|entry| found.contains(entry))
    }

    /// Whether its latest response has shown all entries that the check looked for. A host whose
    /// log could not be read is neither complete nor incomplete.
    pub(super) fn has_all_wanted_entries(&self) -> bool {
        self.log().is_some_and(|log| !log.is_incomplete)
    }

    /// Whether the host's latest response lacked an entry that the check looked for.
    pub(super) fn lacks_wanted_entry(&self) -> bool {
        self.log().is_some_and(|log| log.is_incomplete)
    }

    fn log(&self) -> Option<&LogReport> {
        self.report.as_ref()?.log.as_ref()
    }
}
