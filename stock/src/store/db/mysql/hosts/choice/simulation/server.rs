//! A database server with one record, as far as the choice of hosts can see it.

use crate::domain::request::RequestId;
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::hosts::report::{HostReport, LogReport, Replication};
use crate::store::db::mysql::status::{Role, ServerStatus};

/// How a server presents itself. A repair does not change that.
#[derive(Debug, Clone, Copy)]
pub(super) struct Identity {
    /// A copy has the name of its original.
    pub(super) name: usize,
    /// Each start gets a new number.
    pub(super) process: usize,
}

#[derive(Debug, Clone)]
pub(super) struct Server {
    pub(super) is_up: bool,
    pub(super) is_read_only: bool,
    /// The server whose changes it applies.
    pub(super) source: Option<usize>,
    pub(super) log: Vec<EntryId>,
}

impl Server {
    pub(super) fn primary(log: Vec<EntryId>) -> Self {
        Self {
            is_up: true,
            is_read_only: false,
            source: None,
            log,
        }
    }

    pub(super) fn replica_of(source: usize, log: Vec<EntryId>) -> Self {
        Self {
            is_read_only: true,
            source: Some(source),
            ..Self::primary(log)
        }
    }

    pub(super) fn takes_writes(&self) -> bool {
        self.is_up && !self.is_read_only
    }

    /// Commits a change under a number that no other change has.
    pub(super) fn commit(&mut self, request: usize) -> EntryId {
        let entry = EntryId {
            stock_id: 1,
            version: self.log.len() as u64,
            request_id: RequestId::new_unchecked(request.to_string()),
        };
        self.log.push(entry.clone());
        entry
    }

    /// Applies the changes of its source. A change of its own under the same version ends the
    /// replication.
    pub(super) fn apply(&mut self, source: &[EntryId]) {
        if source.starts_with(&self.log) {
            self.log = source.to_vec();
        } else if !self.log.starts_with(source) {
            self.source = None;
        }
    }

    /// Its response to a check.
    pub(super) fn report(&self, id: Identity, wanted: &[EntryId], has_grant: bool) -> HostReport {
        let found = wanted.iter().take_while(|entry| self.log.contains(entry));
        let found = Vec::from_iter(found.cloned());
        HostReport {
            status: ServerStatus {
                role: if self.is_read_only {
                    Role::ReadOnly
                } else {
                    Role::Writer
                },
                name: id.name.to_string(),
                group: None,
                is_galera: false,
                is_donor: false,
            },
            process: Some(id.process.to_string()),
            replication: match self.source {
                _ if self.is_read_only || !has_grant => Replication::Unknown,
                Some(_) => Replication::Running,
                None => Replication::Stopped,
            },
            log: Some(LogReport {
                newest: self.log.last().cloned(),
                is_incomplete: found.len() < wanted.len(),
                found,
            }),
        }
    }
}
