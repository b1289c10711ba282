//! Limits the memory that the bodies of all requests take together, as text and as parsed lines.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Semaphore;

use crate::service::problem::Problem;

/// The bytes that each body may take for itself. So large bodies cannot keep ordinary orders out.
const UNMETERED_BYTES_PER_BODY: usize = 8 * 1024;

/// The bytes that larger bodies share.
const SHARED_BODY_BYTES: usize = 64 * 1024 * 1024;

/// What a line of a waiting request takes: parsed, checked, and as a change of its job. Its text
/// may have only 25 bytes.
const BYTES_PER_PARSED_LINE: usize = 1024;

/// The lines that each body may have for itself.
const UNMETERED_LINES_PER_BODY: usize = 16;

/// The memory for bodies, with a permit for each byte.
#[derive(Debug, Clone)]
pub(super) struct BodyMemory(Arc<Semaphore>);

/// The part of that memory that one request has taken. The last clone returns it.
#[derive(Debug, Clone)]
pub(super) struct MemoryReservation(Arc<ReservedBytes>);

#[derive(Debug)]
struct ReservedBytes {
    pool: BodyMemory,
    bytes: AtomicUsize,
}

impl BodyMemory {
    /// The largest body always fits, although a buffer grows to twice its length.
    pub(super) fn new(body_limit: usize) -> Self {
        let bytes = SHARED_BODY_BYTES.max(body_limit.saturating_mul(2));
        Self(Arc::new(Semaphore::new(bytes.min(Semaphore::MAX_PERMITS))))
    }

    pub(super) fn reservation(&self) -> MemoryReservation {
        MemoryReservation(Arc::new(ReservedBytes {
            pool: self.clone(),
            bytes: AtomicUsize::new(0),
        }))
    }
}

impl MemoryReservation {
    /// Takes what a buffer of this size needs, or rejects the request as `overloaded`.
    pub(super) fn grow_to(&self, size: usize) -> Result<(), Problem> {
        self.reserve_total(size.saturating_sub(UNMETERED_BYTES_PER_BODY))
    }

    /// The same for a body that was parsed from a text of this length. Its buffer is free then.
    pub(super) fn grow_to_parsed(&self, length: usize, lines: usize) -> Result<(), Problem> {
        let line_bytes = lines.saturating_sub(UNMETERED_LINES_PER_BODY) * BYTES_PER_PARSED_LINE;
        self.reserve_total(length.saturating_sub(UNMETERED_BYTES_PER_BODY) + line_bytes)
    }

    fn reserve_total(&self, total: usize) -> Result<(), Problem> {
        let ReservedBytes { pool, bytes } = &*self.0;
        let more = total.saturating_sub(bytes.load(Ordering::Relaxed));
        if more > 0 {
            let permits = u32::try_from(more).ok();
            let permits = permits.and_then(|permits| pool.0.try_acquire_many(permits).ok());
            permits.ok_or_else(Problem::overloaded)?.forget();
            bytes.fetch_add(more, Ordering::Relaxed);
        }
        Ok(())
    }
}

impl Drop for ReservedBytes {
    fn drop(&mut self) {
        self.pool.0.add_permits(*self.bytes.get_mut());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_request_bodies_share_a_memory_limit_and_small_ones_always_fit() {
        let memory = BodyMemory::new(1024);
        let large = memory.reservation();
        large.grow_to(SHARED_BODY_BYTES / 2).unwrap();
        large
            .grow_to(UNMETERED_BYTES_PER_BODY + SHARED_BODY_BYTES)
            .unwrap();
        assert!(
            memory
                .reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY)
                .is_ok()
        );
        assert!(
            memory
                .reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY + 1)
                .is_err()
        );
        let parsed = |lines| {
            memory
                .reservation()
                .grow_to_parsed(UNMETERED_BYTES_PER_BODY, lines)
        };
        assert!(parsed(UNMETERED_LINES_PER_BODY).is_ok());
        assert!(parsed(UNMETERED_LINES_PER_BODY + 1).is_err());
        drop(large);
        assert!(
            memory
                .reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY + SHARED_BODY_BYTES)
                .is_ok()
        );
    }
}
