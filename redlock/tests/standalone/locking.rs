//! Taking a lock, and waiting for it.

mod any;
mod busy_tasks;
mod fencing;
mod first_attempts;
mod futures;
mod handover;
mod kept_turns;
mod long_holds;
mod many_readers;
mod options;
mod round_trips;
mod shared;
mod sick_nodes;
mod ties;
mod turns;
mod waiter_lists;
mod without_notices;
