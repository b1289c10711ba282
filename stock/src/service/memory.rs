//! Limits the total memory used by request bodies, both as raw text and as parsed lines.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Semaphore;

use crate::service::problem::Problem;

/// Each body gets this many bytes without a permit, so that large bodies cannot block ordinary
/// orders.
const UNMETERED_BYTES_PER_BODY: usize = 8 * 1024;

/// The size of the pool that larger bodies share.
const SHARED_BODY_BYTES: usize = 64 * 1024 * 1024;

/// The memory that one line of a waiting request takes up, counting its parsed form, its validated
/// form and the change in its job. Its text may be as short as 25 bytes.
const BYTES_PER_PARSED_LINE: usize = 1024;

/// Each body gets this many parsed lines without a permit.
const UNMETERED_LINES_PER_BODY: usize = 16;

/// The shared memory pool for bodies, as a semaphore with one permit per byte.
#[derive(Debug, Clone)]
pub(super) struct BodyMemoryPool(Arc<Semaphore>);

/// The memory that one request has reserved from the pool. It is returned when the last clone is
/// dropped.
#[derive(Debug, Clone)]
pub(super) struct MemoryReservation(Arc<ReservedBytes>);

#[derive(Debug)]
struct ReservedBytes {
    pool: BodyMemoryPool,
    bytes: AtomicUsize,
}

impl BodyMemoryPool {
    /// Sizes the pool so that the largest allowed body always fits, even though its buffer can grow
    /// to twice its length.
    pub(super) fn new(body_limit: usize) -> Self {
        let bytes = SHARED_BODY_BYTES.max(body_limit.saturating_mul(2));
        Self(Arc::new(Semaphore::new(bytes.min(Semaphore::MAX_PERMITS))))
    }

    pub(super) fn empty_reservation(&self) -> MemoryReservation {
        MemoryReservation(Arc::new(ReservedBytes {
            pool: self.clone(),
            bytes: AtomicUsize::new(0),
        }))
    }
}

impl MemoryReservation {
    /// Reserves enough memory for a buffer of `size` bytes, or rejects the request as `overloaded`.
    pub(super) fn grow_to(&self, size: usize) -> Result<(), Problem> {
        self.reserve_total(size.saturating_sub(UNMETERED_BYTES_PER_BODY))
    }

    /// Like [`grow_to`](Self::grow_to), for a body with `lines` lines that was parsed from `length`
    /// bytes of text. The text's buffer no longer counts at that point.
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
        let memory = BodyMemoryPool::new(1024);
        let large = memory.empty_reservation();
        large.grow_to(SHARED_BODY_BYTES / 2).unwrap();
        large
            .grow_to(UNMETERED_BYTES_PER_BODY + SHARED_BODY_BYTES)
            .unwrap();
        assert!(
            memory
                .empty_reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY)
                .is_ok()
        );
        assert!(
            memory
                .empty_reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY + 1)
                .is_err()
        );
        let parsed = |lines| {
            memory
                .empty_reservation()
                .grow_to_parsed(UNMETERED_BYTES_PER_BODY, lines)
        };
        assert!(parsed(UNMETERED_LINES_PER_BODY).is_ok());
        assert!(parsed(UNMETERED_LINES_PER_BODY + 1).is_err());
        drop(large);
        assert!(
            memory
                .empty_reservation()
                .grow_to(UNMETERED_BYTES_PER_BODY + SHARED_BODY_BYTES)
                .is_ok()
        );
    }
}
