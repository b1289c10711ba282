//! The Redis that instances share, for the cache and for resident records.

pub(crate) mod connection;
pub(crate) mod record;
