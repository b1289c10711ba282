//! Taking a lock, and waiting for it.

mod any;
mod blocking;
mod exclusion;
mod fencing;
mod floor;
mod futures;
mod handover;
mod reader_lists;
mod shared;
mod ties;
mod waiter_lists;
mod waiting;
