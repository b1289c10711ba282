//! Parses `redis+sentinel://` URLs.

use redis::{ConnectionInfo, RedisConnectionInfo};

use super::name::NodeName;
use super::parts::UrlParts;
use super::{SENTINEL_FORM, invalid_url};
use crate::error::ConfigError;

const PARAMETERS_FORM: &str = "[?sentinel_username=…&sentinel_password=…]";
const DEFAULT_PORT: u16 = 26379;

/// A parsed `redis+sentinel://` URL: the Sentinels, and the service whose primary they monitor.
pub(in crate::node::redis) struct SentinelUrl {
    /// The URL without logins and database.
    pub(in crate::node::redis) name: NodeName,
    /// The Sentinels, each with the login from the URL's parameters. There is at least one.
    pub(in crate::node::redis) sentinels: Vec<ConnectionInfo>,
    pub(in crate::node::redis) service: String,
    /// The login and the database on the primary.
    pub(in crate::node::redis) primary: RedisConnectionInfo,
}

impl SentinelUrl {
    pub(in crate::node::redis) fn parse(url: &str) -> Result<Self, ConfigError> {
        let with_form = |reason| format!("{reason}; expected {SENTINEL_FORM}{PARAMETERS_FORM}");
        Self::parse_parts(url).map_err(|reason| invalid_url(url, with_form(reason)))
    }

    fn parse_parts(url: &str) -> Result<Self, String> {
        let parts = UrlParts::of(url, DEFAULT_PORT)?;
        let (service, database) = parts.path.split_once('/').unwrap_or((parts.path, "0"));
        if service.is_empty() {
            return Err("the name of the service is missing".to_owned());
        }
        // The user has probably left out the `?` before `sentinel_password=…`.
        if parts.path.contains('=') {
            return Err("the first parameter lacks its `?`".to_owned());
        }
        let database: u32 = database
            .parse()
            .map_err(|_| "the database after the service name is not a number")?;
        let name = NodeName::of(url, format!("{}/{service}", parts.scheme_and_hosts()));
        let login = parse_sentinel_login(parts.query)?;
        let servers = parts.servers()?;
        let primary = servers[0].redis_settings().clone().set_db(database.into());
        let mut sentinels: Vec<ConnectionInfo> = Vec::new();
        for server in servers {
            // A Sentinel that is listed twice must not vote twice.
            if sentinels.iter().all(|other| other.addr() != server.addr()) {
                sentinels.push(server.set_redis_settings(login.clone()));
            }
        }
        Ok(Self {
            name,
            sentinels,
            service: percent_decode(service),
            primary,
        })
    }
}

fn parse_sentinel_login(query: &str) -> Result<RedisConnectionInfo, String> {
    let mut login = RedisConnectionInfo::default();
    let parameters = query.split('&').filter(|parameter| !parameter.is_empty());
    for (number, parameter) in (1..).zip(parameters) {
        login = match parameter.split_once('=') {
            // Ignore an empty user or password, which an unset variable in a template leaves
            // behind.
            Some(("sentinel_username" | "sentinel_password", "")) => login,
            Some(("sentinel_username", name)) => login.set_username(percent_decode(name)),
            Some(("sentinel_password", password)) => login.set_password(percent_decode(password)),
            Some(_) => {
                return Err(format!(
                    "parameter {number} is unknown; in a password write `&` as %26"
                ));
            }
            _ => return Err("a parameter is not `name=value`".to_owned()),
        };
    }
    if login.username().is_some() && login.password().is_none() {
        return Err("sentinel_username needs a sentinel_password".to_owned());
    }
    Ok(login)
}

/// Decodes `%XX` escapes. A `+` is left as it is, just like in the password before the hosts.
fn percent_decode(text: &str) -> String {
    let pair = format!("={}", text.replace('+', "%2B").replace('&', "%26"));
    let pairs = ::url::form_urlencoded::parse(pair.as_bytes());
    pairs.map(|(_, value)| value).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentinel_that_is_listed_twice_counts_once() {
        let url = SentinelUrl::parse("redis+sentinel://a,b,a:26379/locks").unwrap();
        assert_eq!(url.sentinels.len(), 2);
    }

    #[test]
    fn a_sentinel_url_gives_separate_credentials_to_the_primary_and_the_sentinels() {
        let url = "redis+sentinel://me:a%2Fb@one, [::1]:7/my%20locks/3\
            ?sentinel_password=c+/%26,=&sentinel_username=watcher";
        let url = SentinelUrl::parse(url).unwrap();
        assert_eq!(
            url.name.shown,
            "redis+sentinel://one:26379,[::1]:7/my%20locks"
        );
        assert_eq!(url.service, "my locks");
        let primary = &url.primary;
        assert_eq!(
            (primary.username(), primary.password(), primary.db()),
            (Some("me"), Some("a/b"), 3)
        );
        assert_eq!(url.sentinels.len(), 2);
        for login in url.sentinels.iter().map(ConnectionInfo::redis_settings) {
            assert_eq!(
                (login.username(), login.password(), login.db()),
                (Some("watcher"), Some("c+/&,="), 0)
            );
        }
    }
}
