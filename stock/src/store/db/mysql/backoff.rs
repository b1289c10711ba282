//! The pause before the next check of a host.
//!
//! MySQL blocks a client after `max_connect_errors` broken handshakes in a row, which is 100 by
//! default. So the pause doubles while a certificate or a login is rejected. A host that is only
//! down keeps the usual pause, because a failover may wait for it.

use std::io::ErrorKind;
use std::time::Duration;

use crate::store::StoreError;

const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(super) struct HostCheckBackoff {
    usual: Duration,
    pause: Duration,
    /// The pause to use after the next rejection. Only a successful check resets it.
    next: Duration,
}

impl HostCheckBackoff {
    pub(super) fn new(usual: Duration) -> Self {
        Self {
            usual,
            pause: usual,
            next: MIN_BACKOFF,
        }
    }

    pub(super) fn pause(&self) -> Duration {
        self.pause
    }

    /// Updates the pause after a check. `error` is `None` if the check succeeded.
    pub(super) fn note_result(&mut self, error: Option<&StoreError>) {
        match error {
            None => *self = Self::new(self.usual),
            Some(error) if is_permanent_rejection(error) => {
                self.pause = self.next;
                self.next = MAX_BACKOFF.min(2 * self.next);
            }
            Some(_) => self.pause = self.usual,
        }
    }
}

/// Whether the host responded with an error that will persist until an operator changes a setting.
fn is_permanent_rejection(error: &StoreError) -> bool {
    match error {
        StoreError::Unavailable(error) => match &**error {
            // Count `InvalidData` as a rejection, because rustls reports a failed TLS handshake
            // that way.
            sqlx::Error::Io(error) => error.kind() == ErrorKind::InvalidData,
            error => matches!(error, sqlx::Error::Tls(_)),
        },
        StoreError::Other(_) | StoreError::TooOld { .. } | StoreError::Unsupported { .. } => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_check_backoff_grows_only_on_rejections_and_resets_on_success() {
        let error = |kind: ErrorKind| StoreError::from(sqlx::Error::Io(kind.into()));
        let rejected = error(ErrorKind::InvalidData);
        let mut backoff = HostCheckBackoff::new(Duration::ZERO);
        let mut seconds_after = |error: Option<&StoreError>| {
            backoff.note_result(error);
            backoff.pause().as_secs()
        };
        let pauses = [Some(&rejected); 8].map(&mut seconds_after);
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!(seconds_after(Some(&error(ErrorKind::ConnectionRefused))), 0);
        assert_eq!(seconds_after(Some(&error(ErrorKind::TimedOut))), 0);
        assert_eq!(seconds_after(Some(&rejected)), 60);
        assert_eq!(seconds_after(None), 0);
        assert_eq!(seconds_after(Some(&rejected)), 1);
    }
}
