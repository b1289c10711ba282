//! What a process remembers of the log, so that `feed/data_loss.rs` can detect lost changes.

/// How far a process has seen the log.
#[derive(Debug, Default)]
pub(super) struct LogWatermark {
    /// The largest number that a cursor can have.
    pub(super) number: u64,
    /// The newest entry seen. It is kept even if the log becomes empty.
    pub(super) entry: Option<EntryFingerprint>,
}

/// The fields that distinguish a log entry from a different entry with the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryFingerprint {
    pub(super) id: u64,
    pub(super) stock_id: u64,
    pub(super) version: u64,
    pub(super) created_at: u64,
}
