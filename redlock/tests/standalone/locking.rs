//! Taking a lock, and waiting for it.

mod futures;
mod handover;
mod shared;
mod without_notices;
