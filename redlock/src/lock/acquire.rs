//! Acquires one resource: all of its names, or none.

use std::slice;
use std::sync::Arc;

use super::attempt::{Acquisition, Plan};
use super::guard::Guard;
use super::terms::{Patience, Terms};
use super::trying::{Tried, retry_ties};
use super::waiting::wait_for_one;
use crate::clock::Moment;
use crate::error::LockError;
use crate::protocol::resource::Resource;
use crate::shared::Shared;

/// Acquires `resource` for a request that began at `start`. `label` stands for it in errors.
pub(super) async fn acquire(
    shared: &Arc<Shared>,
    resource: &Resource,
    label: &str,
    terms: &Terms,
    start: Moment,
) -> Result<Guard, LockError> {
    let keys = resource.keys(&shared.prefix)?;
    let choice = Acquisition::new(shared, label, &keys, terms);
    match terms.patience {
        Patience::Once => choice.once(Plan::ONCE).await.map_err(|it| it.error),
        Patience::Try => match choice.once(Plan::ONCE).await {
            Ok(guard) => Ok(guard),
            // Box the retries, so that they do not enlarge the future of every request.
            Err(failure) => Box::pin(retry_ties(vec![Tried { choice, failure }])).await,
        },
        Patience::Wait(wait) => wait_for_one(slice::from_ref(&choice), label, start, wait).await,
    }
}
