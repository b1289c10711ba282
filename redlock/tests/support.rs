//! Code that several tests share.

pub(crate) mod accidents;
pub(crate) mod agreement;
pub(crate) mod cli;
pub(crate) mod counters;
pub(crate) mod crew;
pub(crate) mod crontab;
pub(crate) mod full_node;
pub(crate) mod jobs;
pub(crate) mod list_agreement;
pub(crate) mod logins;
pub(crate) mod logs;
pub(crate) mod managed;
mod managers;
pub(crate) mod metrics;
pub(crate) mod network;
mod process;
pub(crate) mod queue;
pub(crate) mod recipes;
mod redis;
pub(crate) mod rollouts;
pub(crate) mod secrets;
pub(crate) mod sentinels;
pub(crate) mod shard_accidents;
pub(crate) mod simulated;
mod time;
pub(crate) mod tls;
pub(crate) mod topic;
pub(crate) mod topologies;
pub(crate) mod users;

pub(crate) use self::managers::{
    LONG_TTL, NODE_TIMEOUT, assert_quarantined_after_restart, builder_for, connected, count_lost,
    extended_on, failures, long_lived, renewed, status, take_many, unguarded, warm_up, warmed_up,
    with_default_timeout,
};
pub(crate) use self::process::own_process;
pub(crate) use self::redis::{
    LEFTOVER_LOCK, assert_works_as_node, command, commands_run, in_container, is_redis_6,
    lock_keys, scripts_run, with_clock,
};
pub(crate) use self::time::{SECOND, median, millis};
pub(crate) use testkit::{seed, seeded_rng};
