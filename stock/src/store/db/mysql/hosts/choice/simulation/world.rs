//! Some servers, an instance that checks them, and an observer who judges each move of the
//! instance.

use super::server::{Identity, Server};
use crate::store::db::commits::EntryId;
use crate::store::db::mysql::hosts::choice::{HostChoice, HostChooser};
use crate::store::db::mysql::hosts::host::CheckResult;

/// After so many failed checks in a row, a host counts as stopped.
const GRACE: u32 = 4;

pub(super) struct World {
    pub(super) servers: Vec<Server>,
    identities: Vec<Identity>,
    /// Whether the instance may see the replication.
    pub(super) has_grant: bool,
    chooser: HostChooser,
    monitors: Vec<Monitor>,
    /// The host that the instance has chosen last for writes.
    pub(super) primary: usize,
    /// Every change that the instance has made, or has seen on `primary`.
    seen: Vec<EntryId>,
    /// Whether a check of `primary` has failed since it last took writes.
    has_primary_failed: bool,
    requests: usize,
    /// What has happened, for the message of a failure.
    pub(super) story: Vec<String>,
}

/// What the checks of one host have shown.
#[derive(Default)]
struct Monitor {
    /// The entries that the next check looks for. They are fixed a pause earlier.
    wanted: Vec<EntryId>,
    failures: u32,
    /// Whether the server has restarted since the previous check, which breaks the connection.
    is_broken: bool,
    /// The server at the latest check, unless that has failed.
    latest: Option<Server>,
    /// Whether it took writes, and a later check showed that the primary did too. That ends when
    /// it is read-only.
    was_beside_primary: bool,
}

impl World {
    /// Host 0 is the primary, and the others are its replicas.
    pub(super) fn new(hosts: usize, has_grant: bool) -> Self {
        let mut servers = vec![Server::replica_of(0, Vec::new()); hosts];
        servers[0] = Server::primary(Vec::new());
        let identity = |host| Identity {
            name: host,
            process: host,
        };
        let reports = servers.iter().enumerate();
        let reports = reports.map(|(host, server)| server.report(identity(host), &[], has_grant));
        Self {
            chooser: HostChooser::new(reports.map(CheckResult::Responded)),
            monitors: servers.iter().map(|_| Monitor::default()).collect(),
            servers,
            identities: (0..hosts).map(identity).collect(),
            has_grant,
            primary: 0,
            seen: Vec::new(),
            has_primary_failed: false,
            requests: 0,
            story: Vec::new(),
        }
    }

    /// The host on which the instance sells now.
    pub(super) fn selling_on(&self) -> Option<usize> {
        match self.chooser.choice()? {
            HostChoice::Writer { host, .. } => {
                Some(*host).filter(|it| self.servers[*it].takes_writes())
            }
            HostChoice::Reader { .. } | HostChoice::Neither(_) => None,
        }
    }

    /// The instance sells a unit, if it can.
    pub(super) fn sell(&mut self) {
        if let Some(host) = self.selling_on() {
            let entry = self.commit_on(host);
            self.seen.push(entry.clone());
            self.chooser.note_commits([entry]);
        }
    }

    /// Any client changes the stock on this host.
    pub(super) fn commit_on(&mut self, host: usize) -> EntryId {
        self.requests += 1;
        self.servers[host].commit(self.requests)
    }

    pub(super) fn replicate(&mut self, host: usize) {
        let source = self.servers[host].source.map(|it| self.servers[it].clone());
        if let Some(source) = source.filter(|it| it.is_up && self.servers[host].is_up) {
            self.servers[host].apply(&source.log);
        }
    }

    pub(super) fn stop(&mut self, host: usize) {
        self.servers[host].is_up = false;
        self.monitors[host].is_broken = true;
        self.identities[host].process += self.servers.len();
    }

    /// Starts or restarts a server, with this `read_only` in its settings.
    pub(super) fn start(&mut self, host: usize, is_read_only: bool) {
        self.stop(host);
        self.servers[host].is_up = true;
        self.servers[host].is_read_only = is_read_only;
    }

    pub(super) fn start_as_copy(&mut self, host: usize) {
        self.stop(host);
        self.servers[host] = Server::primary(self.servers[self.primary].log.clone());
        self.identities[host].name = self.identities[self.primary].name;
    }

    /// Lets the replicas catch up, and checks all hosts until a stopped one counts as stopped.
    pub(super) fn settle(&mut self) {
        for _ in 0..GRACE + 3 {
            for host in 0..self.servers.len() {
                self.replicate(host);
                self.check(host);
            }
        }
    }

    /// The instance checks a host. Panics if it then moves where it must not.
    pub(super) fn check(&mut self, host: usize) {
        let server = &self.servers[host];
        let monitor = &mut self.monitors[host];
        let responds = !std::mem::take(&mut monitor.is_broken) && server.is_up;
        monitor.failures = if responds { 0 } else { monitor.failures + 1 };
        monitor.latest = responds.then(|| server.clone());
        let check = match monitor.failures {
            0 => CheckResult::Responded(server.report(
                self.identities[host],
                &monitor.wanted,
                self.has_grant,
            )),
            GRACE.. => CheckResult::Stopped,
            _ => CheckResult::Failed,
        };
        self.chooser.note_check(host, check);
        monitor.wanted = self.chooser.entries_to_look_for();
        self.observe(host);
        if let Some(&HostChoice::Writer { host, .. }) = self.chooser.choice()
            && host != self.primary
        {
            self.judge_move(host);
        }
    }

    fn observe(&mut self, host: usize) {
        let Some(server) = self.monitors[host].latest.clone() else {
            self.has_primary_failed |= host == self.primary;
            return;
        };
        if server.is_read_only {
            self.monitors[host].was_beside_primary = false;
        }
        if host != self.primary {
            return;
        }
        self.seen.clone_from(&server.log);
        if server.takes_writes() {
            self.has_primary_failed = false;
            for (other, monitor) in self.monitors.iter_mut().enumerate() {
                let takes_writes = monitor.latest.as_ref().is_some_and(Server::takes_writes);
                monitor.was_beside_primary |= other != host && takes_writes;
            }
        }
    }

    fn judge_move(&mut self, host: usize) {
        let story = &self.story;
        let left = self.monitors[self.primary].latest.as_ref();
        assert!(
            !left.is_some_and(Server::takes_writes),
            "host {host} has replaced a working primary: {story:#?}"
        );
        let monitor = &mut self.monitors[host];
        let target = monitor.latest.as_ref().unwrap();
        if std::mem::take(&mut monitor.was_beside_primary) {
            let has_all = self.seen.iter().all(|entry| target.log.contains(entry));
            assert!(has_all, "host {host} lacks a change: {story:#?}");
            let is_seen_detached = self.has_grant && target.source.is_none();
            assert!(
                is_seen_detached || !self.has_primary_failed,
                "host {host} may still replicate: {story:#?}"
            );
        }
        self.seen.clone_from(&target.log);
        self.primary = host;
        self.has_primary_failed = false;
    }
}
