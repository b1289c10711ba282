//! Tests that need a container engine.

mod nodes;
