//! Tests with servers whose clocks are wrong, through libfaketime.

mod restart_guard;
