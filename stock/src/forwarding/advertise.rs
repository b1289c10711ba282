//! The address at which other instances reach this one.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::Context as _;
use tokio::net::{UdpSocket, lookup_host};
use url::Url;

use crate::instance::Config;
use crate::store::DatabaseUrl;
use crate::store::instances::Endpoint;

const DEFAULT_REDIS_PORT: u16 = 6379;

/// What this instance knows about its own listener, from which it derives the address to advertise.
#[derive(Debug, Clone)]
pub(crate) struct ListenerInfo {
    /// `STOCK_ADVERTISE`, if it is set.
    pub(crate) address: Option<String>,
    pub(crate) bound: SocketAddr,
    /// The fingerprint of its TLS certificate.
    pub(crate) certificate: Option<String>,
}

impl ListenerInfo {
    pub(super) async fn endpoint_to_advertise(&self, config: &Config) -> anyhow::Result<Endpoint> {
        let address = match &self.address {
            Some(address) => address.clone(),
            None if self.bound.ip().is_unspecified() => {
                let ip = self.guess_own_ip(config).await;
                let ip = ip.context(
                    "no local address has a route to the database or a lock node; set \
                     STOCK_ADVERTISE",
                )?;
                SocketAddr::new(ip, self.bound.port()).to_string()
            }
            None => self.bound.to_string(),
        };
        Ok(Endpoint {
            address,
            certificate: self.certificate.clone(),
        })
    }

    /// Returns the local address that has a route to the database, because other instances are
    /// probably on that network too.
    ///
    /// A database behind a sidecar or a socket is reached over the loopback, although other
    /// instances may be on other machines. In that case, returns the local address from which a
    /// lock node is reached. If the lock nodes are local too, returns the loopback address.
    async fn guess_own_ip(&self, config: &Config) -> Option<IpAddr> {
        let loopback = match self.bound {
            SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
            SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
        };
        let (hosts, mut fallback) = match &config.database {
            // Use the loopback address, because all instances that share an SQLite file are on one
            // machine.
            DatabaseUrl::Sqlite(_) => return Some(loopback),
            DatabaseUrl::MySql(url) if url.options.get_socket().is_some() => {
                (Vec::new(), Some(loopback))
            }
            DatabaseUrl::MySql(url) => (url.connect_options_per_host(), None),
        };
        let hosts = hosts
            .iter()
            .map(|host| (host.get_host().to_owned(), host.get_port()));
        let servers: Vec<_> = hosts
            .chain(
                config
                    .node_urls()
                    .iter()
                    .filter_map(|url| lock_node_host_and_port(url)),
            )
            .collect();
        for (host, port) in servers {
            match self.local_ip_for_server(&host, port).await {
                Some(ip) if !ip.to_canonical().is_loopback() => return Some(ip),
                // Try the next server if this one is local, or if its name does not resolve, as may
                // happen while it is down.
                local_or_unknown => fallback = fallback.or(local_or_unknown),
            }
        }
        fallback
    }

    async fn local_ip_for_server(&self, host: &str, port: u16) -> Option<IpAddr> {
        let host = host.trim_matches(['[', ']']);
        for server in lookup_host((host, port)).await.ok()? {
            let any: IpAddr = match server {
                SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                SocketAddr::V6(_) if self.bound.is_ipv6() => Ipv6Addr::UNSPECIFIED.into(),
                // Skip IPv6 servers, because other instances cannot reach a listener on 0.0.0.0
                // over IPv6.
                SocketAddr::V6(_) => continue,
            };
            // Connect a UDP socket to learn which local address leads to the server. That only
            // chooses a route, and sends nothing.
            let socket = UdpSocket::bind((any, 0)).await.ok()?;
            if socket.connect(server).await.is_ok() {
                return Some(socket.local_addr().ok()?.ip());
            }
        }
        None
    }
}

/// The host and the port of a lock node, or of the first server in its URL. `None` for a Unix
/// socket.
fn lock_node_host_and_port(url: &str) -> Option<(String, u16)> {
    let (_, rest) = url.split_once("://")?;
    let hosts = rest.split(['/', '?']).next()?.rsplit('@').next()?;
    let url = Url::parse(&format!("redis://{}", hosts.split(',').next()?)).ok()?;
    Some((
        url.host_str()?.to_owned(),
        url.port().unwrap_or(DEFAULT_REDIS_PORT),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_are_parsed_from_every_lock_node_url_except_a_unix_socket() {
        for (url, expected) in [
            ("redis://:a,b@one/2", Some(("one", 6379))),
            ("redis+cluster://one:7000,two:7000", Some(("one", 7000))),
            (
                "redis+sentinel://me:a@[::1]:5,two/locks?sentinel_password=b",
                Some(("[::1]", 5)),
            ),
            ("unix:///run/redis.sock", None),
        ] {
            let expected = expected.map(|(host, port)| (host.to_owned(), port));
            assert_eq!(lock_node_host_and_port(url), expected, "{url}");
        }
    }
}
