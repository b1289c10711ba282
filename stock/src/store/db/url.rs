//! Database URLs: parsing, and display without secrets.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Arc, OnceLock};

use percent_encoding::percent_decode_str;
use redlock::internals::{is_plain, shown_url};
use sqlx::ConnectOptions as _;
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
use url::Url;

/// The allowed forms of a database URL, for error messages.
pub(crate) const ALLOWED: &str =
    "mysql://user:password@host:port/database, mariadb://… or sqlite:path/to/file";

/// Advice for a user or a password with characters that separate the parts of a URL.
const PERCENT_ENCODING_ADVICE: &str = "in the user and the password, write / as %2F, ? as %3F, # as %23 and % as %25, or set DATABASE_PASSWORD";

const UNREADABLE_MESSAGE: &str = "its login or a parameter cannot be read (`ssl-mode` takes DISABLED, \
    PREFERRED, REQUIRED, VERIFY_CA or VERIFY_IDENTITY)";

/// The parameters that the MySQL driver recognizes. It silently ignores any others, such as
/// `ssl_mode=REQUIRED`.
const KNOWN_MYSQL_URL_PARAMETERS: &str = "charset, collation, socket, ssl-ca, ssl-cert, ssl-key, ssl-mode, sslca, sslcert, sslkey, \
                                sslmode, statement-cache-capacity, time-zone, timezone";

/// A database this program can use. Neither `Debug` nor `Display` shows the login.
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
        let parsed = match text.split_once(':') {
            Some(("mysql" | "mariadb", _)) => parse_mysql_url(text).map(Self::MySql),
            Some(("sqlite", rest)) => parse_sqlite_url(rest).map(Self::Sqlite),
            _ => Err("it has no supported scheme, or starts with a space or a quote".into()),
        };
        parsed.map_err(|reason| InvalidDatabaseUrl { reason })
    }
}

impl fmt::Display for DatabaseUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MySql(url) => f.write_str(url.shown_once_accepted.get().unwrap_or(&url.shown)),
            Self::Sqlite(url) => write!(f, "sqlite:{}", shown_path(&url.path)),
        }
    }
}

/// Returns a path from a URL if it is plain, because a password may have been pasted after it.
pub(crate) fn shown_path(path: &Path) -> String {
    let path = path.to_string_lossy();
    let marks = if cfg!(windows) { r":\~" } else { "" };
    if is_plain(&path, marks) {
        path.into_owned()
    } else {
        "***".to_owned()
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
    /// Also has the database's name, if that is not plain.
    shown_once_accepted: Arc<OnceLock<String>>,
    /// The file of `ssl-ca`.
    pub(super) authorities: Option<PathBuf>,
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

    /// Notes that a server has this database, so its name is no pasted password.
    pub(super) fn note_accepted(&self) {
        if let (Some(server), Some(name)) =
            (self.shown.strip_suffix("/***"), self.options.get_database())
            && !server.ends_with('/')
        {
            self.shown_once_accepted
                .get_or_init(|| format!("{server}/{name}"));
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
        Some(socket) => shown_path(socket),
        None => format!("{}:{}", options.get_host(), options.get_port()),
    }
}

impl fmt::Debug for MySqlUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MySqlUrl").field(&self.shown).finish()
    }
}

/// The path and the size limit of a SQLite file.
#[derive(Clone)]
pub struct SqliteUrl {
    /// Its path.
    pub path: PathBuf,
    /// The maximum number of pages. With `None`, only the disk limits the file's size.
    pub max_pages: Option<u32>,
}

impl fmt::Debug for SqliteUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SqliteUrl")
            .field(&shown_path(&self.path))
            .finish()
    }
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

/// The error for an invalid database URL. It shows no part of the text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the database URL is invalid: {reason}; expected {ALLOWED}")]
pub struct InvalidDatabaseUrl {
    /// What is wrong with it.
    pub reason: String,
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

fn parse_mysql_url(text: &str) -> Result<MySqlUrl, String> {
    // Check for unescaped characters in the password first. The URL parser would take a part of
    // such a password for the host, and show it in its error.
    let (scheme, rest) = text.split_once(':').unwrap_or_default();
    let rest = rest.strip_prefix("//").ok_or("`://` is missing")?;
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
    let is_known = |name: &str| {
        KNOWN_MYSQL_URL_PARAMETERS
            .split(", ")
            .any(|known| known == name)
    };
    if let Some(index) = url.query_pairs().position(|(name, _)| !is_known(&name)) {
        let number = index + 1;
        return Err(format!(
            "parameter {number} is unknown (supported: {KNOWN_MYSQL_URL_PARAMETERS})"
        ));
    }
    // Replace the driver's error message, because it may contain a secret from the URL.
    let mut options: MySqlConnectOptions =
        with_first_host.parse().map_err(|_| UNREADABLE_MESSAGE)?;
    let files = url
        .query_pairs()
        .filter(|(name, _)| name == "ssl-ca" || name == "sslca");
    let authorities = files.last().map(|(_, file)| PathBuf::from(&*file));
    if authorities.is_some() {
        options = with_verification(options)?;
    }
    // Turn off the driver's statement log, because statements contain hundreds of rows.
    Ok(MySqlUrl {
        options: Box::new(options.disable_statement_logging()),
        other_hosts,
        shown: shown_url(text),
        shown_once_accepted: Arc::default(),
        authorities,
    })
}

/// Makes the driver verify the server. In its weaker modes it would ignore `ssl-ca`, and accept any
/// certificate.
fn with_verification(options: MySqlConnectOptions) -> Result<MySqlConnectOptions, &'static str> {
    match options.get_ssl_mode() {
        MySqlSslMode::Disabled => {
            Err("it has both `ssl-ca` and ssl-mode=DISABLED; remove one of them")
        }
        MySqlSslMode::VerifyCa => Ok(options),
        _ => Ok(options.ssl_mode(MySqlSslMode::VerifyIdentity)),
    }
}

fn parse_sqlite_url(rest: &str) -> Result<SqliteUrl, String> {
    // Reject control characters. They would become part of the file's name, so SQLite would create
    // a second, empty database.
    match rest.chars().find(|character| character.is_control()) {
        Some('\r') => return Err("it has a carriage return (\\r), as lines from Windows do".into()),
        Some(other) => return Err(format!("it has the control character {other:?}")),
        None => {}
    }
    let rest = rest.trim_prefix("//");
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
