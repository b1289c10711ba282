//! What an instance is started for.

/// The purpose of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Serves requests, with the lock nodes that all instances on the database share.
    Service,
    /// Runs the demo on separate records. Visitors can make in-process lock nodes fail. Leases are
    /// short, so that failed nodes vote again soon.
    Demo,
}
