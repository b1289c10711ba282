//! Parses node URLs, and derives node names that contain no secrets.

mod masking;
mod name;
mod parameters;
#[cfg(any(feature = "cluster", feature = "sentinel"))]
mod parts;
mod providers;
#[cfg(feature = "sentinel")]
pub(super) mod sentinel;
mod text;

use redis::{ConnectionAddr, ConnectionInfo, IntoConnectionInfo};
use url::{Position, Url};

pub use self::masking::{
    hide_assigned_value, hide_secret_arguments, is_plain, may_be_secret, shown_url, without_login,
};
pub(super) use self::name::NodeName;
pub use self::text::{has_tls, split_urls};
use self::text::{has_words_after_address, keep_tls, scheme};
use crate::error::ConfigError;

const EXPECTED_SERVER_URL_MESSAGE: &str = "expected redis://[[user]:password@]host[:port][/db]";
const EXPECTED_SOCKET_URL_MESSAGE: &str = "expected unix:///path[?db=number]";
const CLUSTER_FORM: &str = "redis+cluster://[[user]:password@]host[:port][,host[:port]…]";
const SENTINEL_FORM: &str =
    "redis+sentinel://[[user]:password@]host[:port][,host[:port]…]/service[/database]";
const PERCENT_ENCODING_ADVICE: &str = "in the user name and password, write `/` as %2F, `?` as %3F, `#` as \
    %23, `@` as %40 and `%` as %25";
const UNKNOWN_SCHEME_MESSAGE: &str = "unknown scheme; expected redis://, redis+cluster://, \
    redis+sentinel://, the same with rediss for TLS, or unix://";
const UNKNOWN_FRAGMENT_MESSAGE: &str = "only `#insecure` may follow the address";
const MISSING_COMMA_MESSAGE: &str =
    "separate independent nodes with commas, as in redis://a,redis://b";
const SEVERAL_HOSTS_MESSAGE: &str = "an entry without a scheme follows it; each URL in a list must \
    start with redis:// or rediss://, and only redis+cluster:// and redis+sentinel:// take several \
    hosts, with rediss for TLS";

/// What a URL leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UrlKind {
    Server,
    Cluster,
    Sentinel,
}

impl UrlKind {
    /// Determines the kind from the scheme of `url`. An unknown scheme counts as a server, so that
    /// [`parse`] rejects it.
    pub(super) fn of(url: &str) -> Self {
        let scheme = scheme(url).unwrap_or_default().to_ascii_lowercase();
        match scheme.split_once('+') {
            Some(("redis" | "rediss", "cluster")) => Self::Cluster,
            Some(("redis" | "rediss", "sentinel")) => Self::Sentinel,
            _ => Self::Server,
        }
    }
}

/// The URL of one server.
#[derive(Debug)]
pub(super) struct ServerUrl {
    pub(super) info: ConnectionInfo,
    /// A warning that lists the ignored parameters, if there are any.
    pub(super) warning: Option<String>,
}

/// A parsed `redis+cluster://` URL, which lists some of the cluster's servers.
#[cfg(feature = "cluster")]
pub(super) struct ClusterUrl {
    /// The URL without its login.
    pub(super) name: NodeName,
    /// The hosts in the URL. There is at least one, and all have the same login and TLS mode.
    pub(super) seeds: Vec<ConnectionInfo>,
}

#[cfg(feature = "cluster")]
impl ClusterUrl {
    const DEFAULT_PORT: u16 = 6379;

    pub(super) fn parse(url: &str) -> Result<Self, ConfigError> {
        Self::parse_parts(url)
            .map_err(|reason| invalid_url(url, format!("{reason}; expected {CLUSTER_FORM}")))
    }

    fn parse_parts(url: &str) -> Result<Self, String> {
        let parts = parts::UrlParts::of(url, Self::DEFAULT_PORT)?;
        if !matches!(parts.path, "" | "0") {
            return Err("the URL has a path, but a cluster has only database 0".to_owned());
        }
        if !parts.query.is_empty() {
            return Err("the URL has a parameter, but a cluster takes none".to_owned());
        }
        Ok(Self {
            name: NodeName::of(url, parts.scheme_and_hosts()),
            seeds: parts.servers()?,
        })
    }
}

/// Rejects a URL of any kind that cannot connect, because flags or a password were pasted after it.
pub(super) fn reject_further_words(url: &str) -> Result<(), ConfigError> {
    if scheme(url).is_some() && has_words_after_address(url) {
        let reason = format!(
            "further words follow the address; {}",
            providers::URL_PER_NODE_ADVICE
        );
        return Err(invalid_url(url, reason));
    }
    Ok(())
}

/// Parses the URL of one server. Errors show no part of it.
pub(super) fn parse(url: &str) -> Result<ServerUrl, ConfigError> {
    let info = parse_connection_info(url)
        .map_err(|reason| invalid_url(url, suggest_supported_form(url).unwrap_or(reason)))?;
    let warning =
        parameters::check_parameters(url, &info).map_err(|reason| invalid_url(url, reason))?;
    // Further URLs can hide in the value of a parameter that is ignored.
    let unused = has_several_urls(url)
        .then(|| format!("only the first URL is used; {MISSING_COMMA_MESSAGE}"));
    let warning = unused.or(warning).map(|text| keep_tls(url, text));
    Ok(ServerUrl { info, warning })
}

/// If an invalid `url` looks like another client's syntax, returns advice on how to write it for
/// this crate.
fn suggest_supported_form(url: &str) -> Option<String> {
    if let Some(advice) = providers::suggest_url(url) {
        return Some(advice);
    }
    let scheme = scheme(url)?.to_ascii_lowercase();
    let (_, parameters) = url.split_once('?').unwrap_or_default();
    let names_service = parameters.contains("master") || parameters.contains("sentinel");
    if scheme.contains("sentinel") || names_service && url.contains(',') {
        Some(format!(
            "for Sentinels, write {SENTINEL_FORM}, or rediss+sentinel:// for TLS"
        ))
    } else if scheme.contains("cluster") {
        Some(format!(
            "for a cluster, write {CLUSTER_FORM}, or rediss+cluster:// for TLS"
        ))
    } else {
        None
    }
}

/// Returns the error for a `url` that needs `feature`.
#[cfg(not(all(feature = "cluster", feature = "sentinel")))]
pub(super) fn missing_feature_error(url: &str, feature: &str) -> ConfigError {
    let reason = format!("the URL's scheme needs the feature `{feature}` of the crate `redlock`");
    invalid_url(url, reason)
}

/// Returns the error for `url`. Ignores `reason` if `url` is several URLs without commas between
/// them.
fn invalid_url(url: &str, mut reason: String) -> ConfigError {
    // Several `sentinel://` URLs are how Celery writes the Sentinels of one node.
    if scheme(url.trim_start()).is_some_and(|scheme| scheme != "sentinel") && has_several_urls(url)
    {
        reason = MISSING_COMMA_MESSAGE.to_owned();
    }
    ConfigError::InvalidUrl {
        url: "URL".to_owned(),
        reason: keep_tls(url, reason),
    }
}

/// Whether another URL follows in `text` after a space or a semicolon.
fn has_several_urls(text: &str) -> bool {
    let is_separator = |c: char| c.is_whitespace() || c == ';';
    let mut rests = text.trim_start().split(is_separator).skip(1);
    rests.any(|rest| scheme(rest).is_some())
}

fn parse_connection_info(url: &str) -> Result<ConnectionInfo, String> {
    check_syntax(url, cfg!(feature = "tls-no-provider"))?;
    // Drop the parser's message, because it may quote the URL with its password.
    url.into_connection_info()
        .map_err(|_| explain_rejection(url))
}

/// Says why the redis crate has rejected a `url` whose syntax is valid.
fn explain_rejection(url: &str) -> String {
    let Ok(url) = Url::parse(url) else {
        return EXPECTED_SERVER_URL_MESSAGE.to_owned();
    };
    let is_unix = url.scheme().ends_with("unix");
    let (database, form) = if is_unix {
        let parameter = url.query_pairs().find(|(name, _)| name == "db");
        (
            parameter.map(|(_, value)| value),
            EXPECTED_SOCKET_URL_MESSAGE,
        )
    } else {
        let path = Some(url.path().trim_matches('/')).filter(|path| !path.is_empty());
        (path.map(Into::into), EXPECTED_SERVER_URL_MESSAGE)
    };
    let problem = if database.is_some_and(|database| database.parse::<i64>().is_err()) {
        "the database must be a number, such as 3"
    } else if !is_unix && !url.has_host() {
        "the host is missing"
    } else {
        "the address, the login or the parameter `protocol` is malformed"
    };
    format!("{problem}; {form}")
}

/// Catches mistakes that the redis crate would not explain, or would treat as part of a host name.
fn check_syntax(url: &str, has_tls: bool) -> Result<(), String> {
    if url.is_empty() {
        return Err(format!("the URL is empty; {EXPECTED_SERVER_URL_MESSAGE}"));
    }
    if has_several_hosts(url) {
        return Err(SEVERAL_HOSTS_MESSAGE.to_owned());
    }
    let encoding = if url.contains('@') {
        format!("; {PERCENT_ENCODING_ADVICE}")
    } else {
        String::new()
    };
    let parsed = Url::parse(url)
        .map_err(|error| format!("{error}; {EXPECTED_SERVER_URL_MESSAGE}{encoding}"))?;
    match parsed.scheme() {
        // Further URLs would become part of the path.
        _ if url.split('?').next().is_some_and(has_several_urls) => {
            return Err(MISSING_COMMA_MESSAGE.to_owned());
        }
        "unix" | "redis+unix" | "valkey+unix" if cfg!(unix) => return Ok(()),
        "unix" | "redis+unix" | "valkey+unix" => {
            return Err(format!(
                "Unix sockets are not supported on this system; {EXPECTED_SERVER_URL_MESSAGE}"
            ));
        }
        "rediss" | "valkeys" if !has_tls => {
            return Err("TLS needs the feature `tls` of the crate `redlock`".to_owned());
        }
        "redis" | "valkey" | "rediss" | "valkeys" => {}
        _ => return Err(UNKNOWN_SCHEME_MESSAGE.to_owned()),
    }
    if parsed[Position::AfterPort..].contains('@') {
        return Err(format!(
            "the user name or password has an unencoded character{encoding}"
        ));
    }
    if parsed.scheme().ends_with("ss")
        && parsed
            .fragment()
            .is_some_and(|fragment| fragment != "insecure")
    {
        return Err(UNKNOWN_FRAGMENT_MESSAGE.to_owned());
    }
    match parsed.host_str() {
        // A setting such as `;password=…` has become part of the host.
        Some(host) if host.contains('=') => Err(EXPECTED_SERVER_URL_MESSAGE.to_owned()),
        _ => Ok(()),
    }
}

/// Whether a plain URL has several hosts, as in `redis://a:6379,b:6379`.
fn has_several_hosts(url: &str) -> bool {
    let (authority, _) = text::authority_and_path(url);
    authority
        .rsplit('@')
        .next()
        .is_some_and(|hosts| hosts.contains(','))
}

/// Returns the node's name: its address without user, password and database.
pub(super) fn node_name(address: &ConnectionAddr) -> String {
    match address {
        ConnectionAddr::Tcp(host, port) => format!("redis://{}:{port}", bracket_ipv6(host)),
        ConnectionAddr::TcpTls { host, port, .. } => {
            format!("rediss://{}:{port}", bracket_ipv6(host))
        }
        ConnectionAddr::Unix(path) => format!("unix://{}", path.display()),
        other => other.to_string(),
    }
}

/// Returns a URL of this `kind`, such as `cluster`, whose host is `address`.
pub(super) fn url_with_kind(kind: &str, address: &ConnectionAddr) -> String {
    match address {
        ConnectionAddr::Unix(_) => format!("redis+{kind}://HOST:PORT"),
        _ => node_name(address).replacen("://", &format!("+{kind}://"), 1),
    }
}

/// Returns the node's full name and its database, which are the same for all URLs of a
/// node. `None` if `url` is invalid. The result may contain a secret.
#[must_use]
pub fn address_and_database(url: &str) -> Option<(String, i64)> {
    match UrlKind::of(url) {
        #[cfg(feature = "cluster")]
        UrlKind::Cluster => Some((ClusterUrl::parse(url).ok()?.name.unmasked, 0)),
        #[cfg(feature = "sentinel")]
        UrlKind::Sentinel => {
            let url = sentinel::SentinelUrl::parse(url).ok()?;
            Some((url.name.unmasked, url.primary.db()))
        }
        _ => {
            let info = parse_connection_info(url).ok()?;
            Some((node_name(info.addr()), info.redis_settings().db()))
        }
    }
}

pub(super) fn bracket_ipv6(host: &str) -> String {
    if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejection(url: &str) -> String {
        parse(url).unwrap_err().to_string()
    }

    #[test]
    fn a_node_name_omits_the_user_password_and_database_of_its_url() {
        let name_of = |url: &str| node_name(parse(url).unwrap().info.addr());
        assert_eq!(
            name_of("redis://me:secret@10.0.0.1:7000/3"),
            "redis://10.0.0.1:7000"
        );
        assert_eq!(name_of("redis://[::1]:7000"), "redis://[::1]:7000");
        assert_eq!(name_of("unix:///run/redis.sock"), "unix:///run/redis.sock");
    }

    #[test]
    fn a_password_that_is_not_encoded_is_rejected_with_the_characters_to_encode() {
        for url in [
            "redis://me:s3cret?x@host",
            "redis://me:12/34@host",
            "redis://me:12#34@host:6379",
        ] {
            let message = rejection(url);
            assert!(message.contains("`?` as %3F"), "{message}");
        }
        let encoded = parse("redis://me:12%2F34@host").unwrap().info;
        assert_eq!(encoded.redis_settings().password(), Some("12/34"));
    }

    #[test]
    fn a_tls_url_without_the_tls_feature_fails_with_an_error_naming_the_feature() {
        assert!(
            check_syntax("rediss://host", false)
                .unwrap_err()
                .contains("the feature `tls`")
        );
        assert_eq!(check_syntax("rediss://host", true), Ok(()));
        assert_eq!(check_syntax("redis://host", false), Ok(()));
    }

    #[test]
    fn the_error_for_a_malformed_node_url_suggests_the_correct_form() {
        for (url, expected) in [
            ("localhost:6379", "write redis://:PASSWORD@HOST:PORT"),
            ("a:1, b:2", "for each independent node"),
            ("ftp://10.0.0.1", "unknown scheme; expected redis://"),
            ("redis://a,b:6379", "each URL in a list"),
            ("redis://a:1,b:2", "redis+cluster://"),
            ("redis://me:pw@a:1,b:2", "each URL in a list"),
            ("", "the URL is empty; expected redis://"),
        ] {
            assert!(rejection(url).contains(expected), "{}", rejection(url));
        }
    }
}
