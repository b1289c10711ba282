//! Tests with servers and clients whose clocks are wrong, through libfaketime.

mod floor;
mod restart_guard;
mod script;
