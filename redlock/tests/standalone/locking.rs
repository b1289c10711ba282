//! Taking a lock, and waiting for it.

mod any;
mod futures;
mod handover;
mod options;
mod shared;
mod turns;
mod without_notices;
