//! The end of a lock: no key stays behind.

mod closing;
mod dropping;
mod kept_turns;
mod orphans;
mod process_exit;
mod thread_exit;
