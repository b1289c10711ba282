//! What each run of an act starts with: five new nodes, an empty account, and a timeline that
//! begins at 0 s.

use std::cell::Cell;
use std::time::Duration;

use redlock::{Redlock, RestartGuard, SimLink, SimNetwork, SimNode};
use tokio::time::Instant;

use crate::Result;
use crate::account::{Account, Tokens};

pub struct Scene {
    pub nodes: [SimNode; 5],
    pub account: Account,
    restart_guard: RestartGuard,
    had_two_holders: Cell<bool>,
    /// The scene's label, which is printed only next to its first event.
    label: Cell<&'static str>,
    start: Instant,
}

/// A process, with its own lock client and its own connection to each node.
pub struct Worker {
    pub redlock: Redlock,
    links: Vec<SimLink>,
}

/// How a scene ends.
#[derive(Debug, PartialEq)]
pub enum SceneResult {
    /// The balance has all deposits.
    Correct { deposits: u32 },
    /// Deposits are missing, because a worker wrote without a valid lease.
    Overwritten { lost: u32 },
    /// Two leases were valid at once.
    TwoHolders { lost: u32 },
}

impl Scene {
    pub fn new(label: &'static str) -> Self {
        Self {
            nodes: ["1", "2", "3", "4", "5"].map(SimNode::new),
            account: Account::default(),
            restart_guard: RestartGuard::default(),
            had_two_holders: Cell::new(false),
            label: Cell::new(label),
            start: Instant::now(),
        }
    }

    pub fn with_restart_guard(mut self, restart_guard: RestartGuard) -> Self {
        self.restart_guard = restart_guard;
        self
    }

    pub fn with_tokens(mut self, tokens: Tokens) -> Self {
        self.account.tokens = tokens;
        self
    }

    /// Starts a worker. Each worker needs a different seed, because the seed determines its random
    /// choices.
    pub fn worker(&self, seed: u64) -> Result<Worker> {
        let mut builder = Redlock::builder()
            .restart_guard(self.restart_guard)
            .simulation(seed);
        let mut links = Vec::new();
        for node in &self.nodes {
            let connected = node.over(network(), seed);
            links.push(connected.link());
            builder = builder.node(connected);
        }
        let redlock = builder.build()?;
        Ok(Worker { redlock, links })
    }

    pub fn note_two_holders(&self) {
        self.had_two_holders.set(true);
    }

    /// Prints a line of the timeline.
    pub fn print_event(&self, event: &str) {
        let seconds = self.start.elapsed().as_secs();
        println!("   {:<18}{seconds:>3} s  {event}", self.label.take());
    }

    /// Prints the measured outcome. Fails if it is not the expected one.
    pub fn end(self, expected: SceneResult) -> Result {
        let deposits = self.account.deposits.get();
        let balance = self.account.balance.get();
        let lost = deposits - balance;
        let summary = match lost {
            0 => "correct".to_owned(),
            _ => format!("{lost} LOST"),
        };
        self.print_event(&format!(
            "deposits {deposits}, balance {balance}: {summary}"
        ));
        let result = match lost {
            _ if self.had_two_holders.get() => SceneResult::TwoHolders { lost },
            0 => SceneResult::Correct { deposits },
            _ => SceneResult::Overwritten { lost },
        };
        if result != expected {
            return Err(format!("expected {expected:?}, but measured {result:?}").into());
        }
        Ok(())
    }
}

impl Worker {
    /// Drops all messages between this worker and one node.
    pub fn cut_off_from(&self, node: usize) {
        self.links[node].set(network().loss(1.0));
    }

    /// Drops all messages between this worker and every node.
    pub fn cut_off(&self) {
        (0..self.links.len()).for_each(|node| self.cut_off_from(node));
    }

    pub fn reconnect(&self) {
        self.links.iter().for_each(|link| link.set(network()));
    }
}

fn network() -> SimNetwork {
    let latency = Duration::from_millis(1);
    SimNetwork::new().latency(latency..=latency)
}
