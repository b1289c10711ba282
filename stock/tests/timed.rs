//! Tests that need the machine for themselves. Only they may assert a wall-clock duration. They run
//! one after another, so keep them short.

mod cache;
mod containers;
mod control_room;
mod failed_writer;
mod failover;
mod forwarding;
mod killed_program;
mod repository;
mod resident;
mod service;
mod slow_writer;
