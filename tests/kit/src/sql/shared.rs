//! A SQL server from an environment variable, or a new one.

use std::net::ToSocketAddrs;

use url::Url;

use crate::error::StartError;
use crate::host::Host;
use crate::sql::SqlServer;

/// The server in `TEST_DATABASE_URL` if it is set, else a new one. A named server cannot be
/// stopped. A test must use its own database there: see [`SqlDatabase`](crate::SqlDatabase).
///
/// # Errors
///
/// As [`SqlServer::start`] and [`SqlServer::named`].
pub async fn shared_sql() -> Result<SqlServer, StartError> {
    match url_in("TEST_DATABASE_URL") {
        Some(url) => SqlServer::named(&url),
        None => SqlServer::start().await,
    }
}

/// The MySQL server in `TEST_MYSQL_URL` if it is set, else MySQL 9 in a new container.
///
/// # Errors
///
/// As [`SqlServer::container_mysql9`] and [`SqlServer::named`].
pub async fn shared_mysql9() -> Result<SqlServer, StartError> {
    match url_in("TEST_MYSQL_URL") {
        Some(url) => SqlServer::named(&url),
        None => SqlServer::container_mysql9().await,
    }
}

fn url_in(variable: &str) -> Option<String> {
    let url = std::env::var(variable).ok()?.trim().to_owned();
    (!url.is_empty()).then_some(url)
}

impl SqlServer {
    /// Whether the server belongs to the environment, so that other tests may use it too.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.named.is_some()
    }

    /// A server that does not belong to the tests. They can use it, but not stop it.
    ///
    /// # Errors
    ///
    /// [`StartError::Named`] if the URL is invalid, or its host cannot be found.
    pub fn named(text: &str) -> Result<Self, StartError> {
        let wrong = |reason: String| StartError::Named {
            url: text.to_owned(),
            reason,
        };
        let url = Url::parse(text).map_err(|error| wrong(error.to_string()))?;
        if url.scheme() != "mysql" {
            return Err(wrong("does not begin with mysql://".to_owned()));
        }
        let place = (
            url.host_str().unwrap_or("127.0.0.1"),
            url.port().unwrap_or(3306),
        );
        let mut addrs = place
            .to_socket_addrs()
            .map_err(|error| wrong(error.to_string()))?;
        let addr = addrs
            .next()
            .ok_or_else(|| wrong("its host has no address".to_owned()))?;
        Ok(Self {
            host: Host::Elsewhere(addr),
            named: Some(url),
            cluster: None,
        })
    }
}
