//! The lock nodes of the examples: those in `REDLOCK_NODES`, or new Redis servers.

use std::time::Duration;

use anyhow::Context as _;
use redlock::{Builder, Redlock, RestartGuard};
use testkit::RedisServer;

/// The lock nodes. Any servers that were started for them run until this value is dropped.
#[derive(Debug)]
pub(crate) struct Nodes {
    urls: Vec<String>,
    /// The servers that were started for the example, which may stop them. Empty if
    /// `REDLOCK_NODES` is used.
    pub(crate) own: Vec<RedisServer>,
}

impl Nodes {
    /// Uses `REDLOCK_NODES`, or starts three servers. Tests always start their own.
    pub(crate) async fn from_env_or_start() -> anyhow::Result<Self> {
        match std::env::var("REDLOCK_NODES") {
            Ok(urls) if !urls.is_empty() && !cfg!(test) => {
                let urls = urls.split(',').map(|url| url.trim().to_owned()).collect();
                Ok(Self {
                    urls,
                    own: Vec::new(),
                })
            }
            _ => {
                let own = RedisServer::fleet(3)
                    .await
                    .context("cannot start Redis servers; set REDLOCK_NODES")?;
                Ok(Self {
                    urls: own.iter().map(RedisServer::url).collect(),
                    own,
                })
            }
        }
    }

    /// A builder with these nodes.
    pub(crate) fn builder(&self) -> Builder {
        // With the restart guard, a newly started server does not vote until every lease that it
        // may have forgotten has expired. Our own servers have forgotten nothing, so they do not
        // need it.
        let guard = if self.own.is_empty() {
            RestartGuard::MaxTtl
        } else {
            RestartGuard::Off
        };
        // A busy machine can delay a reply for longer than the default of 50 ms.
        Redlock::builder()
            .nodes(&self.urls)
            .restart_guard(guard)
            .node_timeout(Duration::from_millis(500))
    }
}
