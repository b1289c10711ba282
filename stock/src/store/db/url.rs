//! Database URLs: parsing, and display without the password.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use sqlx::ConnectOptions as _;
use sqlx::mysql::MySqlConnectOptions;
use url::Url;

/// The allowed forms of a database URL, for error messages.
pub const ALLOWED: &str =
    "mysql://user:password@host:port/database, mariadb://… or sqlite:path/to/file";

/// Advice for a user or a password with characters that separate the parts of a URL.
const ENCODE: &str = "in the user and the password, write / as %2F, ? as %3F, # as %23 and % as %25, or set DATABASE_PASSWORD";

/// The parameters that the MySQL driver knows. It ignores all others, for example `ssl_mode=REQUIRED`.
const MYSQL_PARAMETERS: &str = "charset, collation, socket, ssl-ca, ssl-cert, ssl-key, ssl-mode, sslca, sslcert, sslkey, \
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
            Some(("mysql" | "mariadb", _)) => mysql(text).map(Self::MySql).map_err(invalid),
            Some(("sqlite", rest)) => sqlite(rest).map(Self::Sqlite).map_err(invalid),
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

/// The address of a MySQL or MariaDB server.
#[derive(Clone)]
pub struct MySqlUrl {
    /// The options of the driver. Boxed, because they are large.
    pub options: Box<MySqlConnectOptions>,
    shown: String,
}

impl DatabaseUrl {
    /// The same database with this password. SQLite files have none.
    #[must_use]
    pub fn password(self, password: &str) -> Self {
        match self {
            Self::MySql(MySqlUrl { options, shown }) => Self::MySql(MySqlUrl {
                options: Box::new(options.password(password)),
                shown,
            }),
            sqlite @ Self::Sqlite(_) => sqlite,
        }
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
    /// The maximum number of pages. `None` is limited only by the disk.
    pub max_pages: Option<u32>,
}

impl SqliteUrl {
    /// The file at `path`.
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
    /// The URL, its password masked.
    pub shown: String,
    /// What is wrong with it.
    pub reason: String,
}

/// A URL without its password and its parameters, also if it cannot be parsed.
///
/// Everything between the user and the last `@` counts as the password. Without an `@`, a port that is not a number counts as one.
#[must_use]
pub fn mask(text: &str) -> String {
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
        // In a URL only a host in brackets has colons.
        let is_url = !scheme.is_empty() && !place.starts_with('[');
        let after_host = if is_url {
            place.split_once(':')
        } else {
            place.rsplit_once(':')
        };
        let after_host =
            after_host.filter(|_| !place.starts_with("sqlite:") && !place.ends_with(']'));
        return match after_host {
            Some((host, port)) if !port.split('/').next().is_some_and(is_port) => {
                format!("{scheme}{host}:***")
            }
            _ => format!("{scheme}{place}"),
        };
    };
    if secret.contains('?') && secret.contains('=') {
        // The `@` may belong to a parameter.
        return format!("{scheme}***");
    }
    let user = match secret.split_once(':') {
        Some((user, _)) => format!("{user}:***"),
        None => secret.to_owned(),
    };
    format!("{scheme}{user}@{}", without_parameters(place))
}

fn is_port(text: &str) -> bool {
    text.len() <= 5 && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn mysql(text: &str) -> Result<MySqlUrl, String> {
    // The parser would take a part of the password for the host, and name it in its error.
    let (_, rest) = text.split_once("://").ok_or("`://` is missing")?;
    let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
    let (server, rest) = rest.split_at(end);
    let path = rest.split('?').next().unwrap_or_default();
    if path.contains('@')
        || path.trim_matches('/').contains('/')
        || (rest.contains('@') && !server.contains('@'))
    {
        return Err(ENCODE.into());
    }
    let url = Url::parse(text).map_err(|error| format!("{error}; {ENCODE}"))?;
    if url.path().trim_matches('/').is_empty() {
        return Err("it names no database".into());
    }
    for (name, _) in url.query_pairs() {
        if !MYSQL_PARAMETERS.split(", ").any(|known| known == name) {
            // It may be a part of the password.
            let shown = if name.contains('@') { "" } else { &*name };
            return Err(format!(
                "the parameter `{shown}` is unknown (supported: {MYSQL_PARAMETERS})"
            ));
        }
    }
    // The driver's own message may contain the value.
    let options: MySqlConnectOptions = text
        .parse()
        .map_err(|_| String::from("a part of it cannot be read"))?;
    // Statements contain rows by the hundred, which do not belong in a log.
    Ok(MySqlUrl {
        options: Box::new(options.disable_statement_logging()),
        shown: mask(text),
    })
}

fn sqlite(rest: &str) -> Result<SqliteUrl, String> {
    // It would be a part of the file's name, so a second, empty database would be made.
    match rest.chars().find(|character| character.is_control()) {
        Some('\r') => return Err("it has a carriage return (\\r), as lines from Windows do".into()),
        Some(other) => return Err(format!("it has the control character {other:?}")),
        None => {}
    }
    let rest = rest.strip_prefix("//").unwrap_or(rest);
    let (path, parameters) = rest.split_once('?').unwrap_or((rest, ""));
    if path == ":memory:" || parameters.contains("mode=memory") {
        return Err("an in-memory database cannot be shared between connections".into());
    }
    if path.is_empty() {
        return Err("it names no file".into());
    }
    if !matches!(parameters, "" | "mode=rwc" | "mode=rw") {
        return Err(format!("the parameters `{parameters}` are not supported"));
    }
    Ok(SqliteUrl::new(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(text: &str) -> String {
        text.parse::<DatabaseUrl>().unwrap_err().to_string()
    }

    #[test]
    fn both_names_of_the_mysql_protocol_are_taken() {
        for scheme in ["mysql", "mariadb"] {
            let url: DatabaseUrl = format!("{scheme}://me:secret@db.example:3307/shop")
                .parse()
                .unwrap();
            assert!(matches!(url, DatabaseUrl::MySql(_)));
            assert_eq!(
                url.to_string(),
                format!("{scheme}://me:***@db.example:3307/shop")
            );
            assert!(!format!("{url:?}").contains("secret"));
        }
    }

    #[test]
    fn sqlite_files_are_taken_by_any_spelling() {
        for (text, path) in [
            ("sqlite:stock.db", "stock.db"),
            ("sqlite://stock.db", "stock.db"),
            ("sqlite:/var/stock.db", "/var/stock.db"),
            ("sqlite:///var/stock.db?mode=rwc", "/var/stock.db"),
        ] {
            let Ok(DatabaseUrl::Sqlite(url)) = text.parse() else {
                panic!("{text} was refused");
            };
            assert_eq!(url.path, PathBuf::from(path));
        }
    }

    #[test]
    fn what_cannot_work_is_refused_with_the_reason() {
        assert!(error("sqlite::memory:").contains("in-memory"));
        assert!(error("sqlite:").contains("names no file"));
        assert!(error("postgres://h/d").contains("`postgres`"));
        assert!(error("stock.db").contains("no scheme"));
        assert!(error("mysql://root@localhost:3306").contains("names no database"));
        assert!(error("mysql://root@h/d?ssl_mode=REQUIRED").contains("`ssl_mode`"));
        assert!(error("mysql://root@h/d?ssl-mode=maybe").contains("cannot be read"));
        assert!(error("postgres://h/d").contains(ALLOWED));
    }

    #[test]
    fn characters_that_must_be_encoded_are_named() {
        for text in [
            "mysql://stock:a/b@host/d",
            "mysql://stock:a?b@host/d",
            "mysql://stock:a#b@host/d",
            "mysql://u:1/b@h/d",
        ] {
            let message = error(text);
            assert!(
                message.contains("/ as %2F") && message.contains("DATABASE_PASSWORD"),
                "{message}"
            );
            assert!(!message.contains("invalid port"), "{message}");
        }
        assert!("mysql://stock:a%2Fb@host/d".parse::<DatabaseUrl>().is_ok());
        assert!(
            "mysql://stock:b@host/d?ssl-ca=/etc/a@b.pem"
                .parse::<DatabaseUrl>()
                .is_ok()
        );
    }

    #[test]
    fn a_url_without_a_host_shows_no_password() {
        assert_eq!(mask("mysql://me:secret"), "mysql://me:***");
        assert_eq!(mask("mysql://me:secret/d"), "mysql://me:***");
        assert_eq!(mask("me:secret"), "me:***");
        assert_eq!(mask("redis://host:6379/1"), "redis://host:6379/1");
        assert_eq!(mask("redis://[::1]"), "redis://[::1]");
        assert_eq!(mask("sqlite:stock.db?mode=rwc"), "sqlite:stock.db");
    }

    #[test]
    fn no_spelling_shows_the_password() {
        for text in [
            "mysql://me:se/cret@host/d",
            "mysql://me:se?cret@host/d",
            "mysql://me:se#cret@host/d",
            "mysql://me:12?cret@host/d",
            "mysql://me:12/cret@host/d",
            "mysql://me:p@x/cret@host/d",
            "mysql://me:p@x/d?cret@host/d",
            "mysql://me:se%cret@host:x/d",
            "mysql://me:se@cret@host:99999999/d",
            "mysql://me:secret@host:99999999/d",
            "postgres://me:secret@host/d",
            "me:secret@host/d",
            "me:se://cret@host/d",
            "mysql://me:secret@host",
            "mysql://me:secret@host/d?ssl-mode=secret",
        ] {
            let message = error(text);
            assert!(!message.contains("cret"), "{message}");
            assert!(message.contains("host"), "{message}");
        }
    }
}
