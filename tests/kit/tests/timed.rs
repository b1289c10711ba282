//! Tests that need the machine for themselves. Only these may assert a wall-clock duration.

mod proxy;
