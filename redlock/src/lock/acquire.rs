//! Acquires one resource: all of its names, or none.

use std::slice;
use std::sync::Arc;

use super::attempt::Acquisition;
use super::guard::Guard;
use super::terms::{Patience, Terms};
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
    let acquisition = Acquisition::new(shared, label, &keys, terms);
    match terms.patience {
        Patience::Once => acquisition.once().await,
        Patience::Wait(wait) => {
            wait_for_one(slice::from_ref(&acquisition), label, start, wait).await
        }
    }
}
