//! The network between three machines, on the loopback. Any one machine can be cut off.
//!
//! Machine number `n` has server `n`, if there is one, and Sentinel `n`. Servers and Sentinels
//! connect from their machine's own address, and announce a proxy that can drop the connections of
//! one source. Clients cannot choose their source address, so the clients of each machine have
//! proxies of their own.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::proxy::{Delivery, Direction, Mode, Proxy, Sources};

/// The number of machines.
pub const MACHINES: usize = 3;

/// All proxies of the network.
#[derive(Debug)]
pub(super) struct Machines {
    /// The proxies that the servers and Sentinels announce.
    announced: Proxies,
    /// For each machine, the proxies of its clients.
    of_clients: Vec<Proxies>,
}

/// A proxy for each server, and for each Sentinel.
#[derive(Debug, Default)]
struct Proxies {
    servers: Vec<Proxy>,
    sentinels: Vec<Proxy>,
}

impl Machines {
    /// Starts the proxies. They lead nowhere until the servers and Sentinels are added.
    pub(super) async fn start() -> Self {
        let nowhere = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let mut announced = Proxies::default();
        for _ in 0..MACHINES {
            announced.servers.push(Proxy::start(nowhere).await);
            announced.sentinels.push(Proxy::start(nowhere).await);
        }
        let mut of_clients = Vec::new();
        for _ in 0..MACHINES {
            let mut own = Proxies::default();
            for _ in 0..MACHINES {
                own.servers.push(Proxy::start(nowhere).await);
            }
            for _ in 0..MACHINES {
                let hook = translation(&announced.servers, &own.servers);
                own.sentinels.push(Proxy::with_hook(nowhere, hook).await);
            }
            of_clients.push(own);
        }
        Self {
            announced,
            of_clients,
        }
    }

    /// The port at which the other machines reach the server of `machine`.
    pub(super) fn server_port(&self, machine: usize) -> u16 {
        self.announced.servers[machine].addr().port()
    }

    /// The arguments that put a server on `machine`.
    pub(super) fn server_arguments(&self, machine: usize) -> String {
        format!(
            "--bind-source-addr {} --replica-announce-ip 127.0.0.1 --replica-announce-port {}",
            address(machine),
            self.server_port(machine)
        )
    }

    /// The settings that put a Sentinel on `machine`.
    pub(super) fn sentinel_settings(&self, machine: usize) -> String {
        format!(
            "bind-source-addr {}\nsentinel announce-ip 127.0.0.1\nsentinel announce-port {}",
            address(machine),
            self.announced.sentinels[machine].addr().port()
        )
    }

    pub(super) fn add_server(&self, machine: usize, server: SocketAddr) {
        for proxies in self.of_clients.iter().chain([&self.announced]) {
            proxies.servers[machine].lead_to(server);
        }
    }

    pub(super) fn add_sentinel(&self, machine: usize, sentinel: SocketAddr) {
        for proxies in self.of_clients.iter().chain([&self.announced]) {
            proxies.sentinels[machine].lead_to(sentinel);
        }
    }

    /// The addresses at which the clients of `machine` reach the Sentinels.
    pub(super) fn sentinels_for(&self, machine: usize) -> Vec<SocketAddr> {
        let sentinels = &self.of_clients[machine].sentinels;
        sentinels.iter().map(Proxy::addr).collect()
    }

    /// Sets the `mode` of all connections between `machine` and the other machines.
    pub(super) fn set(&self, machine: usize, mode: Mode) {
        for target in 0..MACHINES {
            let sources = if target == machine {
                Sources::AllBut(address(machine))
            } else {
                Sources::Only(address(machine))
            };
            for proxy in self.announced.leading_to(target) {
                proxy.set_for(sources, mode);
            }
            for (source, proxies) in self.of_clients.iter().enumerate() {
                if (source == machine) != (target == machine) {
                    for proxy in proxies.leading_to(target) {
                        proxy.set(mode);
                    }
                }
            }
        }
    }
}

impl Proxies {
    fn leading_to(&self, machine: usize) -> [&Proxy; 2] {
        [&self.servers[machine], &self.sentinels[machine]]
    }
}

fn address(machine: usize) -> IpAddr {
    Ipv4Addr::new(127, 0, 0, [11, 12, 13][machine]).into()
}

/// Returns a hook that replaces the `announced` ports with the clients' `own` ones, in the
/// responses of a Sentinel.
fn translation(
    announced: &[Proxy],
    own: &[Proxy],
) -> impl FnMut(Direction, &mut Vec<u8>) -> Delivery + Clone + use<> {
    let port = |proxy: &Proxy| {
        let digits = proxy.addr().port().to_string();
        format!("${}\r\n{digits}\r\n", digits.len())
    };
    let ports: Vec<_> = announced
        .iter()
        .map(port)
        .zip(own.iter().map(port))
        .collect();
    move |direction, bytes| {
        if direction == Direction::Replies {
            let mut text = String::from_utf8_lossy(bytes).into_owned();
            for (announced, own) in &ports {
                text = text.replace(announced, own);
            }
            *bytes = text.into_bytes();
        }
        Delivery::Whole
    }
}
