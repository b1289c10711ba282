//! The parts that the URLs of a cluster and of Sentinels have in common.
//!
//! URL parsers do not accept several hosts, so each host is turned into its own plain URL with the
//! same login.

use redis::ConnectionInfo;

use super::text::{has_tls, split_host_and_port};
use super::{PERCENT_ENCODING_ADVICE, UNKNOWN_FRAGMENT_MESSAGE, parse_connection_info};

/// The parts of a URL with several hosts, still percent-encoded.
pub(in crate::node::redis) struct UrlParts<'a> {
    /// The scheme before the `+`.
    scheme: &'a str,
    /// What follows the `+`.
    kind: &'a str,
    /// Empty, or `user:password@`.
    login: &'a str,
    /// Each is `host:port`.
    addresses: Vec<String>,
    /// The path, without leading or trailing slashes.
    pub(in crate::node::redis) path: &'a str,
    /// The query, without its `?`.
    pub(in crate::node::redis) query: &'a str,
    /// Empty, or `#insecure`.
    fragment: &'a str,
}

impl<'a> UrlParts<'a> {
    /// Splits `url`. The error quotes no part of it, because any part may belong to a password.
    pub(in crate::node::redis) fn of(url: &'a str, default_port: u16) -> Result<Self, String> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let (scheme, kind) = scheme.split_once('+').unwrap_or_default();
        let (login, rest) = rest.split_at(rest.find('@').map_or(0, |at| at + 1));
        if rest.contains('@') || login.contains(['/', '?', '#']) {
            return Err(format!(
                "an `@` may only appear directly before the first host; {PERCENT_ENCODING_ADVICE}"
            ));
        }
        let (rest, fragment) = rest.split_at(rest.find('#').unwrap_or(rest.len()));
        match fragment {
            "" => {}
            "#insecure" if has_tls(url) => {}
            _ => {
                return Err(format!(
                    "{UNKNOWN_FRAGMENT_MESSAGE}, with TLS; {PERCENT_ENCODING_ADVICE}"
                ));
            }
        }
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (hosts, path) = rest.split_once('/').unwrap_or((rest, ""));
        let address = |(number, host): (usize, &str)| {
            with_port_or_default(host.trim(), default_port).ok_or_else(|| {
                format!(
                    "host number {number} is not `host` or `host:port`, with a port up to 65535"
                )
            })
        };
        let addresses = (1..).zip(hosts.split(',')).map(address);
        Ok(Self {
            scheme,
            kind,
            login,
            addresses: addresses.collect::<Result<_, _>>()?,
            path: path.trim_matches('/'),
            query,
            fragment,
        })
    }

    /// Returns the scheme and the hosts.
    pub(in crate::node::redis) fn scheme_and_hosts(&self) -> String {
        let hosts = self.addresses.join(",");
        format!("{}+{}://{hosts}", self.scheme, self.kind).to_ascii_lowercase()
    }

    /// Returns each host with the login of the URL. There is at least one.
    pub(in crate::node::redis) fn servers(&self) -> Result<Vec<ConnectionInfo>, String> {
        let Self {
            scheme,
            login,
            fragment,
            ..
        } = self;
        let server =
            |address| parse_connection_info(&format!("{scheme}://{login}{address}{fragment}"));
        self.addresses.iter().map(server).collect()
    }
}

fn with_port_or_default(address: &str, default_port: u16) -> Option<String> {
    let (host, port) = split_host_and_port(address)?;
    let port: u16 = port.map_or(Some(default_port), |port| port.parse().ok())?;
    Some(format!("{host}:{port}"))
}
