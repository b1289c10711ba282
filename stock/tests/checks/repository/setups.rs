//! The setups of each tier. A setup makes a [`Subject`](super::Subject), and runs a check on it.

#[cfg(feature = "long-tests")]
pub(super) mod containers;
#[cfg(feature = "server-tests")]
pub(crate) mod residents;
#[cfg(feature = "server-tests")]
pub(crate) mod servers;
pub(super) mod standalone;
