//! A database server, as far as the choice of hosts can see it.

use crate::store::db::mysql::hosts::report::HostReport;
use crate::store::db::mysql::status::{Role, ServerStatus};

/// What the servers form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A primary and its replicas. Nothing stops two of them from taking writes.
    Replicas,
    /// Only the elected member takes writes.
    Group,
    /// Every synced node takes writes, and all are equally right.
    Galera,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Running,
    Frozen,
    Stopped,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Server {
    pub(super) kind: Kind,
    pub(super) state: State,
    /// On Galera, whether the node is synced.
    pub(super) is_writable: bool,
    /// A copy has the name of its original.
    pub(super) name: usize,
    /// Each start gets a new number.
    pub(super) process: usize,
}

impl Server {
    pub(super) fn takes_writes(&self) -> bool {
        self.state == State::Running && self.is_writable
    }

    /// Its response to a check.
    pub(super) fn report(&self) -> HostReport {
        let is_galera = self.kind == Kind::Galera;
        let role = match (self.is_writable, is_galera) {
            (true, _) => Role::Writer,
            (false, true) => Role::NotSynced,
            (false, false) => Role::ReadOnly,
        };
        HostReport {
            status: ServerStatus {
                role,
                name: if is_galera { 0 } else { self.name }.to_string(),
                group: (self.kind == Kind::Group).then(|| "group".to_owned()),
                is_in_group: self.kind == Kind::Group && self.is_writable,
                is_galera,
                is_donor: false,
            },
            process: (!is_galera).then(|| self.process.to_string()),
        }
    }
}
