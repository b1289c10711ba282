//! Taking a lock, and waiting for it.

mod fairness;
mod handover;
mod waiting;
