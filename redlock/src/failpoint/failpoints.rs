//! The failpoints that are set in this process, for both crates.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

/// Runs at a failpoint, and returns whether its bug is planted this time.
type Action = Arc<dyn Fn() -> bool + Send + Sync>;

static ACTIONS: RwLock<BTreeMap<String, Action>> = RwLock::new(BTreeMap::new());

/// Plants the bug called `name`.
pub fn plant(name: &str) {
    set(name, || true);
}

/// Calls `action` whenever the failpoint `name` is reached. Its bug is planted if that returns
/// true.
pub fn set(name: &str, action: impl Fn() -> bool + Send + Sync + 'static) {
    let mut actions = ACTIONS.write().unwrap_or_else(PoisonError::into_inner);
    actions.insert(name.to_owned(), Arc::new(action));
}

/// Undoes [`plant`] or [`set`].
pub fn remove(name: &str) {
    let mut actions = ACTIONS.write().unwrap_or_else(PoisonError::into_inner);
    actions.remove(name);
}

/// Runs the action of the failpoint `name`, if it has one. Returns whether its bug is planted.
pub fn planted(name: &str) -> bool {
    let actions = ACTIONS.read().unwrap_or_else(PoisonError::into_inner);
    let action = actions.get(name).cloned();
    // An action may block or panic.
    drop(actions);
    action.is_some_and(|action| action())
}
