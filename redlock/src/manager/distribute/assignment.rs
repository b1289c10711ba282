//! The time in which a worker holds one name: its task, the signal to stop, and the release.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use super::settings::Settings;
use crate::failpoint::planted;
use crate::lease::Lease;
use crate::lock::Guard;
use crate::metrics;
use crate::mutex::Mutex;

/// A name that this worker holds, as [`Distribution::run`](crate::Distribution::run) passes it to
/// your task.
///
/// It dereferences to the name's [`Lease`], whose [`fence`](Lease::fence) is the fencing token. A
/// clone is for work that the task spawns, and does not keep the name locked.
#[derive(Clone)]
pub struct Assignment {
    lease: Lease,
    progress: Progress,
    stop_margin: Duration,
}

impl Assignment {
    /// Returns the name, as it was passed to [`distribute`](crate::Redlock::distribute).
    pub fn name(&self) -> &str {
        &self.lease.resource().names()[0]
    }

    /// Returns whether the task should finish and return, because the name moves to another worker,
    /// this worker is stopping, or only a quarter of the ttl is left on the lease.
    ///
    /// The name is still locked, for as long as the [`grace`](crate::Distribution::grace) and the
    /// lease's [`validity`](Lease::validity) last.
    pub fn is_stopping(&self) -> bool {
        self.progress.phase() != Phase::Running || self.lease.validity() <= self.stop_margin
    }

    /// Waits until the task [should stop](Self::is_stopping). Use it in a `select!` with the
    /// task's other waits, such as the one for its next message.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe, because it only waits.
    pub async fn stopping(&self) {
        let mut phase = self.progress.phase.subscribe();
        tokio::select! {
            biased;
            _ = phase.wait_for(|phase| *phase != Phase::Running) => {}
            () = self.lease.expiring(self.stop_margin) => {}
        }
    }

    /// Waits like [`stopping`](Self::stopping), and makes the stop final, so that a lease that
    /// recovers does not undo it.
    async fn stopping_for_good(&self) {
        self.stopping().await;
        if self.progress.phase() == Phase::Running {
            let name = self.name();
            tracing::warn!(name, "stopping a task, because its lease is running out");
            self.progress.advance(Phase::Stopping);
        }
    }
}

/// Gives access to the lease on the name.
impl Deref for Assignment {
    type Target = Lease;

    fn deref(&self) -> &Lease {
        &self.lease
    }
}

impl fmt::Debug for Assignment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Assignment")
            .field("lease", &self.lease)
            .field("is_stopping", &self.is_stopping())
            .finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Running,
    Stopping,
    Released,
}

/// What the worker and the task share about a name.
#[derive(Clone)]
pub(super) struct Progress {
    phase: watch::Sender<Phase>,
    /// The lease of the task's latest run.
    lease: Arc<Mutex<Lease>>,
}

impl Progress {
    pub(super) fn new(lease: &Lease) -> Self {
        Self {
            phase: watch::Sender::new(Phase::Running),
            lease: Arc::new(Mutex::new(lease.clone())),
        }
    }

    pub(super) fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Whether the name is still locked. The phase shows a loss only once the task has been polled.
    pub(super) fn is_locked(&self) -> bool {
        self.lease.lock().is_valid()
    }

    /// Moves on to `next`, unless the name is past it.
    pub(super) fn advance(&self, next: Phase) {
        self.phase.send_modify(|phase| *phase = next.max(*phase));
    }
}

/// A name that the worker has locked.
pub(super) struct LockedName {
    pub(super) guard: Guard,
    pub(super) progress: Progress,
}

/// Runs `task` for a name, again and again, until it fails or is told to stop. Then releases the
/// name.
pub(super) async fn serve<E>(
    settings: &Settings,
    name: LockedName,
    task: impl AsyncFnOnce(&Assignment) -> Result<(), E> + Clone,
) -> Result<(), E> {
    let LockedName {
        mut guard,
        progress,
    } = name;
    let _held = metrics::Counted::in_gauge("redlock_assigned_names");
    let result = loop {
        let assignment = Assignment {
            lease: Lease::clone(&guard),
            progress: progress.clone(),
            stop_margin: settings.stop_margin(),
        };
        let pause = sleep(settings.pace.tick());
        let result = run_with_grace(&assignment, settings.grace, task.clone()).await;
        // Keep the name during the pause, or the other workers would think that it stays free.
        let runs_again = result.is_ok()
            && tokio::select! {
                biased;
                () = assignment.stopping_for_good() => false,
                () = pause => true,
            };
        let _ = guard.release().await;
        // Each run gets a new lease, because a row can be claimed only once with each token.
        if runs_again
            && let Ok(next) = settings.request(assignment.name()).await
            && progress.phase() == Phase::Running
        {
            *progress.lease.lock() = Lease::clone(&next);
            guard = next;
        } else {
            tracing::info!(name = assignment.name(), "released a name");
            break result;
        }
    };
    progress.advance(Phase::Released);
    result
}

/// Runs `task` once, and cancels it at the end of its `grace` or its lease.
async fn run_with_grace<E>(
    assignment: &Assignment,
    grace: Duration,
    task: impl AsyncFnOnce(&Assignment) -> Result<(), E>,
) -> Result<(), E> {
    let name = assignment.name();
    let lost = async {
        assignment.lost().await;
        if planted("tasks-outlive-their-lease") {
            std::future::pending::<()>().await;
        }
    };
    let end_of_grace = async {
        assignment.stopping_for_good().await;
        sleep(grace).await;
        tracing::warn!(name, ?grace, "cancelled a task that did not stop in time");
    };
    tokio::select! {
        biased;
        () = lost => Ok(()),
        () = end_of_grace => Ok(()),
        result = task(assignment) => result.inspect_err(|_| {
            tracing::warn!(name, "a task has failed, so its worker stops");
        }),
    }
}
