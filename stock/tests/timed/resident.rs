//! The resident repository, which sells from Redis.

mod lease;
mod takeover;
