//! The address of a Redis.

use std::fmt;
use std::net::Ipv6Addr;

use redis::{ConnectionAddr, ConnectionInfo, IntoConnectionInfo, RedisConnectionInfo, RedisResult};
use redlock::internals::is_plain;

/// A Redis that instances share, for the cache and for resident records. Neither `Debug` nor
/// `Display` shows the password.
#[derive(Clone, PartialEq, Eq)]
pub struct RedisAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port, usually 6379.
    pub port: u16,
    /// The password, or `None` if the server needs none.
    pub password: Option<String>,
    /// The database number, usually 0.
    pub db: u16,
    /// Whether to use TLS. Trusts the certificate authorities of the system.
    pub tls: bool,
}

/// Whether `host` is just a host name or an IP address. Users sometimes enter a whole URL, whose
/// password would then show up in messages.
pub(crate) fn is_bare_host(host: &str) -> bool {
    let host = host.trim();
    let address = host
        .split('%')
        .next()
        .unwrap_or(host)
        .trim_matches(['[', ']']);
    !host.contains('/') && (is_plain(host, "") || address.parse::<Ipv6Addr>().is_ok())
}

impl IntoConnectionInfo for RedisAddress {
    fn into_connection_info(self) -> RedisResult<ConnectionInfo> {
        let settings = RedisConnectionInfo::default().set_db(self.db.into());
        let settings = match &self.password {
            Some(password) => settings.set_password(password),
            None => settings,
        };
        let (host, port) = (self.host, self.port);
        let address = if self.tls {
            ConnectionAddr::TcpTls {
                host,
                port,
                insecure: false,
                tls_params: None,
            }
        } else {
            ConnectionAddr::Tcp(host, port)
        };
        Ok(address.into_connection_info()?.set_redis_settings(settings))
    }
}

impl fmt::Display for RedisAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = if is_bare_host(&self.host) {
            &self.host
        } else {
            "***"
        };
        write!(f, "{host}:{}/{}", self.port, self.db)
    }
}

impl fmt::Debug for RedisAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RedisAddress")
            .field(&self.to_string())
            .finish()
    }
}
