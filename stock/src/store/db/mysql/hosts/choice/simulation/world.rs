//! Some servers, two instances that sell whenever they can, and an observer who knows which host
//! the operator means to be the primary. A sale on any other host is a failure, unless the instance
//! has an [`Excuse`].

use std::ops::Range;
use std::time::{Duration, Instant};

use rand::RngExt as _;
use rand::rngs::StdRng;

use super::instance::Instance;
use super::server::{Kind, Server, State};

const INSTANCES: Range<usize> = 0..2;

/// After so many checks of each host, an instance has seen everything. The first may be late, the
/// second may find its connection broken, and the last confirms the third.
const CHECKS_TO_SETTLE: usize = 4;

/// Something that happens, mostly to one host.
#[derive(Debug, Clone, Copy)]
pub(super) enum Event {
    /// Some checks take a step.
    Checks,
    /// About a second passes.
    Settle,
    /// One of the instances is replaced by a new one.
    StartInstance,
    /// One of the instances loses contact with the host.
    Cut,
    Reconnect,
    Stop,
    Freeze,
    Thaw,
    StartReadOnly,
    StartWritable,
    /// The host is rebuilt from a snapshot of the primary's disk, and starts writable.
    StartAsCopy,
    MakeReadOnly,
    /// This is a promotion unless the primary takes writes, and otherwise a mistake.
    MakeWritable,
    /// The primary takes no writes, and the operator settles on a host that does.
    DeclarePrimary,
}

/// How fast the operator is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// Both instances reach all hosts for a second after each promotion, and also before one that
    /// happens next to a writable primary.
    Observed,
    Any,
}

/// Why an instance cannot know that a host is the wrong one. An excuse ends once the instance has
/// reached a writable primary for a second, and does not sell on that host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Excuse {
    /// It was the only writable host that the instance reached at its start.
    Start,
    /// The host was replaced by another one, or made writable next to the primary.
    MissedPromotion,
}

pub(super) struct World {
    pub(super) rng: StdRng,
    pub(super) primary: usize,
    kind: Kind,
    pace: Pace,
    servers: Vec<Server>,
    instances: [Instance; 2],
    /// For each instance and host.
    excuses: [Vec<Option<Excuse>>; 2],
    now: Instant,
    /// Each event with its host, and with the instance that it affects if it affects only one.
    story: Vec<(Event, usize, usize)>,
    failure: Option<String>,
}

impl World {
    /// Starts a healthy cluster whose primary is host 0.
    pub(super) fn new(kind: Kind, pace: Pace, mut rng: StdRng) -> Self {
        let server = |host| Server {
            kind,
            state: State::Running,
            is_writable: host == 0 || kind == Kind::Galera,
            name: host,
            process: host,
        };
        let servers = Vec::from_iter((0..rng.random_range(2..=3)).map(server));
        Self {
            rng,
            primary: 0,
            kind,
            pace,
            instances: std::array::from_fn(|_| Instance::start(&servers, |_| false)),
            excuses: std::array::from_fn(|_| vec![None; servers.len()]),
            servers,
            now: Instant::now(),
            story: Vec::new(),
            failure: None,
        }
    }

    pub(super) fn hosts(&self) -> Range<usize> {
        0..self.servers.len()
    }

    pub(super) fn is_running(&self, host: usize) -> bool {
        self.servers[host].state == State::Running
    }

    /// The first thing that has gone wrong, with the events before it.
    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    pub(super) fn undergo(&mut self, event: Event, host: usize) {
        let instance = self.rng.random_range(INSTANCES);
        self.story.push((event, host, instance));
        let server = &mut self.servers[host];
        match (event, server.state) {
            (Event::Checks, _) => self.step_some_checks(),
            (Event::Settle, _) => self.settle(),
            (Event::StartInstance, _) => self.restart_instance(instance),
            (Event::Cut, _) => self.instances[instance].links[host].is_cut = true,
            (Event::Reconnect, _) => self.reconnect(host),
            (Event::Stop, _) => server.state = State::Stopped,
            (Event::Freeze, State::Running) => server.state = State::Frozen,
            (Event::Thaw, State::Frozen) => server.state = State::Running,
            (Event::StartReadOnly, _) => self.start_read_only(host),
            (Event::StartWritable, _) => self.start_writable(host),
            (Event::StartAsCopy, _) if self.kind == Kind::Replicas => {
                self.servers[host].name = self.servers[self.primary].name;
                self.start_writable(host);
            }
            (Event::MakeReadOnly, State::Running) => server.is_writable = false,
            (Event::MakeWritable, State::Running) if !server.is_writable => {
                self.make_writable(host);
            }
            (Event::DeclarePrimary, _)
                if server.takes_writes() && !self.servers[self.primary].takes_writes() =>
            {
                self.promote(host);
            }
            _ => {}
        }
        self.judge_sales();
    }

    pub(super) fn restart_all_instances(&mut self) {
        for instance in INSTANCES {
            self.story.push((Event::StartInstance, 0, instance));
            self.restart_instance(instance);
        }
    }

    pub(super) fn assert_both_settle_on(&mut self, host: Option<usize>) {
        self.undergo(Event::Settle, 0);
        let found = self.instances.each_ref();
        let found = found.map(|instance| instance.selling_on(&self.servers));
        if found != [host; 2] {
            self.fail(&format!("the instances sell on {found:?}, not {host:?}"));
        }
    }

    fn restart_instance(&mut self, instance: usize) {
        let former = &self.instances[instance];
        let can_write_to = |host: &usize| former.can_write_to(*host, &self.servers);
        let writable = Vec::from_iter(self.hosts().filter(can_write_to));
        // An instance that starts without a writer has no cluster to stay with, and may need the
        // operator. The runs with replicas cover that.
        if writable.is_empty() && self.kind != Kind::Replicas {
            return;
        }
        self.instances[instance] = Instance::start(&self.servers, |host| former.links[host].is_cut);
        self.excuses[instance].fill(None);
        if let [only] = writable[..] {
            self.excuses[instance][only] = (only != self.primary).then_some(Excuse::Start);
        }
    }

    fn reconnect(&mut self, host: usize) {
        for instance in &mut self.instances {
            instance.links[host].is_cut = false;
        }
    }

    fn start_read_only(&mut self, host: usize) {
        let count = self.servers.len();
        let server = &mut self.servers[host];
        server.state = State::Running;
        server.is_writable = false;
        server.process += count;
    }

    fn start_writable(&mut self, host: usize) {
        self.start_read_only(host);
        self.servers[host].is_writable = self.kind != Kind::Group;
    }

    fn make_writable(&mut self, host: usize) {
        if self.kind == Kind::Galera || host == self.primary {
            self.servers[host].is_writable = true;
        } else if !self.servers[self.primary].takes_writes() {
            self.servers[host].is_writable = true;
            self.promote(host);
        } else if self.kind == Kind::Replicas {
            self.let_instances_observe(host);
            self.servers[host].is_writable = true;
            self.let_instances_observe(host);
        }
    }

    fn promote(&mut self, host: usize) {
        let former = std::mem::replace(&mut self.primary, host);
        if self.kind == Kind::Group {
            self.servers[former].is_writable = false;
        }
        self.let_instances_observe(former);
    }

    /// Gives the instances time to see that a host is the wrong one, or else an excuse.
    fn let_instances_observe(&mut self, wrong: usize) {
        match self.pace {
            Pace::Observed => {
                self.hosts().for_each(|host| self.reconnect(host));
                self.settle();
            }
            Pace::Any => {
                for excuses in &mut self.excuses {
                    excuses[wrong].get_or_insert(Excuse::MissedPromotion);
                }
            }
        }
    }

    fn step_some_checks(&mut self) {
        for _ in 0..self.rng.random_range(0..12) {
            let instance = self.rng.random_range(INSTANCES);
            let host = self.rng.random_range(self.hosts());
            self.step(instance, host);
        }
    }

    fn settle(&mut self) {
        let count = self.servers.len();
        for instance in INSTANCES {
            let first = self.rng.random_range(self.hosts());
            for turn in 0..CHECKS_TO_SETTLE * count {
                while !self.step(instance, (first + turn) % count) {}
            }
            if self.instances[instance].can_write_to(self.primary, &self.servers) {
                let in_use = self.instances[instance].selling_on(&self.servers);
                for host in self.hosts().filter(|host| Some(*host) != in_use) {
                    self.excuses[instance][host] = None;
                }
            }
        }
    }

    /// Returns whether the step has ended a check.
    fn step(&mut self, instance: usize, host: usize) -> bool {
        self.now += Duration::from_millis(1);
        let has_ended = self.instances[instance].step(host, &self.servers[host], self.now);
        if has_ended {
            self.judge_sales();
        }
        has_ended
    }

    fn judge_sales(&mut self) {
        for instance in INSTANCES {
            if let Some(host) = self.instances[instance].selling_on(&self.servers)
                && host != self.primary
                && self.kind != Kind::Galera
                && self.excuses[instance][host].is_none()
            {
                self.fail(&format!("instance {instance} sells on wrong host {host}"));
            }
        }
    }

    fn fail(&mut self, what: &str) {
        let story = &self.story;
        self.failure
            .get_or_insert_with(|| format!("{what}, after {story:?}"));
    }
}
