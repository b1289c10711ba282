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
    /// The latest host that was chosen for writes, and its name.
    last_writer: Option<(usize, String)>,
    /// Whether the chosen writer has taken writes at each check since it was chosen.
    is_settled: bool,
}

#[derive(Debug, Default)]
struct Host {
    /// `None` if it does not respond.
    status: Option<Status>,
    standing: Standing,
    /// Whether it was read-only, and has responded to each check since.
    was_replica: bool,
}

/// Whether a host may lack changes. It is trusted again when it is read-only, as a replica is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Standing {
    #[default]
    Trusted,
    /// It has taken writes beside the writer. It may be a promoted replica, or a former primary.
    Rival,
    /// This instance has written to it, and later to another host.
    FormerPrimary,
}

impl Host {
    fn note(&mut self, status: Option<Status>) {
        match status.as_ref().map(|status| status.role) {
            Some(Role::ReadOnly) => {
                self.standing = Standing::Trusted;
                self.was_replica = true;
            }
            Some(Role::Writer) => {}
            Some(Role::NotSynced) | None => self.was_replica = false,
        }
        self.status = status;
    }

    /// Its name, while it takes writes.
    fn writes_as(&self) -> Option<&String> {
        let status = self.status.as_ref()?;
        (status.role == Role::Writer).then_some(&status.name)
    }

    fn suspect(&mut self) {
        if self.standing == Standing::Trusted {
            self.standing = Standing::Rival;
        }
    }
}

impl Chooser {
    /// Begins with the status of each host.
    pub(super) fn new(statuses: impl IntoIterator<Item = Option<Status>>) -> Self {
        let host = |status| {
            let mut host = Host::default();
            host.note(status);
            host
        };
        let mut chooser = Self {
            hosts: statuses.into_iter().map(host).collect(),
            choice: None,
            last_writer: None,
            is_settled: false,
        };
        chooser.choose();
        chooser
    }

    /// `None` if no host has been usable yet.
    pub(super) fn choice(&self) -> Option<&Choice> {
        self.choice.as_ref()
    }

    pub(super) fn is_synced_writer(&self, host: usize) -> bool {
        self.with_role(Role::Writer)
            .any(|(found, status)| found == host && !status.is_donor)
    }

    /// The hosts that take writes, and must not be used all the same.
    pub(super) fn stale_writers(&self) -> Vec<usize> {
        let writers = self.with_role(Role::Writer).map(|(host, _)| host);
        writers
            .filter(|host| self.hosts[*host].standing != Standing::Trusted)
            .collect()
    }

    /// Takes in the result of a check.
    pub(super) fn note(&mut self, host: usize, status: Option<Status>) {
        if self.is_last_writer(host) {
            let role = status.as_ref().map(|status| status.role);
            match (role, self.settled_writer().cloned()) {
                (Some(Role::ReadOnly), _) => self.trust_promoted_replicas(),
                // The host that this instance writes to has just confirmed that it is still writable. So any other
                // writable host outside its cluster is a second primary, and must not be trusted. Without this
                // confirmation, the other host could be the result of a normal failover.
                (Some(Role::Writer), Some(writer)) => self.suspect_rivals_of(&writer),
                _ => {}
            }
        }
        self.hosts[host].note(status);
        self.choose();
    }

    /// Takes in a failed check of a host that has been silent for so long that it counts as stopped.
    pub(super) fn note_stopped(&mut self, host: usize) {
        if self.is_last_writer(host) {
            self.trust_promoted_replicas();
        }
        self.note(host, None);
    }

    fn is_last_writer(&self, host: usize) -> bool {
        matches!(self.last_writer, Some((writer, _)) if writer == host)
    }

    /// A replica may be made writable before the writer steps down or is stopped. A host that came back writable after
    /// an outage is no such successor: it lacks the changes that were made meanwhile.
    fn trust_promoted_replicas(&mut self) {
        for host in &mut self.hosts {
            if host.standing == Standing::Rival && host.was_replica {
                host.standing = Standing::Trusted;
            }
        }
    }

    fn suspect_rivals_of(&mut self, writer: &str) {
        for host in &mut self.hosts {
            match host.writes_as() {
                // Trust a node of the writer's own cluster, because it has all of the writer's changes.
                Some(name) if name == writer => host.standing = Standing::Trusted,
                Some(_) => host.suspect(),
                None => {}
            }
        }
    }

    /// The name of the chosen writer, while it takes writes.
    fn settled_writer(&self) -> Option<&String> {
        let (host, name) = self.last_writer.as_ref()?;
        (self.is_settled && self.hosts[*host].writes_as() == Some(name)).then_some(name)
    }

    fn choose(&mut self) {
        let writer = self.writer();
        self.is_settled = matches!(writer, Some(Choice::Writer { .. }));
        let Some(choice) = writer.or_else(|| self.reader()) else {
            return;
        };
        if let Choice::Writer { host, status } = &choice {
            self.note_writer(*host, &status.name);
        }
        self.choice = Some(choice);
    }

    /// Distrusts the hosts that lose against this writer, because they will lack its changes.
    fn note_writer(&mut self, writer: usize, name: &str) {
        if let Some(Choice::Neither(both)) = self.choice {
            for host in both {
                self.hosts[host].suspect();
            }
        }
        if let Some((former, former_name)) = self.last_writer.replace((writer, name.to_owned()))
            && former_name != name
        {
            self.hosts[former].standing = Standing::FormerPrimary;
        }
        self.hosts[writer].standing = Standing::Trusted;
    }

    /// The choice among the hosts that take writes. A settled writer yields only to a node of its own cluster: the first
    /// one that is synced, or else the first donor.
    fn writer(&self) -> Option<Choice> {
        let settled = self.settled_writer();
        let standing = |host: usize| self.hosts[host].standing;
        let writers = self.with_role(Role::Writer);
        let writers: Vec<_> = writers
            .filter(|(host, _)| standing(*host) != Standing::FormerPrimary)
            .filter(|(_, status)| settled.is_none_or(|name| *name == status.name))
            .collect();
        let (first, first_status) = *writers.first()?;
        let mut others = writers.iter();
        if let Some((rival, _)) = others.find(|(_, status)| status.name != first_status.name) {
            return Some(Choice::Neither([first, *rival]));
        }
        let (host, status) = writers
            .into_iter()
            .filter(|(host, _)| standing(*host) == Standing::Trusted)
            .min_by_key(|(_, status)| status.is_donor)?;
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
        let responding = hosts.filter_map(|(place, host)| Some((place, host.status.as_ref()?)));
        responding.filter(move |(_, status)| status.role == role)
    }
}

#[cfg(test)]
mod tests;
