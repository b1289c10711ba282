//! Tests that need a container engine.

pub(crate) mod scenarios;
