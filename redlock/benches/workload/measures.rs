//! What the workloads measure.

use testkit::measure::{Measure, Unit};

pub(crate) const RATE: Measure = Measure::new("locks a second", Unit::Number);
pub(crate) const ACQUIRE_P50: Measure = Measure::new("acquire p50", Unit::Seconds);
pub(crate) const ACQUIRE_P99: Measure = Measure::new("acquire p99", Unit::Seconds);
pub(crate) const RELEASE_P50: Measure = Measure::new("release p50", Unit::Seconds);
pub(crate) const RELEASE_P99: Measure = Measure::new("release p99", Unit::Seconds);
/// The time from the call of a function that takes a lock to its return, without its work.
pub(crate) const SCOPE: Measure = Measure::new("time beside the work p50", Unit::Seconds);
pub(crate) const PING: Measure = Measure::new("PING p50", Unit::Seconds);
/// Attempts that failed although the lock was free.
pub(crate) const REJECTED: Measure = Measure::new("rejected attempts", Unit::Number);

pub(crate) const CLIENT: Measure = Measure::new("client CPU a lock", Unit::Seconds);
pub(crate) const NODE: Measure = Measure::new("CPU of a node a lock", Unit::Seconds);
/// Includes the commands that scripts call.
pub(crate) const COMMANDS: Measure = Measure::new("commands of a node a lock", Unit::Number);

/// The memory that a released lock still takes on a node.
pub(crate) const LEFT: Measure = Measure::new("memory left a name", Unit::Bytes);
/// How long that memory stays.
pub(crate) const LEFT_FOR: Measure = Measure::new("left for", Unit::Seconds);

pub(crate) const WAIT_MEAN: Measure = Measure::new("wait mean", Unit::Seconds);
pub(crate) const WAIT_P50: Measure = Measure::new("wait p50", Unit::Seconds);
pub(crate) const WAIT_P99: Measure = Measure::new("wait p99", Unit::Seconds);
pub(crate) const WAIT_MAX: Measure = Measure::new("wait max", Unit::Seconds);
/// The share of the grants that came while an older request was still waiting.
pub(crate) const OVERTAKING: Measure = Measure::new("out of order", Unit::Share);
pub(crate) const LONG_WAITS: Measure = Measure::new("waits over 2 s", Unit::Number);
/// The round trips until the first of several rivals has a free lock.
pub(crate) const FIRST_GRANT_P50: Measure = Measure::new("round trips p50", Unit::Number);
pub(crate) const FIRST_GRANT_P99: Measure = Measure::new("round trips p99", Unit::Number);
/// The share of the time in which a task held the lock and worked.
pub(crate) const BUSY: Measure = Measure::new("busy", Unit::Share);
/// The locks of the task that got the fewest, relative to the mean.
pub(crate) const LEAST: Measure = Measure::new("least served task", Unit::Share);
/// The share of the locks that go to the one process that differs from the others.
pub(crate) const SHARE: Measure = Measure::new("share of the odd process", Unit::Share);
pub(crate) const SERVED: Measure = Measure::new("all served", Unit::Seconds);

pub(crate) const LOST: Measure = Measure::new("leases lost", Unit::Number);
pub(crate) const CORES: Measure = Measure::new("cores of the client", Unit::Number);
pub(crate) const MEMORY: Measure = Measure::new("memory a lease", Unit::Bytes);

/// The time from the start of a worker until it has its share.
pub(crate) const JOIN: Measure = Measure::new("join", Unit::Seconds);
pub(crate) const MOVES: Measure = Measure::new("moves of a join", Unit::Number);
/// The longest time that a name has no task.
pub(crate) const AFTER_JOIN: Measure = Measure::new("gap of a join", Unit::Seconds);
pub(crate) const AFTER_STOP: Measure = Measure::new("gap of a stop", Unit::Seconds);
pub(crate) const AFTER_CRASH: Measure = Measure::new("gap of a crash", Unit::Seconds);
pub(crate) const ROLLOUT_GAP: Measure = Measure::new("gap of a rollout", Unit::Seconds);
/// The requests to one node in a second.
pub(crate) const REQUESTS: Measure = Measure::new("requests", Unit::Number);
pub(crate) const ROLLOUT_REQUESTS: Measure = Measure::new("requests in a rollout", Unit::Number);
