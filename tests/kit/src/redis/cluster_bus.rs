//! The connections over which the servers of a cluster ping each other. One server can be cut off.

use std::sync::{Arc, OnceLock};

use crate::eventually::eventually;
use crate::proxy::{Delivery, Direction, Mode, Proxy};
use crate::redis::RedisServer;
use crate::resp::Reply;

/// How far above its port a server listens for the others.
const BUS_PORT_OFFSET: u16 = 10_000;
/// Where a message of the bus has its sender's id.
const SENDER: std::ops::Range<usize> = 40..80;

/// A proxy in front of each server's bus. The methods panic if a server rejects a command.
#[derive(Debug)]
pub struct ClusterBus {
    /// Each server's id, and its proxy.
    proxies: Vec<(String, Proxy)>,
    /// The id of the server that is cut off.
    cut_off: Arc<OnceLock<String>>,
}

impl ClusterBus {
    /// Makes all `servers` of a cluster announce a proxy, and returns when they use each other's.
    pub async fn through_proxies(servers: &[&RedisServer]) -> Self {
        let cut_off = Arc::new(OnceLock::new());
        let mut proxies = Vec::new();
        for server in servers {
            let mut bus = server.addr();
            bus.set_port(server.port() + BUS_PORT_OFFSET);
            let proxy = Proxy::with_hook(bus, drop_messages_from(Arc::clone(&cut_off))).await;
            let port = proxy.addr().port().to_string();
            text(
                server,
                &["CONFIG", "SET", "cluster-announce-bus-port", &port],
            )
            .await;
            proxies.push((text(server, &["CLUSTER", "MYID"]).await, proxy));
        }
        for (server, (own_id, _)) in servers.iter().zip(&proxies) {
            eventually(async || {
                let nodes = text(server, &["CLUSTER", "NODES"]).await;
                let is_used = |proxy: &Proxy| nodes.contains(&format!("@{}", proxy.addr().port()));
                // Redis 6.2 keeps showing the old port on its own line.
                proxies
                    .iter()
                    .all(|(id, proxy)| id == own_id || is_used(proxy))
            })
            .await;
        }
        Self { proxies, cut_off }
    }

    /// Drops all further messages from and to `server`. Its replication and its clients go on.
    ///
    /// # Panics
    ///
    /// If a server is already cut off.
    pub async fn cut_off(&self, server: &RedisServer) {
        let id = text(server, &["CLUSTER", "MYID"]).await;
        for (_, proxy) in self.proxies.iter().filter(|(other, _)| *other == id) {
            proxy.set(Mode::BlackHole);
        }
        self.cut_off.set(id).expect("only one server is cut off");
    }
}

/// Returns a hook that drops a connection's messages once `cut_off` has the id of their sender.
fn drop_messages_from(
    cut_off: Arc<OnceLock<String>>,
) -> impl FnMut(Direction, &mut Vec<u8>) -> Delivery + Clone + use<> {
    let mut sender = None;
    move |_, bytes| {
        let sender = sender.get_or_insert_with(|| bytes.get(SENDER).unwrap_or_default().to_vec());
        if cut_off.get().is_some_and(|id| id.as_bytes() == sender) {
            bytes.clear();
        }
        Delivery::Whole
    }
}

async fn text(server: &RedisServer, command: &[&str]) -> String {
    match server.command(command).await {
        Ok(Reply::Text(text)) => String::from_utf8_lossy(&text).into_owned(),
        other => panic!("{command:?}: {other:?}"),
    }
}
