//! Code that several tests share.

pub(crate) mod planted;
pub(crate) mod scenarios;
