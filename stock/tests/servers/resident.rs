//! The resident repository, which sells from Redis.

mod cached_copies;
mod crowds;
mod epochs;
mod failed_release;
mod failovers;
mod full_redis;
mod lag;
pub(crate) mod lease;
mod lost_answers;
mod marks;
mod open_orders;
mod refused_orders;
mod release;
mod request_ids;
mod restarts;
mod rules;
mod sync;
mod whole_orders;
mod wrong_settings;
