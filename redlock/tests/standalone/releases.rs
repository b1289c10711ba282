//! The end of a lock: no key stays behind.

mod closing;
