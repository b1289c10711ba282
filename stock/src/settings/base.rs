//! The settings that most commands take.
//!
//! Values that may contain a password are passed through clap unvalidated, because clap quotes
//! invalid values in its errors. [`Settings::check`] checks them after parsing, and leaves them out
//! of its own errors.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::ArgAction;
use http::HeaderValue;
use redlock::RestartGuard;
use redlock::internals::split_urls;

use super::age::parse_age_of_at_least_an_hour;
use super::error::SettingsError;
use super::repository_kind::{RepositoryKind, parse_repository};
use super::secret::Secret;
use super::values::{
    LogFormat, TlsFiles, number_parser, parse_address, parse_choice, parse_host, parse_origin,
    parse_restart_guard, parse_switch, seconds_parser,
};
use crate::redis_address::{RedisAddress, is_bare_host};
use crate::store::url::ALLOWED;
use crate::store::{DatabaseUrl, InvalidDatabaseUrl};

/// The default database.
pub(crate) const DEFAULT_DATABASE: &str = "sqlite:stock.db";

/// The minimum length of the token if other machines can connect.
pub const MIN_TOKEN_LENGTH: usize = 16;

/// The settings. Help and errors show the variable name in place of each value.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Settings (each is also a variable)")]
pub struct Settings {
    /// URL of the database, starting with mysql://, mariadb:// or sqlite:. For TLS, add the
    /// parameters ssl-mode, ssl-ca, ssl-cert and ssl-key [default: sqlite:stock.db]
    #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
    pub database_url: Option<Secret>,
    /// Whether to create sqlite:stock.db if DATABASE_URL is not set: on or off. The container
    /// image turns it off, because the file would be deleted with the container
    #[arg(long, env = "STOCK_CREATE_DEFAULT_DATABASE", default_value = "on", value_parser = parse_switch, action = ArgAction::Set)]
    pub create_default_database: bool,
    /// Database password, not percent-encoded. Overrides the one in DATABASE_URL
    #[arg(long, env = "DATABASE_PASSWORD", hide_env_values = true)]
    pub database_password: Option<Secret>,
    /// Maximum number of database connections, 2 to 1000. Half of them are used for changes.
    /// Ignored with SQLite
    #[arg(long, env = "STOCK_DATABASE_CONNECTIONS", default_value = "32", value_parser = number_parser(2..=1_000_u32))]
    pub database_connections: u32,
    /// Whether `stock serve` and `stock import --apply` create and update the tables: on or off.
    /// Turn it off if the database user has no DDL rights, and run `stock migrate` separately
    #[arg(long, env = "STOCK_MIGRATE", default_value = "on", value_parser = parse_switch, action = ArgAction::Set)]
    pub migrate: bool,
    /// Do not create or update the tables (same as STOCK_MIGRATE=off)
    #[arg(long, conflicts_with = "migrate")]
    pub no_migrate: bool,
    /// URLs of the lock nodes, separated by commas. Each starts with redis://, redis+sentinel://,
    /// redis+cluster:// or unix://. For TLS, write rediss instead of redis [default: none; with
    /// SQLite, in-process nodes]
    #[arg(long, env = "REDLOCK_NODES", hide_env_values = true)]
    pub redlock_nodes: Option<Secret>,
    /// The restart guard, or how long a restarted lock node must wait before it votes: max-ttl,
    /// off, or 1 to 86400 seconds
    #[arg(long, env = "REDLOCK_RESTART_GUARD", default_value = "max-ttl", value_parser = parse_restart_guard)]
    pub redlock_restart_guard: RestartGuard,
    /// Host name of the Redis server that all instances share for the cache and resident records
    /// [default: none]
    // Treat the host as a secret, because users sometimes put a password into it.
    #[arg(long, env = "REDIS_HOST", hide_env_values = true)]
    pub redis_host: Option<Secret>,
    /// Port of the shared Redis, 1 to 65535
    #[arg(long, env = "REDIS_PORT", default_value = "6379", value_parser = number_parser(1..=65_535_u16))]
    pub redis_port: u16,
    /// Password for the shared Redis
    #[arg(long, env = "REDIS_PASSWORD", hide_env_values = true)]
    pub redis_password: Option<Secret>,
    /// Database number in the shared Redis, 0 to 65535
    #[arg(long, env = "REDIS_DB", default_value = "0", value_parser = number_parser(0..=65_535_u16))]
    pub redis_db: u16,
    /// Whether to use TLS for the shared Redis: on or off. For a private CA, set SSL_CERT_FILE
    #[arg(long, env = "REDIS_TLS", default_value = "off", value_parser = parse_switch, action = ArgAction::Set)]
    pub redis_tls: bool,
    /// Locking strategy: redlock, row-lock, or resident. With resident, Redis accepts orders
    /// before they reach the database, so orders can be lost if Redis loses data
    #[arg(long, env = "STOCK_REPOSITORY", default_value = "redlock", value_parser = parse_repository)]
    pub repository: RepositoryKind,
    /// How far the database may lag behind Redis for resident records, 0 to 600 seconds. A lag
    /// speeds up short bursts, but if Redis loses data, the orders that have not reached the
    /// database are lost
    #[arg(long, env = "STOCK_RESIDENT_LAG", default_value = "0", value_parser = seconds_parser(0..=600))]
    pub resident_lag: Duration,
    /// Maximum number of records in this instance's cache, 0 to 100000000
    #[arg(long, env = "STOCK_CACHE_CAPACITY", default_value = "100000", value_parser = number_parser(0..=100_000_000_u64))]
    pub cache_capacity: u64,
    /// Records that `stock serve` loads into the cache at startup, separated by commas. Give each
    /// as a SKU, which covers all its warehouses, or as VARIANT/WAREHOUSE ids. Requires REDIS_HOST
    #[arg(long, env = "STOCK_CACHE_WARM", value_delimiter = ',')]
    pub cache_warm: Vec<OsString>,
    /// Age at which log entries and closed holds are deleted, such as 90d or 6months (at least
    /// 1h) [default: never]. If a client retries a request after that time, it is applied
    /// again
    #[arg(long, env = "STOCK_RETENTION", value_parser = parse_age_of_at_least_an_hour)]
    pub retention: Option<Duration>,
    /// Address and port to listen on. Port 0 picks a free port. Non-loopback addresses require a
    /// token
    #[arg(long, env = "STOCK_BIND", default_value = "127.0.0.1:8080", value_parser = parse_address)]
    pub bind: SocketAddr,
    /// Token with full access, which clients send as `Authorization: Bearer …`. It must consist of
    /// visible ASCII characters, and needs at least 16 if other machines can connect [default:
    /// none]
    #[arg(long, env = "STOCK_API_TOKEN", hide_env_values = true)]
    pub api_token: Option<Secret>,
    /// Host names that clients may use to reach the service, separated by commas [default: any if
    /// a token is set, else localhost and IP addresses]
    #[arg(long, env = "STOCK_HOSTS", value_delimiter = ',', value_parser = parse_host)]
    pub hosts: Vec<String>,
    /// Origins of other websites that may call the service from a browser, separated by commas
    #[arg(long, env = "STOCK_ORIGINS", value_delimiter = ',', value_parser = parse_origin)]
    pub origins: Vec<HeaderValue>,
    /// PEM file with the certificate chain for HTTPS [default: plain HTTP]
    #[arg(long, env = "STOCK_TLS_CERT")]
    pub tls_cert: Option<PathBuf>,
    /// PEM file with the certificate's private key
    #[arg(long, env = "STOCK_TLS_KEY")]
    pub tls_key: Option<PathBuf>,
    /// Maximum request body size, 1024 to 67108864 bytes
    #[arg(long, env = "STOCK_BODY_LIMIT", default_value = "1048576", value_parser = number_parser(1_024..=1_usize << 26))]
    pub body_limit: usize,
    /// Timeout for reading a request and for responding to it, 1 to 600 seconds
    #[arg(long, env = "STOCK_REQUEST_TIMEOUT", default_value = "30", value_parser = seconds_parser(1..=600))]
    pub request_timeout: Duration,
    /// Maximum number of requests in flight, 1 to 1000000, counted separately for reads and for
    /// changes. Requests beyond the limit get a 503 response
    #[arg(long, env = "STOCK_QUEUE", default_value = "4096", value_parser = number_parser(1..=1_000_000_usize))]
    pub queue: usize,
    /// Maximum number of client connections, 1 to 1000000. On HTTP/2, each additional concurrent
    /// request counts as another connection. The service lowers this maximum if the hard limit on
    /// open files is too small
    #[arg(long, env = "STOCK_CLIENTS", default_value = "4096", value_parser = number_parser(1..=1_000_000_usize))]
    pub clients: usize,
    /// How long a connection may stay idle, 1 to 3600 seconds. Set it higher than your load
    /// balancer's idle timeout
    #[arg(long, env = "STOCK_IDLE_TIMEOUT", default_value = "75", value_parser = seconds_parser(1..=3_600))]
    pub idle_timeout: Duration,
    /// How long to keep serving after SIGTERM while /readyz returns 503, 0 to 600 seconds
    #[arg(long, env = "STOCK_DRAIN", default_value = "5", value_parser = seconds_parser(0..=600))]
    pub drain: Duration,
    /// How long a shutdown waits for requests in flight, 1 to 600 seconds
    #[arg(long, env = "STOCK_SHUTDOWN_TIMEOUT", default_value = "20", value_parser = seconds_parser(1..=600))]
    pub shutdown_timeout: Duration,
    /// Log format: text or json
    #[arg(long, env = "STOCK_LOG_FORMAT", default_value = "text", value_parser = parse_choice::<LogFormat>)]
    pub log_format: LogFormat,
    /// Log filter: off, error, warn, info, debug, trace, or comma-separated target=level pairs
    #[arg(long, env = "RUST_LOG")]
    pub rust_log: Option<String>,
}

impl Settings {
    /// Checks the values that clap has not checked.
    pub fn check(&self) -> Result<(), SettingsError> {
        if self.database_url.is_some() {
            self.database()?;
        }
        self.nodes()?;
        self.redis()?;
        let token = self.api_token.as_ref().map_or("-", Secret::reveal);
        if token.ends_with('\r') {
            let reason = "the token ends with a carriage return (\\r), as in a Windows line ending";
            return Err(SettingsError::hidden("STOCK_API_TOKEN", reason));
        }
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            let reason = "expected visible ASCII characters, without spaces";
            return Err(SettingsError::hidden("STOCK_API_TOKEN", reason));
        }
        self.tls().map(|_| ())
    }

    /// Whether `stock serve` creates or updates the tables.
    pub fn migrates(&self) -> bool {
        self.migrate && !self.no_migrate
    }

    /// The URL of the database.
    pub fn database(&self) -> Result<DatabaseUrl, SettingsError> {
        let url = self
            .database_url
            .as_ref()
            .map_or(DEFAULT_DATABASE, Secret::reveal);
        let url: DatabaseUrl = url.parse().map_err(|error: InvalidDatabaseUrl| {
            SettingsError::hidden(
                "DATABASE_URL",
                format!("{}; expected {ALLOWED}", error.reason),
            )
        })?;
        let is_missing = matches!(&url, DatabaseUrl::Sqlite(file) if !file.path.exists());
        if is_missing && self.database_url.is_none() && !self.create_default_database {
            let reason = "set it to a server, or to a file on a volume, such as \
                sqlite:/var/lib/stock/stock.db with `--volume stock:/var/lib/stock`";
            return Err(SettingsError::not_set("DATABASE_URL", reason));
        }
        Ok(match &self.database_password {
            Some(password) => url.password(password.reveal()),
            None => url,
        })
    }

    /// The URLs of the lock nodes. Empty if none are set.
    pub fn nodes(&self) -> Result<Vec<String>, SettingsError> {
        let urls = self.redlock_nodes.as_ref().map(Secret::reveal);
        let Some(urls) = urls.filter(|urls| !urls.is_empty()) else {
            return Ok(Vec::new());
        };
        let nodes: Vec<String> = split_urls(urls).into_iter().map(str::to_owned).collect();
        if let Some(index) = nodes.iter().position(String::is_empty) {
            let reason = format!(
                "entry {} is empty, so the list has a comma without a URL; expected \
                 redis://host:port,redis://host:port, with rediss for TLS",
                index + 1
            );
            return Err(SettingsError::hidden("REDLOCK_NODES", reason));
        }
        Ok(nodes)
    }

    /// The Redis that instances share, if one is set.
    pub fn redis(&self) -> Result<Option<RedisAddress>, SettingsError> {
        let Some(host) = self.redis_host.as_ref().map(Secret::reveal) else {
            return Ok(None);
        };
        if !is_bare_host(host) {
            let reason =
                "expected only a name or an address; set REDIS_PORT and REDIS_PASSWORD separately";
            return Err(SettingsError::hidden("REDIS_HOST", reason));
        }
        let password = self
            .redis_password
            .as_ref()
            .map(|password| password.reveal().to_owned());
        Ok(Some(RedisAddress {
            host: host.to_owned(),
            port: self.redis_port,
            password,
            db: self.redis_db,
            tls: self.redis_tls,
        }))
    }

    /// The files for HTTPS, if they are set.
    pub fn tls(&self) -> Result<Option<TlsFiles>, SettingsError> {
        let incomplete = |variable, path: &PathBuf, other| {
            SettingsError::new(
                variable,
                path.display(),
                format!("{other} is not set; both are needed"),
            )
        };
        match (&self.tls_cert, &self.tls_key) {
            (None, None) => Ok(None),
            (Some(certificates), Some(key)) => Ok(Some(TlsFiles {
                certificates: certificates.clone(),
                key: key.clone(),
            })),
            (Some(path), None) => Err(incomplete("STOCK_TLS_CERT", path, "STOCK_TLS_KEY")),
            (None, Some(path)) => Err(incomplete("STOCK_TLS_KEY", path, "STOCK_TLS_CERT")),
        }
    }

    /// Checks that a long enough token is set if other machines can connect.
    pub fn check_exposure(&self) -> Result<(), SettingsError> {
        let problem = match self.api_token.as_ref().map(|token| token.reveal().len()) {
            _ if self.bind.ip().is_loopback() => return Ok(()),
            Some(MIN_TOKEN_LENGTH..) => return Ok(()),
            Some(length) => {
                format!("has {length} characters, but needs at least {MIN_TOKEN_LENGTH}")
            }
            None => "is not set, and neither is STOCK_TOKENS".to_owned(),
        };
        let reason = format!(
            "other machines can connect, but STOCK_API_TOKEN {problem}; to run without a token, use \
             a loopback address"
        );
        Err(SettingsError::new("STOCK_BIND", self.bind, reason))
    }
}
