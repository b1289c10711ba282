//! The standard mutex, without poisoning.

use std::sync::{MutexGuard, PoisonError};

/// A mutex that stays usable after a panic, so that one failed task does not take the others with
/// it, and guards can still release their locks while it unwinds.
#[derive(Debug, Default)]
pub struct Mutex<T>(std::sync::Mutex<T>);

impl<T> Mutex<T> {
    /// Wraps `value`.
    pub const fn new(value: T) -> Self {
        Self(std::sync::Mutex::new(value))
    }

    /// Blocks until this thread has the value for itself.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mutex_stays_usable_after_its_holder_panics() {
        let mutex = Mutex::new(0);
        let panicked = std::panic::catch_unwind(|| {
            let mut value = mutex.lock();
            *value = 1;
            panic!("while the mutex is locked");
        });
        assert!(panicked.is_err());
        assert_eq!(*mutex.lock(), 1);
    }
}
