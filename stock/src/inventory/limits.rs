//! What ends a call early: its timeout, too many reads at once, and a closed inventory.

use tokio::time::{Instant, timeout_at};

use super::Inventory;
use super::error::{Error, ErrorKind};
use crate::domain::code::Code;
use crate::domain::request::RequestId;
use crate::finish_on_drop::FinishOnDrop;

impl Inventory {
    /// When a call that begins now must end.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.instance.config().request_timeout
    }

    /// Runs a read, unless too many are running already.
    pub(crate) async fn with_read_permit<T>(
        &self,
        read: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let permit = self.shared.read_permits.try_acquire();
        let _permit = permit.map_err(|_| ErrorKind::TooManyReads)?;
        read.await
    }

    /// Runs a write that is safe to repeat without a request id. It continues after the timeout, so
    /// that the caches learn of its commit.
    pub(super) async fn write_with_timeout<T: Send + 'static>(
        &self,
        write: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Result<T, Error> {
        self.with_timeout(async { FinishOnDrop::new(write).await })
            .await
    }

    /// Runs a call that has a single step, and sends no request with an id.
    pub(crate) fn with_timeout<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> impl Future<Output = Result<T, Error>> {
        self.finish_by(self.deadline(), None, work)
    }

    /// Runs one step of a call. `sent` is the id of the request that the step sends, if it sends
    /// one. A timeout then leaves the outcome unknown.
    pub(crate) fn finish_by<T>(
        &self,
        deadline: Instant,
        sent: Option<&RequestId>,
        work: impl Future<Output = Result<T, Error>>,
    ) -> impl Future<Output = Result<T, Error>> {
        // Box the work at once. Each `async` layer around it would hold another copy of its large
        // state, which is too much for the stack of a main thread.
        let work = Box::pin(work);
        async move {
            if self.instance.is_closed() {
                return Err(ErrorKind::Closed.into());
            }
            match (timeout_at(deadline, work).await, sent) {
                (Ok(result), _) => result.map_err(|error| self.blame_closing(error)),
                (Err(_), None) => Err(ErrorKind::Timeout.into()),
                (Err(_), Some(id)) => Err(ErrorKind::StillRunning(id.clone()).into()),
            }
        }
    }

    /// The parts of a closing instance report a full queue or a silent database. Names the real
    /// cause instead, unless that would hide an unknown outcome.
    fn blame_closing(&self, error: Error) -> Error {
        let is_unknown = error.code() == Code::OutcomeUnknown;
        if self.instance.is_closed() && error.is_retryable() && !is_unknown {
            return ErrorKind::Closed.into();
        }
        error
    }
}
