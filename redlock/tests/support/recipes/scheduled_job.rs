//! The guide's job that runs on one instance.

use std::time::Duration;

use redlock::{Redlock, RunError};

/// Every instance calls this at 03:00.
pub(crate) async fn nightly(redlock: &Redlock, job: impl AsyncFnOnce()) -> Result<(), RunError> {
    let request = redlock
        .lock("report")
        .wait(Duration::from_secs(30))
        .hold_at_least(Duration::from_mins(10))
        .max_hold(Duration::from_hours(6));
    match request.run(async |_lease| job().await).await {
        Err(error) if error.is_contended() => Ok(()), // another instance has the job
        result => result,
    }
}
