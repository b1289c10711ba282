//! The state that all handlers share, and how they run reads and changes.
//!
//! A change continues if its client disconnects, and keeps its write permit until it is done. Reads
//! have separate permits, so they never wait for changes.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use futures_util::FutureExt as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::control_room::ControlRoom;
use super::memory::MemoryReservation;
use super::problem::Problem;
use crate::domain::request::RequestId;
use crate::domain::unit_of_work::Answer;
use crate::failpoint;
use crate::finish_on_drop::FinishOnDrop;
use crate::forwarding::Forwarding;
use crate::instance::Instance;
use crate::inventory::{Error, Inventory};
use crate::settings::ServiceSettings;

/// How many clients may stream the control room's data at once.
const MAX_CONTROL_ROOM_STREAMS: usize = 64;

/// The handle to the shared state that every handler receives.
pub(super) type App = Arc<AppState>;

/// A change's slot in the write queue, and the memory reserved for its body. The change keeps both
/// even if its client disconnects.
#[derive(Debug)]
pub(super) struct WritePermit {
    _permit: OwnedSemaphorePermit,
    /// `None` for a request without a body.
    pub(super) memory: Option<MemoryReservation>,
}

/// The state shared by all handlers.
#[derive(Debug)]
pub(super) struct AppState {
    pub(super) inventory: Inventory,
    /// `None` if this instance neither sends nor accepts forwarded requests.
    pub(super) forwarding: Option<Arc<Forwarding>>,
    pub(super) settings: ServiceSettings,
    pub(super) room: ControlRoom,
    /// Cancelled when the shutdown starts.
    pub(super) closing: CancellationToken,
    /// Tracks running changes, which continue even if their clients disconnect.
    pub(super) tasks: TaskTracker,
    /// Set before `closing` is cancelled, to make load balancers send their requests elsewhere.
    is_draining: AtomicBool,
    /// Permits for requests that change something. The inventory has separate ones for reads, so
    /// that writes waiting for a lock cannot use them up.
    writes: Arc<Semaphore>,
    watchers: Arc<Semaphore>,
}

impl AppState {
    pub(super) fn new(
        instance: Arc<Instance>,
        forwarding: Option<Arc<Forwarding>>,
        settings: ServiceSettings,
        room: ControlRoom,
        closing: CancellationToken,
    ) -> Self {
        // Limit writes to three quarters of the client connections, so that the rest stay free for
        // reads.
        let writes = settings
            .base
            .queue
            .min(settings.base.clients - settings.base.clients / 4);
        Self {
            inventory: Inventory::sharing(instance, settings.base.queue),
            forwarding,
            room,
            closing,
            tasks: TaskTracker::new(),
            is_draining: AtomicBool::new(false),
            writes: Arc::new(Semaphore::new(writes)),
            watchers: Arc::new(Semaphore::new(MAX_CONTROL_ROOM_STREAMS)),
            settings,
        }
    }

    /// Announces the shutdown to load balancers, and to the instances that forward requests here.
    pub(super) fn start_draining(&self) {
        if let Some(forwarding) = &self.forwarding {
            forwarding.step_down_for_shutdown();
        }
        self.is_draining.store(true, Ordering::Relaxed);
    }

    /// Whether the service is shutting down, or is about to.
    pub(super) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Relaxed)
    }

    /// Acquires a permit to stream the control room's data. Hold it for as long as the stream is
    /// open.
    pub(super) fn acquire_control_room_permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        self.watchers
            .clone()
            .try_acquire_owned()
            .map_err(|_| Problem::overloaded())
    }

    /// Acquires a permit for a change. Hold it from the first byte of the body until the work is
    /// done.
    pub(super) fn acquire_write_permit(
        &self,
        memory: Option<MemoryReservation>,
    ) -> Result<WritePermit, Problem> {
        if failpoint::planted("service-queue-unbounded") {
            self.writes.add_permits(1);
        }
        let permit = self.writes.clone().try_acquire_owned();
        Ok(WritePermit {
            _permit: permit.map_err(|_| Problem::overloaded())?,
            memory,
        })
    }

    /// Runs a read with a permit. Cancelled when the client disconnects.
    pub(super) async fn run_read<T>(
        &self,
        read: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Problem> {
        Ok(self.inventory.with_read_permit(read).await?)
    }

    /// Runs a write that has no request id. It keeps running if it times out or the client
    /// disconnects.
    pub(super) async fn run_write<T: Send + 'static>(
        &self,
        permit: WritePermit,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Problem> {
        let work = async { Ok(self.run_uncancellable(permit, work).await) };
        let finished = self.inventory.with_timeout(work).await?;
        Ok(finished.map_err(|_| Problem::internal())??)
    }

    /// Runs the change with this request id, and counts its outcome in the metrics. The change
    /// keeps running if the client disconnects. If the request times out, its outcome is reported
    /// as unknown.
    pub(super) async fn run_change_and_count_outcome(
        &self,
        permit: WritePermit,
        id: RequestId,
        work: impl Future<Output = Result<Answer, Error>> + Send + 'static,
    ) -> Result<Answer, Problem> {
        failpoint::leak_if_planted();
        let requests = self.room.requests.clone();
        let started = Instant::now();
        let work = work.inspect(move |answer| {
            requests.record_outcome_and_latency(
                answer.as_ref().map_err(Error::kind),
                started.elapsed(),
            );
        });
        let work = async { Ok(self.run_uncancellable(permit, work).await) };
        let deadline = self.inventory.deadline();
        match self.inventory.finish_by(deadline, Some(&id), work).await? {
            Ok(answer) => Ok(answer?),
            // Report a panic as an unknown outcome, because it may have happened after the commit.
            Err(_) => Err(Problem::outcome_unknown(
                &id,
                "the request was interrupted; retry it with the same id",
            )),
        }
    }

    /// Runs `work` so that it finishes even if the caller is dropped. Resolves to an error if
    /// `work` panics.
    fn run_uncancellable<T: Send + 'static>(
        &self,
        permit: WritePermit,
        work: impl Future<Output = T> + Send + 'static,
    ) -> impl Future<Output = std::thread::Result<T>> {
        let work = AssertUnwindSafe(work).catch_unwind();
        FinishOnDrop::new(self.tasks.track_future(work.inspect(|_| drop(permit))))
    }
}
