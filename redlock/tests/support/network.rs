//! Servers behind proxies that delay every byte.

use std::time::Duration;

use redlock::{Redlock, RestartGuard};
use testkit::{Mode, Proxy, RedisServer};

use crate::support::millis;

/// The default node timeout.
pub(crate) const DEFAULT: Duration = millis(50);

/// Three nodes with the same delay.
pub(crate) struct Network {
    pub(crate) servers: Vec<RedisServer>,
    proxies: Vec<Proxy>,
    node_timeout: Duration,
}

impl Network {
    pub(crate) async fn start((distance, node_timeout): (Duration, Duration)) -> Self {
        let servers = RedisServer::fleet(3).await.unwrap();
        let mut proxies = Vec::new();
        for server in &servers {
            let proxy = Proxy::start(server.addr()).await;
            proxy.set(Mode::Delay(distance));
            proxies.push(proxy);
        }
        Self {
            servers,
            proxies,
            node_timeout,
        }
    }

    pub(crate) fn urls(&self) -> impl Iterator<Item = String> {
        self.proxies
            .iter()
            .map(|proxy| format!("redis://{}", proxy.addr()))
    }

    /// The default settings, except that fresh servers vote at once.
    pub(crate) fn manager(&self) -> Redlock {
        let builder = Redlock::builder()
            .nodes(self.urls())
            .restart_guard(RestartGuard::Off);
        builder.node_timeout(self.node_timeout).build().unwrap()
    }
}
