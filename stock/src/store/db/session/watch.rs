//! What happens while a session waits for a response.

use std::time::Duration;

use futures_util::future::OptionFuture;

use crate::store::StoreError;
use crate::store::db::commits::CommitTracker;

/// A transaction that waits this long for a response may be stuck behind a hanging commit.
const SLOW_RESPONSE_THRESHOLD: Duration = Duration::from_millis(500);

/// Monitors one round trip for a slow response or an abandoned host. On SQLite, both fields are
/// `None`.
pub(super) struct RoundTripWatch<A> {
    /// Resolves when the instance gives up the host of the connection.
    pub(super) abandoned: Option<A>,
    /// The tracker to notify if the response is slow. `None` outside a transaction.
    pub(super) commits: Option<CommitTracker>,
}

impl<A: Future<Output = StoreError>> RoundTripWatch<A> {
    /// Awaits a response, unless the host is abandoned first. Nothing is sent to an abandoned host.
    pub(super) async fn await_response<T>(
        self,
        response: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let report_delay = async {
            if let Some(commits) = self.commits {
                tokio::time::sleep(SLOW_RESPONSE_THRESHOLD).await;
                commits.note_slow();
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            Some(error) = OptionFuture::from(self.abandoned) => Err(error),
            response = response => response,
            never = report_delay => never,
        }
    }
}
