//! Releases that the node has rejected. They are sent again after a pause, until their keys have
//! expired. The connection stays open meanwhile, because the node may apply other requests.

use std::pin::Pin;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

use super::Pending;

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The rejected releases of one connection, oldest first.
pub(super) struct Postponed {
    releases: Vec<Pending>,
    pause: Pin<Box<Sleep>>,
}

impl Postponed {
    pub(super) fn new() -> Self {
        Self {
            releases: Vec::new(),
            pause: Box::pin(sleep(RETRY_DELAY)),
        }
    }

    pub(super) fn add(&mut self, release: Pending) {
        if self.releases.is_empty() {
            self.pause.as_mut().reset(Instant::now() + RETRY_DELAY);
        }
        self.releases.push(release);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.releases.is_empty()
    }

    /// Waits for the end of the pause, and returns all releases. Cancel-safe.
    pub(super) async fn wait_until_due(&mut self) -> Vec<Pending> {
        self.pause.as_mut().await;
        std::mem::take(&mut self.releases)
    }

    pub(super) fn into_requests(self) -> Vec<Pending> {
        self.releases
    }
}
