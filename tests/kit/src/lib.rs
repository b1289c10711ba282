//! Real servers for tests, with faults.
//!
//! The tests of this workspace use no mocks, but real servers on free local ports. This library
//! starts them: [`RedisServer`], [`SqlServer`], [`StockServer`], any other [`Child`], and a
//! [`Proxy`] between client and server. With [`cli`], [`RedisServer::command`] and
//! [`SqlServer::query`], a test looks at a server directly, and not through the code under test.
//!
//! Servers are child processes with a temporary folder if a program is installed (`redis-server` or
//! `valkey-server`, `mariadbd` or `mysqld`). Otherwise they run in containers, which
//! `testcontainers` starts. That needs the feature `containers`. Without either, a [`StartError`]
//! says what to install. A server is stopped and removed when its value is dropped. If the test
//! process is killed, a small shell, the reaper, does this.

mod child;
pub mod documents;
mod error;
mod eventually;
mod folder;
mod host;
pub mod host_file;
pub mod measure;
mod pasted;
mod port;
mod process;
mod program;
mod proxy;
mod reaper;
mod redis;
mod resp;
mod seed;
mod shell;
mod silent_host;
mod sql;
mod stock;

pub use child::Child;
pub use error::{FaultError, StartError};
pub use eventually::{PATIENCE, eventually, eventually_within};
pub use pasted::{PASSWORD_ENDS, UrlWithSecret, pasted_passwords, urls_with_secret};
pub use port::Port;
pub use process::Process;
pub use program::libfaketime;
pub use proxy::{Delivery, Direction, Mode, Proxy};
pub use redis::{
    ClusterBus, MACHINES, RedisBuilder, RedisCluster, RedisServer, Restart, Sentinel,
    SentinelGroup, shared_redis,
};
pub use resp::{Reply, cli};
pub use seed::{seed, seeded_rng};
pub use shell::{Outcome, Shell, UNSET_SETTINGS, is_like};
pub use silent_host::SilentHost;
pub use sql::{Row, SqlBuilder, SqlDatabase, SqlServer, shared_mysql9, shared_sql};
pub use stock::StockServer;

/// Whether container tests can run: the feature `containers` is on, and a container engine has the
/// images `redis:7` and `mysql:9`, or can pull them. The result is found once in each process. The
/// first call may take as long as a pull.
#[must_use]
pub fn containers_available() -> bool {
    host::container::available()
}
