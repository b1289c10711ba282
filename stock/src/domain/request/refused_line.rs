//! Tells the sender of a request which of its changes was refused.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The index of the refused change. Clones share it, so it passes through any repository with the request.
///
/// A `Rejection` names only the record, which several changes may concern, and its public variants cannot get a field.
/// The default notes nothing and allocates nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct RefusedLine(Option<Arc<AtomicUsize>>);

impl RefusedLine {
    /// For a request with this many changes. A single one needs no note.
    pub(crate) fn among(changes: usize) -> Self {
        Self((changes > 1).then(Arc::default))
    }

    pub(crate) fn note(&self, index: usize) {
        if let Some(noted) = &self.0 {
            noted.store(index, Ordering::Relaxed);
        }
    }

    /// The index that was noted last, or 0.
    pub(crate) fn index(&self) -> usize {
        let noted = self.0.as_ref();
        noted.map_or(0, |noted| noted.load(Ordering::Relaxed))
    }
}

/// It is no part of what a request asks for.
impl PartialEq for RefusedLine {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for RefusedLine {}
