//! The time limit of each call, and what calls do once the inventory is closed.

use tokio::time::{Instant, timeout_at};

use super::Inventory;
use super::error::{Error, ErrorKind};
use crate::domain::request::RequestId;

impl Inventory {
    /// When a call that begins now must end.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.instance.config().request_timeout
    }

    /// Runs a read, or a write that is safe to repeat without a request id.
    pub(crate) fn with_timeout<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> impl Future<Output = Result<T, Error>> {
        self.finish_by(self.deadline(), None, work)
    }

    /// Runs one step of a call. `sent` is the id of the request that the step sends, if it sends
    /// one. A timeout then leaves the outcome unknown.
    pub(crate) async fn finish_by<T>(
        &self,
        deadline: Instant,
        sent: Option<&RequestId>,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        if self.instance.is_closed() {
            return Err(ErrorKind::Closed.into());
        }
        let error = match (timeout_at(deadline, work).await, sent) {
            (Ok(Ok(value)), _) => return Ok(value),
            (Ok(Err(error)), _) => error,
            (Err(_), None) => ErrorKind::Timeout.into(),
            (Err(_), Some(id)) => ErrorKind::StillRunning(id.clone()).into(),
        };
        // The parts of a closing instance report a full queue or a silent database. Name the real
        // cause, unless that would hide an unknown outcome.
        if self.instance.is_closed() && error.is_retryable() && error.request_id().is_none() {
            return Err(ErrorKind::Closed.into());
        }
        Err(error)
    }
}
