//! Waits for the lock nodes of the protected sale, makes them fail, and reports their failures.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom;

use super::screen::Screen;
use crate::instance::Locks;
use crate::service::Service;

/// How often the state of the nodes is checked.
const NODE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The range of the random delay before a node fails, and again before it restarts, in
/// milliseconds.
const FAULT_DELAY_MS: std::ops::Range<u64> = 2_000..4_000;

/// One restarted node in this many has lost its data.
const DATA_LOSS_ONE_IN: u32 = 3;

/// The lock nodes during a sale.
pub(super) struct Nodes<'a> {
    service: &'a Service,
    locks: &'a Locks,
    screen: &'a Screen,
    failures: AtomicU64,
}

impl<'a> Nodes<'a> {
    pub(super) fn new(service: &'a Service, locks: &'a Locks, screen: &'a Screen) -> Self {
        Self {
            service,
            locks,
            screen,
            failures: AtomicU64::new(0),
        }
    }

    /// Returns how many times a node has failed, whether on its own or because a visitor of the
    /// control room made it fail.
    pub(super) fn failures(&self) -> u64 {
        self.failures.load(Ordering::Relaxed)
    }

    /// Prints warnings about the lock nodes.
    ///
    /// # Errors
    ///
    /// If no quorum of the configured nodes will vote. The error names each node's problem.
    pub(super) async fn ensure_quorum_will_vote(&self) -> anyhow::Result<()> {
        let preflight = self.locks.redlock.preflight().await;
        // Only a visitor can stop nodes in this process, and that is part of the demo.
        anyhow::ensure!(
            preflight.votes().quorum_in().is_some() || !self.locks.local.is_empty(),
            "no quorum of lock nodes: {}",
            preflight.warnings.join("; ")
        );
        preflight
            .warnings
            .iter()
            .for_each(|warning| self.screen.print_event(&format!("Warning: {warning}")));
        Ok(())
    }

    /// Waits for nodes that have just started, and prints the reason for the wait. Does not wait
    /// for nodes that are down, because the sale works without them.
    pub(super) async fn wait_for_starting_nodes(&self) {
        loop {
            let wait = self.locks.redlock.preflight().await.votes().quorum_in();
            let Some(wait) = wait.filter(|wait| !wait.is_zero()) else {
                return;
            };
            let why = "The lock nodes just started and do not vote yet (REDLOCK_RESTART_GUARD).";
            let sentence = |left: Duration| {
                let seconds = left.as_secs_f64().ceil();
                format!("The protected sale starts in {seconds:.0} s.")
            };
            self.screen
                .print_event(&format!("{why} {}", sentence(wait)));
            let until = Instant::now() + wait;
            while let Some(left) = until.checked_duration_since(Instant::now()) {
                self.screen.set_status_line(&sentence(left));
                tokio::time::sleep(left.min(NODE_POLL_INTERVAL)).await;
            }
        }
    }

    /// Stops and restarts one in-process node after another. Pauses while a visitor keeps a node
    /// from voting.
    pub(super) async fn inject_failures(&self) -> ! {
        loop {
            sleep_between_faults().await;
            if self.service.nodes().iter().any(|(_, state)| *state != "up") {
                continue;
            }
            let Some(node) = self.locks.local.choose(&mut rand::rng()) else {
                std::future::pending::<!>().await
            };
            node.kill();
            sleep_between_faults().await;
            // Restart the node only if it is still down, because a visitor of the demo's web page
            // may have restarted it during the pause.
            if !node.is_up() {
                node.restart(!rand::random_ratio(1, DATA_LOSS_ONE_IN));
            }
        }
    }

    /// Reports which nodes fail and come back, and whether selling continues.
    pub(super) async fn report_node_state_changes(&self) -> ! {
        let mut seen = self.service.nodes();
        loop {
            tokio::time::sleep(NODE_POLL_INTERVAL).await;
            let now = self.service.nodes();
            let voting = now.iter().filter(|(_, state)| *state == "up").count();
            let effect = if voting > now.len() / 2 {
                "the sale continues"
            } else {
                "the sale continues under row locks"
            };
            for ((name, was), (_, is)) in seen
                .iter()
                .zip(&now)
                .filter(|((_, was), (_, is))| was != is)
            {
                let event = match (*was, *is) {
                    (_, "down") if self.locks.local.is_empty() => "has no connection",
                    (_, "down") => "was killed",
                    ("up", "hung") => "is not responding",
                    (_, "up") => "votes again",
                    _ => continue,
                };
                self.failures
                    .fetch_add(u64::from(*was == "up"), Ordering::Relaxed);
                self.screen.print_event(&format!(
                    "{name} {event}; {voting} of {} vote; {effect}",
                    now.len()
                ));
            }
            seen = now;
        }
    }
}

async fn sleep_between_faults() {
    tokio::time::sleep(Duration::from_millis(rand::random_range(FAULT_DELAY_MS))).await;
}
