//! Database URLs: parsing, and display without the password.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use redlock::internals::mask_urls;
use sqlx::ConnectOptions as _;
use sqlx::mysql::MySqlConnectOptions;
use url::Url;

use crate::store::StoreError;

/// The allowed forms of a database URL, for error messages.
pub(crate) const ALLOWED: &str =
    "mysql://user:password@host:port/database, mariadb://… or sqlite:path/to/file";

/// Advice for a user or a password with characters that separate the parts of a URL.
const PERCENT_ENCODING_ADVICE: &str = "in the user and the password, write / as %2F, ? as %3F, # as %23 and % as %25, or set DATABASE_PASSWORD";

/// The parameters that the MySQL driver recognizes. It silently ignores any others, such as
/// `ssl_mode=REQUIRED`.
const KNOWN_MYSQL_URL_PARAMETERS: &str = "charset, collation, socket, ssl-ca, ssl-cert, ssl-key, ssl-mode, sslca, sslcert, sslkey, \
                                sslmode, statement-cache-capacity, time-zone, timezone";

/// A database this program can use. Neither `Debug` nor `Display` shows the password.
#[derive(Debug, Clone)]
pub enum DatabaseUrl {
    /// A MySQL or MariaDB server.
    MySql(MySqlUrl),
    /// A SQLite file.
    Sqlite(SqliteUrl),
}

impl FromStr for DatabaseUrl {
    type Err = InvalidDatabaseUrl;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let invalid = |reason: String| InvalidDatabaseUrl {
            shown: mask(text).replace(char::is_control, "\u{fffd}"),
            reason,
        };
        match text.split_once(':') {
            Some(("mysql" | "mariadb", _)) => {
                parse_mysql_url(text).map(Self::MySql).map_err(invalid)
            }
            Some(("sqlite", rest)) => parse_sqlite_url(rest).map(Self::Sqlite).map_err(invalid),
            _ if has_words_or_settings(text) => Err(invalid("it has no supported scheme".into())),
            Some((scheme, _)) if !scheme.contains(['/', '@']) => {
                Err(invalid(format!("the scheme `{scheme}` is not supported")))
            }
            _ => Err(invalid("it has no scheme".into())),
        }
    }
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MySql(url) => f.write_str(&url.shown),
            Self::Sqlite(url) => write!(f, "sqlite:{}", url.path.display()),
        }
    }
}

/// The address of a MySQL or MariaDB server, or those of the servers of a cluster.
#[derive(Clone)]
pub struct MySqlUrl {
    /// The options of the driver, with the first host. Boxed, because they are large.
    pub options: Box<MySqlConnectOptions>,
    /// The other hosts, each with its port.
    other_hosts: Vec<(String, u16)>,
    shown: String,
    /// Whether the database's name or a parameter may end with a password that was pasted after
    /// it.
    may_have_pasted_secret: bool,
}

impl DatabaseUrl {
    /// Returns the same URL with this password. SQLite files have none.
    #[must_use]
    pub fn password(self, password: &str) -> Self {
        match self {
            Self::MySql(url) => Self::MySql(MySqlUrl {
                options: Box::new(url.options.password(password)),
                ..url
            }),
            sqlite @ Self::Sqlite(_) => sqlite,
        }
    }
}

impl MySqlUrl {
    pub(in crate::store) fn has_several_hosts(&self) -> bool {
        !self.other_hosts.is_empty()
    }

    /// Makes the error of a failed connection safe to show.
    pub(in crate::store) fn mask_error(&self, error: StoreError) -> StoreError {
        if self.may_have_pasted_secret {
            error.without_parts_of_url()
        } else {
            error
        }
    }

    /// The options of the driver for each host, in the order of the URL.
    pub(crate) fn connect_options_per_host(&self) -> Vec<MySqlConnectOptions> {
        let first = || (*self.options).clone();
        let others = self.other_hosts.iter();
        let others = others.map(|(host, port)| first().host(host).port(*port));
        std::iter::once(first()).chain(others).collect()
    }
}

/// Names a host in logs and metrics.
pub(in crate::store) fn host_label(options: &MySqlConnectOptions) -> String {
    match options.get_socket() {
        Some(socket) => socket.display().to_string(),
        None => format!("{}:{}", options.get_host(), options.get_port()),
    }
}

impl fmt::Debug for MySqlUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MySqlUrl").field(&self.shown).finish()
    }
}

/// The path and the size limit of a SQLite file.
#[derive(Debug, Clone)]
pub struct SqliteUrl {
    /// Its path.
    pub path: PathBuf,
    /// The maximum number of pages. With `None`, only the disk limits the file's size.
    pub max_pages: Option<u32>,
}

impl SqliteUrl {
    /// Creates the URL of the file at `path`.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            max_pages: None,
        }
    }
}

/// The error for an invalid database URL. Its password is masked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{shown}` is not a valid database URL: {reason}; expected {ALLOWED}")]
pub struct InvalidDatabaseUrl {
    /// The URL, with its password masked.
    pub shown: String,
    /// What is wrong with it.
    pub reason: String,
}

/// Returns the URL without its password and parameters, even if it cannot be parsed.
///
/// Everything between the user and the last `@` counts as the password. Without an `@`, a port that
/// is not a number counts as one. Of a command line or a connection string, at most a host is
/// shown.
#[must_use]
pub(crate) fn mask(text: &str) -> String {
    if text.starts_with("sqlite:") {
        // The question mark in a canonical Windows path does not start the parameters.
        return mask_url(&text.replacen(r"\\?\", "", 1));
    }
    if !has_words_or_settings(text) {
        return mask_url(text);
    }
    match parse_mysql_url(text) {
        Ok(url) => url.shown,
        Err(_) => mask_urls(text),
    }
}

/// Whether `text` has several words, or settings other than the parameters of a URL.
fn has_words_or_settings(text: &str) -> bool {
    let before_parameters = text.split('?').next().unwrap_or_default();
    text.trim().contains(char::is_whitespace) || before_parameters.contains(['=', ';', '"'])
}

/// Like [`mask`], for text that has the form of a URL.
fn mask_url(text: &str) -> String {
    let is_scheme = |scheme: &str| scheme.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let (scheme, rest) = match text
        .split_once("://")
        .filter(|(scheme, _)| is_scheme(scheme))
    {
        Some((scheme, rest)) => (format!("{scheme}://"), rest),
        None => (String::new(), text),
    };
    let without_parameters =
        |text: &str| text.split(['?', '#']).next().unwrap_or_default().to_owned();
    let Some((secret, place)) = rest.rsplit_once('@') else {
        let place = without_parameters(rest);
        // The text has no `@`, but may still contain a password, as in `mysql://user:secret`. So
        // split a URL at its first colon, and hide the rest below unless it is a port. An IPv6 host
        // in brackets has colons of its own, so split that at the last colon.
        let is_url = !scheme.is_empty() && !place.starts_with('[');
        let after_host = if is_url {
            place.split_once(':')
        } else {
            place.rsplit_once(':')
        };
        let starts_with_drive = place.get(1..3) == Some(r":\");
        let is_path = place.starts_with("sqlite:")
            || scheme == "sqlite://" && (place.starts_with('/') || starts_with_drive);
        let after_host = after_host.filter(|_| !is_path && !place.ends_with(']'));
        return match after_host {
            Some((host, port)) if !is_port_and_hosts(port) => {
                format!("{scheme}{host}:***")
            }
            _ => format!("{scheme}{place}"),
        };
    };
    if secret.contains('?') && secret.contains('=') {
        // Hide everything after the scheme, because the `@` may be inside a parameter such as a
        // password.
        return format!("{scheme}***");
    }
    let user = match secret.split_once(':') {
        Some((user, _)) => format!("{user}:***"),
        None => secret.to_owned(),
    };
    format!("{scheme}{user}@{}", without_parameters(place))
}

/// Whether the text after the first colon is a port, optionally followed by more hosts. Anything
/// else may be a password.
fn is_port_and_hosts(text: &str) -> bool {
    let hosts = text.split('/').next().unwrap_or_default();
    let Some((port, others)) = hosts.split_once(',') else {
        return is_port(hosts);
    };
    let has_database = text.contains('/');
    is_port(port)
        && has_database
        && others
            .split(',')
            .all(|host| parse_host_and_port(host).is_ok())
}

/// Parses one host of a list.
fn parse_host_and_port(text: &str) -> Result<(String, u16), String> {
    let wrong = || "each host in a list must be NAME or NAME:PORT, separated by commas".to_owned();
    let url = Url::parse(&format!("mysql://{text}")).map_err(|_| wrong())?;
    let host = url.host_str().filter(|host| !host.is_empty());
    Ok((
        host.ok_or_else(wrong)?.to_owned(),
        url.port().unwrap_or(3306),
    ))
}

fn is_port(text: &str) -> bool {
    text.len() <= 5 && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn parse_mysql_url(text: &str) -> Result<MySqlUrl, String> {
    // Check for unescaped characters in the password first. The URL parser would take a part of
    // such a password for the host, and show it in its error.
    let (scheme, rest) = text.split_once("://").ok_or("`://` is missing")?;
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (server, rest) = rest.split_at(end);
    let path = rest.split('?').next().unwrap_or_default();
    if path.contains('@')
        || path.trim_matches('/').contains('/')
        || (rest.contains('@') && !server.contains('@'))
    {
        return Err(PERCENT_ENCODING_ADVICE.into());
    }
    let (login, hosts) = server.split_at(server.rfind('@').map_or(0, |at| at + 1));
    let first_host = hosts.split(',').next().unwrap_or_default();
    let with_first_host = format!("{scheme}://{login}{first_host}{rest}");
    let url = Url::parse(&with_first_host)
        .map_err(|error| format!("{error}; {PERCENT_ENCODING_ADVICE}"))?;
    let other_hosts = hosts.split(',').skip(1).map(parse_host_and_port);
    let other_hosts: Vec<_> = other_hosts.collect::<Result<_, _>>()?;
    if !other_hosts.is_empty() {
        parse_host_and_port(first_host)?;
        if url.query_pairs().any(|(name, _)| name == "socket") {
            return Err("it has both a socket and several hosts".into());
        }
    }
    if url.path().trim_matches('/').is_empty() {
        return Err("it names no database".into());
    }
    for (name, _) in url.query_pairs() {
        if !KNOWN_MYSQL_URL_PARAMETERS
            .split(", ")
            .any(|known| known == name)
        {
            // Hide a name that may be a part of the password.
            let is_hidden = name.contains('@') || has_words_or_settings(rest);
            let shown = if is_hidden { "***" } else { &*name };
            return Err(format!(
                "the parameter `{shown}` is unknown (supported: {KNOWN_MYSQL_URL_PARAMETERS})"
            ));
        }
    }
    // Replace the driver's error message, because it may contain a secret from the URL.
    let options: MySqlConnectOptions = with_first_host
        .parse()
        .map_err(|_| String::from("a part of it cannot be read"))?;
    // A password may have been pasted after the URL, and become a part of the database's name. If
    // it has an `@`, its end has become the host.
    let is_host_in_secret = login.contains(" -") && url.port().is_none();
    let shown =
        Some(mask_url(text)).filter(|shown| !has_words_or_settings(shown) && !is_host_in_secret);
    // Turn off the driver's statement log, because statements contain hundreds of rows.
    Ok(MySqlUrl {
        options: Box::new(options.disable_statement_logging()),
        other_hosts,
        shown: shown.unwrap_or_else(|| mask_urls(text)),
        may_have_pasted_secret: has_words_or_settings(rest),
    })
}

fn parse_sqlite_url(rest: &str) -> Result<SqliteUrl, String> {
    // Reject control characters. They would become part of the file's name, so SQLite would create
    // a second, empty database.
    match rest.chars().find(|character| character.is_control()) {
        Some('\r') => return Err("it has a carriage return (\\r), as lines from Windows do".into()),
        Some(other) => return Err(format!("it has the control character {other:?}")),
        None => {}
    }
    let rest = rest.strip_prefix("//").unwrap_or(rest);
    let rest = without_drive_prefix(rest);
    let (path, parameters) = rest.split_once('?').unwrap_or((rest, ""));
    // SQLite reads `file:…` as a URL. Make it a plain path, so that every command finds the file.
    let decoded = path_of_file_url(path);
    let path = decoded.as_deref().map_or(path, without_drive_prefix);
    if path == ":memory:" || parameters.contains("mode=memory") {
        return Err("an in-memory database cannot be shared between connections".into());
    }
    if path.is_empty() {
        return Err("it names no file".into());
    }
    if !matches!(parameters, "" | "mode=rwc" | "mode=rw") {
        return Err("the only supported parameters are mode=rwc and mode=rw".into());
    }
    Ok(SqliteUrl::new(path))
}

/// Returns the path in a `file:` URL, unless SQLite would read that path as another file.
fn path_of_file_url(url: &str) -> Option<String> {
    let mut path = url.strip_prefix("file:")?.split('#').next()?;
    if let Some(host_and_path) = path.strip_prefix("//") {
        path = host_and_path.trim_start_matches("localhost");
        if !path.starts_with('/') && !is_on_windows_drive(path) {
            return None;
        }
    }
    let path = percent_decode_str(path).decode_utf8().ok()?;
    (!path.starts_with("file:") && !path.contains('\0')).then(|| path.into_owned())
}

/// On Windows, removes what may precede a drive such as `C:`: the slash of a URL, or the `\\?\` of
/// a canonical path.
fn without_drive_prefix(path: &str) -> &str {
    let rest = path.strip_prefix('/').or(path.strip_prefix(r"\\?\"));
    let rest = rest.filter(|rest| is_on_windows_drive(rest));
    rest.unwrap_or(path)
}

fn is_on_windows_drive(path: &str) -> bool {
    cfg!(windows) && path.get(1..2) == Some(":")
}

#[cfg(test)]
mod tests;
