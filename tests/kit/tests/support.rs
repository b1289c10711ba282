//! Code that several tests share.

pub(crate) mod line;
pub(crate) mod owner;
