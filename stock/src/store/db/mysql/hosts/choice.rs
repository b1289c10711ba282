//! Decides which of several hosts an instance uses. Hosts are named by their place in the URL.

use crate::store::db::mysql::status::{Role, Status};

/// The host in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Choice {
    Writer {
        host: usize,
        status: Status,
    },
    /// No host takes writes, so this one serves reads.
    Reader {
        host: usize,
        status: Status,
    },
    /// Both hosts take writes, and would sell the same units.
    Neither([usize; 2]),
}

/// What an instance knows about its hosts.
#[derive(Debug)]
pub(super) struct Chooser {
    hosts: Vec<Host>,
    choice: Option<Choice>,
    /// Whether the chosen writer has taken writes at each check since it was chosen.
    is_settled: bool,
}

#[derive(Debug, Default)]
struct Host {
    /// `None` if it does not answer.
    status: Option<Status>,
    /// Whether it may lack changes, because it was the writer before, or took writes beside the writer. That ends when it is
    /// read-only, as a replica is.
    is_outdated: bool,
}

impl Chooser {
    /// Begins with the status of each host.
    pub(super) fn new(statuses: impl IntoIterator<Item = Option<Status>>) -> Self {
        let host = |status| Host {
            status,
            is_outdated: false,
        };
        let mut chooser = Self {
            hosts: statuses.into_iter().map(host).collect(),
            choice: None,
            is_settled: false,
        };
        chooser.choose();
        chooser
    }

    /// `None` if no host has been usable yet.
    pub(super) fn choice(&self) -> Option<&Choice> {
        self.choice.as_ref()
    }

    pub(super) fn takes_writes(&self, host: usize) -> bool {
        self.with_role(Role::Writer).any(|(found, _)| found == host)
    }

    /// The hosts that take writes, and must not be used all the same.
    pub(super) fn stale_writers(&self) -> Vec<usize> {
        let writers = self.with_role(Role::Writer).map(|(host, _)| host);
        writers
            .filter(|host| self.hosts[*host].is_outdated)
            .collect()
    }

    /// Takes in the result of a check.
    pub(super) fn note(&mut self, host: usize, status: Option<Status>) {
        let role = status.as_ref().map(|status| status.role);
        let writer = self.settled_writer().cloned();
        let is_chosen =
            matches!(self.choice, Some(Choice::Writer { host: chosen, .. }) if chosen == host);
        if role == Some(Role::ReadOnly) {
            self.hosts[host].is_outdated = false;
        }
        if role == Some(Role::ReadOnly) && is_chosen && writer.is_some() {
            // A planned switchover: the running writer steps down, perhaps after its successor was made writable.
            for successor in self.hosts.iter_mut().filter(|it| it.status.is_some()) {
                successor.is_outdated = false;
            }
        }
        // Only a new response of the writer proves that both take writes at once.
        if let Some(writer) = writer.filter(|_| role == Some(Role::Writer) && is_chosen) {
            let is_rival = |it: &Status| it.role == Role::Writer && it.name != writer;
            for other in &mut self.hosts {
                other.is_outdated |= other.status.as_ref().is_some_and(is_rival);
            }
        }
        self.hosts[host].status = status;
        self.choose();
    }

    /// The name of the chosen writer, while it takes writes.
    fn settled_writer(&self) -> Option<&String> {
        let Some(Choice::Writer { host, status }) = &self.choice else {
            return None;
        };
        let is_unchanged = self.hosts[*host].status.as_ref() == Some(status);
        (self.is_settled && is_unchanged).then_some(&status.name)
    }

    fn choose(&mut self) {
        let writer = self.writer();
        self.is_settled = matches!(writer, Some(Choice::Writer { .. }));
        let Some(choice) = writer.or_else(|| self.reader()) else {
            return;
        };
        if let Some(Choice::Writer { host, status }) = &self.choice
            && let Choice::Writer { status: next, .. } = &choice
            && status.name != next.name
        {
            self.hosts[*host].is_outdated = true;
        }
        if let Choice::Writer { host, .. } = &choice {
            self.hosts[*host].is_outdated = false;
        }
        self.choice = Some(choice);
    }

    /// The choice among the hosts that take writes. A settled writer yields only to an earlier node of its own cluster.
    fn writer(&self) -> Option<Choice> {
        let settled = self.settled_writer();
        let writers = self.with_role(Role::Writer);
        let writers: Vec<_> = writers
            .filter(|(_, status)| settled.is_none_or(|name| *name == status.name))
            .collect();
        let (first, first_status) = *writers.first()?;
        let mut others = writers.iter();
        if let Some((rival, _)) = others.find(|(_, status)| status.name != first_status.name) {
            return Some(Choice::Neither([first, *rival]));
        }
        let may_be_used = |host: usize| settled.is_some() || !self.hosts[host].is_outdated;
        let (host, status) = writers.into_iter().find(|(host, _)| may_be_used(*host))?;
        let status = status.clone();
        Some(Choice::Writer { host, status })
    }

    /// The host for reads while none takes writes. An instance keeps its host, because a replica may have older records.
    fn reader(&self) -> Option<Choice> {
        let mut readers = self.with_role(Role::ReadOnly);
        let (host, status) = match &self.choice {
            Some(Choice::Writer { host, .. } | Choice::Reader { host, .. }) => {
                readers.find(|(found, _)| found == host)?
            }
            Some(Choice::Neither(_)) | None => readers.next()?,
        };
        let status = status.clone();
        Some(Choice::Reader { host, status })
    }

    fn with_role(&self, role: Role) -> impl Iterator<Item = (usize, &Status)> {
        let hosts = self.hosts.iter().enumerate();
        let answering = hosts.filter_map(|(place, host)| Some((place, host.status.as_ref()?)));
        answering.filter(move |(_, status)| status.role == role)
    }
}

#[cfg(test)]
mod tests;
