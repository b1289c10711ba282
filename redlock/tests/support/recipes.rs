//! Code that the documents show, one file for each block.

pub(crate) mod partitions;
pub(crate) mod passwords;
pub(crate) mod scheduled_job;
pub(crate) mod tls;
pub(crate) mod with_redlock;
pub(crate) mod with_rslock;
