//! An instance with the real chooser. Each of its checks takes three steps, and anything can happen
//! between them, so its reports can be late.

use std::time::Instant;

use super::server::{Server, State};
use crate::store::db::mysql::hosts::choice::{Check, HostChoice, HostChooser};
use crate::store::db::mysql::hosts::report::HostReport;

pub(super) struct Instance {
    chooser: HostChooser,
    /// One for each host.
    pub(super) links: Vec<Link>,
}

#[derive(Default)]
pub(super) struct Link {
    pub(super) is_cut: bool,
    /// The server process that the monitor is connected to.
    connection: Option<usize>,
    phase: Phase,
}

#[derive(Default)]
enum Phase {
    #[default]
    Pausing,
    Asking {
        began: Instant,
    },
    Returning {
        began: Instant,
        report: Option<HostReport>,
    },
}

impl Link {
    /// A restart of the server breaks the connection, so that one check fails.
    fn ask(&mut self, server: &Server) -> Option<HostReport> {
        let responds = !self.is_cut
            && server.state == State::Running
            && self
                .connection
                .is_none_or(|process| process == server.process);
        self.connection = responds.then_some(server.process);
        responds.then(|| server.report())
    }
}

impl Instance {
    /// Starts an instance that cannot reach the hosts for which `is_cut` returns true.
    pub(super) fn start(servers: &[Server], is_cut: impl Fn(usize) -> bool) -> Self {
        let link = |host| Link {
            is_cut: is_cut(host),
            ..Link::default()
        };
        let mut links = Vec::from_iter((0..servers.len()).map(link));
        let reports = links.iter_mut().zip(servers);
        Self {
            chooser: HostChooser::new(reports.map(|(link, server)| link.ask(server))),
            links,
        }
    }

    /// Takes the next step of a host's check. Returns whether that has ended the check.
    pub(super) fn step(&mut self, host: usize, server: &Server, now: Instant) -> bool {
        let link = &mut self.links[host];
        link.phase = match std::mem::take(&mut link.phase) {
            Phase::Pausing => Phase::Asking { began: now },
            Phase::Asking { began } => Phase::Returning {
                began,
                report: link.ask(server),
            },
            Phase::Returning { began, report } => {
                let check = Check {
                    began,
                    ended: now,
                    report,
                };
                self.chooser.note_check(host, check);
                return true;
            }
        };
        false
    }

    pub(super) fn can_write_to(&self, host: usize, servers: &[Server]) -> bool {
        servers[host].takes_writes() && !self.links[host].is_cut
    }

    /// The host that would commit an order now. The instance's latest check of it may be outdated.
    pub(super) fn selling_on(&self, servers: &[Server]) -> Option<usize> {
        let &HostChoice::Writer { host, .. } = self.chooser.choice()? else {
            return None;
        };
        self.can_write_to(host, servers).then_some(host)
    }
}
