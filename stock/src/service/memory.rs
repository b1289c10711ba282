//! Limits the memory that the bodies of all requests take together, as text and as parsed lines.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Semaphore;

use crate::service::problem::Problem;

/// The bytes that each body may take for itself. So large bodies cannot keep ordinary orders out.
const BYTES_OF_EACH: usize = 8 * 1024;

/// The bytes that larger bodies share.
const BYTES_OF_ALL: usize = 64 * 1024 * 1024;

/// What a line of a waiting request takes: parsed, checked, and as a change of its job. Its text
/// may have only 25 bytes.
const BYTES_OF_LINE: usize = 1024;

/// The lines that each body may have for itself.
const LINES_OF_EACH: usize = 16;

/// The memory for bodies, with a permit for each byte.
#[derive(Debug, Clone)]
pub(super) struct BodyMemory(Arc<Semaphore>);

/// The part of that memory that one request has taken. The last clone returns it.
#[derive(Debug, Clone)]
pub(super) struct Allowance(Arc<Taken>);

#[derive(Debug)]
struct Taken {
    from: BodyMemory,
    bytes: AtomicUsize,
}

impl BodyMemory {
    /// The largest body always fits, although a buffer grows to twice its length.
    pub(super) fn new(body_limit: usize) -> Self {
        let bytes = BYTES_OF_ALL.max(body_limit.saturating_mul(2));
        Self(Arc::new(Semaphore::new(bytes.min(Semaphore::MAX_PERMITS))))
    }

    pub(super) fn allowance(&self) -> Allowance {
        Allowance(Arc::new(Taken {
            from: self.clone(),
            bytes: AtomicUsize::new(0),
        }))
    }
}

impl Allowance {
    /// Takes what a buffer of this size needs, or rejects the request as `overloaded`.
    pub(super) fn grow_to(&self, size: usize) -> Result<(), Problem> {
        self.take_in_all(size.saturating_sub(BYTES_OF_EACH))
    }

    /// The same for a body that was parsed from a text of this length. Its buffer is free then.
    pub(super) fn grow_to_parsed(&self, length: usize, lines: usize) -> Result<(), Problem> {
        let of_lines = lines.saturating_sub(LINES_OF_EACH) * BYTES_OF_LINE;
        self.take_in_all(length.saturating_sub(BYTES_OF_EACH) + of_lines)
    }

    fn take_in_all(&self, total: usize) -> Result<(), Problem> {
        let Taken { from, bytes } = &*self.0;
        let more = total.saturating_sub(bytes.load(Ordering::Relaxed));
        if more > 0 {
            let permits = u32::try_from(more).ok();
            let permits = permits.and_then(|permits| from.0.try_acquire_many(permits).ok());
            permits.ok_or_else(Problem::overloaded)?.forget();
            bytes.fetch_add(more, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.from.0.add_permits(*self.bytes.get_mut());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_request_bodies_share_a_memory_limit_and_small_ones_always_fit() {
        let memory = BodyMemory::new(1024);
        let large = memory.allowance();
        large.grow_to(BYTES_OF_ALL / 2).unwrap();
        large.grow_to(BYTES_OF_EACH + BYTES_OF_ALL).unwrap();
        assert!(memory.allowance().grow_to(BYTES_OF_EACH).is_ok());
        assert!(memory.allowance().grow_to(BYTES_OF_EACH + 1).is_err());
        let parsed = |lines| memory.allowance().grow_to_parsed(BYTES_OF_EACH, lines);
        assert!(parsed(LINES_OF_EACH).is_ok());
        assert!(parsed(LINES_OF_EACH + 1).is_err());
        drop(large);
        assert!(
            memory
                .allowance()
                .grow_to(BYTES_OF_EACH + BYTES_OF_ALL)
                .is_ok()
        );
    }
}
