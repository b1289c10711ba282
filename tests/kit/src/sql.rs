//! MySQL and MariaDB servers, as processes or containers. They are durable as in production:
//! committed data survives a kill.

mod builder;
mod client;
mod database;
mod galera;
mod install;
mod shared;

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub use builder::SqlBuilder;
pub use database::SqlDatabase;
pub use shared::{shared_mysql9, shared_sql};

use crate::error::{FaultError, StartError};
use crate::host::Host;

const OPEN_TRANSACTIONS: &str = "SELECT trx_id, trx_state, trx_started, trx_rows_modified, trx_query \
                                 FROM information_schema.innodb_trx WHERE trx_rows_modified > 0";

/// A row of a result, with each value as text. `None` is NULL.
pub type Row = Vec<Option<String>>;

/// A running MariaDB or MySQL server. It is stopped, and its folder removed, when this value is
/// dropped.
#[derive(Debug)]
pub struct SqlServer {
    host: Host,
    // The URL, if the server belongs to the environment. Its user may not be root.
    named: Option<url::Url>,
    // The further ports of a Galera node.
    cluster: Option<galera::ClusterPorts>,
}

impl SqlServer {
    /// Starts a server with an empty database `test` on a free port: `mariadbd` or `mysqld`, else
    /// MySQL in a container.
    ///
    /// # Errors
    ///
    /// If neither a program nor a container engine is available. The error says what to install.
    pub async fn start() -> Result<Self, StartError> {
        Self::builder().start().await
    }

    /// A builder for a server with other settings.
    pub fn builder() -> SqlBuilder {
        SqlBuilder::default()
    }

    /// Starts MySQL 9 in a container, with an empty database `test`.
    ///
    /// # Errors
    ///
    /// If the container engine or the image is not available.
    /// [`containers_available`](crate::containers_available) checks this.
    pub async fn container_mysql9() -> Result<Self, StartError> {
        Self::builder().start_container().await
    }

    /// `mysql://root@127.0.0.1:PORT/DATABASE`, or the same on the server from the environment
    /// variable. Creates nothing.
    #[must_use]
    pub fn url(&self, database: &str) -> String {
        match &self.named {
            Some(url) => {
                let mut url = url.clone();
                url.set_path(database);
                url.to_string()
            }
            None => format!("mysql://root@{}/{database}", self.addr()),
        }
    }

    /// As [`SqlServer::url`], but without the proxy of a container's published port, which delays
    /// answers by up to 40 ms. For measurements. The address changes when the container is created
    /// again.
    ///
    /// # Errors
    ///
    /// If the container engine fails.
    pub async fn direct_url(&self, database: &str) -> Result<String, FaultError> {
        match &self.host {
            Host::Container(host) => Ok(format!(
                "mysql://root@{}/{database}",
                host.direct_addr().await?
            )),
            _ => Ok(self.url(database)),
        }
    }

    /// The address.
    #[must_use]
    pub fn addr(&self) -> SocketAddr {
        self.host.addr()
    }

    /// The port.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.addr().port()
    }

    /// Creates an empty database, unless it exists.
    ///
    /// # Errors
    ///
    /// If the server does not answer, or refuses the name.
    pub async fn create_database(&self, name: &str) -> io::Result<()> {
        let name = name.replace('`', "``");
        self.query("", &format!("CREATE DATABASE IF NOT EXISTS `{name}`"))
            .await
            .map(drop)
    }

    /// Runs a statement over a new connection, in the given database (none if empty).
    ///
    /// # Errors
    ///
    /// If the server does not answer within [`PATIENCE`](crate::PATIENCE), or returns an error.
    pub async fn query(&self, database: &str, sql: &str) -> io::Result<Vec<Row>> {
        client::query(&self.url(database), sql).await
    }

    /// Waits until no transaction has uncommitted changes.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::TimedOut`] with the open transactions, if one does not end in time.
    pub async fn transactions_ended(&self, within: Duration) -> io::Result<()> {
        let started = Instant::now();
        loop {
            // The pause also comes before the first query. InnoDB answers from a cache, which it
            // renews only after 100 ms without a query. Faster polling would always get the same
            // answer.
            tokio::time::sleep(Duration::from_millis(150)).await;
            let open = self.query("", OPEN_TRANSACTIONS).await;
            if open.as_ref().is_ok_and(Vec::is_empty) {
                return Ok(());
            }
            if started.elapsed() > within {
                let reason = format!("a transaction does not end within {within:?}: {open:?}");
                return Err(io::Error::new(io::ErrorKind::TimedOut, reason));
            }
        }
    }

    /// Kills the server (SIGKILL). Connections break, and uncommitted changes are lost. Another
    /// call does nothing.
    ///
    /// # Errors
    ///
    /// If the server belongs to the environment, or the container engine fails.
    pub async fn kill(&self) -> Result<(), FaultError> {
        self.host.kill().await
    }

    /// Pauses the server (SIGSTOP). Connections stay open, and it does not answer.
    ///
    /// # Errors
    ///
    /// If the server belongs to the environment or does not run, or a system call fails.
    pub async fn pause(&self) -> Result<(), FaultError> {
        self.host.pause().await
    }

    /// Resumes a paused server (SIGCONT).
    ///
    /// # Errors
    ///
    /// As [`SqlServer::pause`].
    pub async fn resume(&self) -> Result<(), FaultError> {
        self.host.resume().await
    }

    /// Whether it is in a container, and so can be disconnected from its network.
    #[must_use]
    pub fn is_in_container(&self) -> bool {
        self.host.is_in_container()
    }

    /// The name of its container, in which `docker exec` finds the server's own tools.
    #[must_use]
    pub fn container_name(&self) -> Option<&str> {
        match &self.host {
            Host::Container(host) => Some(host.name()),
            _ => None,
        }
    }

    /// Disconnects a server in a container from its network. Its connections break.
    ///
    /// # Errors
    ///
    /// If it is not in a container, or the container engine fails.
    pub async fn disconnect(&self) -> Result<(), FaultError> {
        self.host.disconnect().await
    }

    /// Connects the server to its network again.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::disconnect`].
    pub async fn connect(&self) -> Result<(), FaultError> {
        self.host.connect().await
    }

    /// Kills the server if it runs, and starts it again with its data on the same port. Returns
    /// when it answers.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::kill`] and [`SqlServer::start`].
    pub async fn restart(&self) -> Result<(), FaultError> {
        self.host.kill().await?;
        self.host.start_again().await?;
        Ok(self.wait_ready().await?)
    }

    /// Waits until this server answers. Another one may have taken the port first.
    async fn wait_ready(&self) -> Result<(), StartError> {
        self.host.wait_ready(|| self.answers()).await
    }

    async fn answers(&self) -> bool {
        let Ok(rows) = self.query("test", "SELECT @@datadir").await else {
            return false;
        };
        let folder = rows
            .first()
            .and_then(|row| row.first().cloned().flatten())
            .unwrap_or_default();
        match &self.host {
            Host::Local(host) => folder.starts_with(&*host.folder().to_string_lossy()),
            _ => true,
        }
    }
}
