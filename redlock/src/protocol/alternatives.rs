//! Validates the names of a `lock_any` request.

use std::sync::Arc;

use crate::protocol::resource::{InvalidName, Resource, shorten};

/// The maximum number of names that [`lock_any`](crate::Redlock::lock_any) accepts. A waiting task
/// joins the queue for every name, and its process asks the nodes for each of them.
pub const MAX_ANY_NAMES: usize = 64;

/// One of the names that a `lock_any` request can choose from.
pub(crate) struct Alternative {
    /// The name, shortened for errors.
    pub(crate) label: String,
    /// Its one lock key.
    pub(crate) keys: Arc<[String]>,
}

/// Validates `names`, and returns them in the same order along with their keys.
pub(crate) fn validate_alternatives(
    names: &[String],
    prefix: &str,
) -> Result<Vec<Alternative>, InvalidName> {
    let count = names.len();
    if !(1..=MAX_ANY_NAMES).contains(&count) {
        return Err(InvalidName {
            name: names.first().map(|name| shorten(name)).unwrap_or_default(),
            reason: format!("{count} names to choose from, expected 1 to {MAX_ANY_NAMES}"),
        });
    }
    let alternative = |(place, name): (usize, &String)| {
        let keys = Resource::from(name).keys(prefix)?;
        if names[..place].contains(name) {
            return Err(InvalidName {
                name: shorten(name),
                reason: "it is given twice, but the names to choose from must differ".to_owned(),
            });
        }
        let label = shorten(name);
        Ok(Alternative { label, keys })
    };
    names.iter().enumerate().map(alternative).collect()
}
