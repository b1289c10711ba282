//! The address at which other instances reach this one.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::Context as _;
use sqlx::mysql::MySqlConnectOptions;
use tokio::net::{UdpSocket, lookup_host};

use crate::store::DatabaseUrl;
use crate::store::instances::Endpoint;

/// How this instance listens.
#[derive(Debug, Clone)]
pub(crate) struct Advertised {
    /// `STOCK_ADVERTISE`, if it is set.
    pub(crate) address: Option<String>,
    pub(crate) bound: SocketAddr,
    /// The fingerprint of its TLS certificate.
    pub(crate) certificate: Option<String>,
}

impl Advertised {
    pub(super) async fn endpoint(&self, database: &DatabaseUrl) -> anyhow::Result<Endpoint> {
        let address = match &self.address {
            Some(address) => address.clone(),
            None if self.bound.ip().is_unspecified() => {
                let ip = self.ip_towards(database).await;
                let ip =
                    ip.context("no local address leads to the database; set STOCK_ADVERTISE")?;
                SocketAddr::new(ip, self.bound.port()).to_string()
            }
            None => self.bound.to_string(),
        };
        Ok(Endpoint {
            address,
            certificate: self.certificate.clone(),
        })
    }

    /// The local address from which the database is reached. Other instances are probably in that network too.
    async fn ip_towards(&self, database: &DatabaseUrl) -> Option<IpAddr> {
        let hosts = match database {
            DatabaseUrl::MySql(url) if url.options.get_socket().is_none() => url.hosts(),
            _ if self.bound.is_ipv4() => return Some(Ipv4Addr::LOCALHOST.into()),
            _ => return Some(Ipv6Addr::LOCALHOST.into()),
        };
        // The name of a host that is down may be unknown.
        for options in &hosts {
            if let Some(ip) = self.ip_towards_host(options).await {
                return Some(ip);
            }
        }
        None
    }

    async fn ip_towards_host(&self, options: &MySqlConnectOptions) -> Option<IpAddr> {
        let host = options.get_host().trim_matches(['[', ']']);
        for server in lookup_host((host, options.get_port())).await.ok()? {
            let any: IpAddr = match server {
                SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                SocketAddr::V6(_) if self.bound.is_ipv6() => Ipv6Addr::UNSPECIFIED.into(),
                // A listener on 0.0.0.0 cannot be reached over IPv6.
                SocketAddr::V6(_) => continue,
            };
            // Connecting a UDP socket only chooses a route. Nothing is sent.
            let socket = UdpSocket::bind((any, 0)).await.ok()?;
            if socket.connect(server).await.is_ok() {
                return Some(socket.local_addr().ok()?.ip());
            }
        }
        None
    }
}
