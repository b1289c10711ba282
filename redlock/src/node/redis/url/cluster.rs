//! Parses `redis+cluster://` URLs.

use redis::ConnectionInfo;

use super::parts::UrlParts;
use super::{CLUSTER_FORM, invalid_url};
use crate::error::ConfigError;

const DEFAULT_PORT: u16 = 6379;

/// A parsed `redis+cluster://` URL, which lists some of the cluster's servers.
pub(in crate::node::redis) struct ClusterUrl {
    /// The URL without its login.
    pub(in crate::node::redis) name: String,
    /// The hosts in the URL. There is at least one, and all have the same login and TLS mode.
    pub(in crate::node::redis) seeds: Vec<ConnectionInfo>,
}

impl ClusterUrl {
    pub(in crate::node::redis) fn parse(url: &str) -> Result<Self, ConfigError> {
        Self::parse_parts(url)
            .map_err(|reason| invalid_url(url, format!("{reason}; expected {CLUSTER_FORM}")))
    }

    fn parse_parts(url: &str) -> Result<Self, String> {
        let parts = UrlParts::of(url, DEFAULT_PORT)?;
        if !matches!(parts.path, "" | "0") {
            return Err("the URL has a path, but a cluster has only database 0".to_owned());
        }
        if !parts.query.is_empty() {
            return Err("the URL has a parameter, but a cluster takes none".to_owned());
        }
        Ok(Self {
            name: parts.name(),
            seeds: parts.servers()?,
        })
    }
}
