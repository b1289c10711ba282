//! A database for one test, on a server that other tests may share.

use std::io;
use std::thread;

use url::Url;

use crate::error::StartError;
use crate::proxy::Proxy;
use crate::sql::{Row, SqlServer, shared_mysql9, shared_sql};

/// An empty database with a unique name. It is removed when this value is dropped.
///
/// A test on a shared server must neither stop the server, nor change or read its global state:
/// variables, users, global locks, status counters and the list of processes. Such a test uses
/// [`SqlDatabase::on`] with a new server.
#[derive(Debug)]
pub struct SqlDatabase {
    server: SqlServer,
    name: String,
}

impl SqlDatabase {
    /// Creates a database on the server of [`shared_sql`].
    ///
    /// # Errors
    ///
    /// As [`shared_sql`] and [`SqlDatabase::on`].
    pub async fn shared() -> Result<Self, StartError> {
        Self::on(shared_sql().await?).await
    }

    /// Creates a database on the server of [`shared_mysql9`].
    ///
    /// # Errors
    ///
    /// As [`shared_mysql9`] and [`SqlDatabase::on`].
    pub async fn shared_mysql9() -> Result<Self, StartError> {
        Self::on(shared_mysql9().await?).await
    }

    /// Creates a database on this server.
    ///
    /// # Errors
    ///
    /// If the server does not answer, or its user may not create databases.
    pub async fn on(server: SqlServer) -> Result<Self, StartError> {
        let name = format!("test_{:016x}", rand::random::<u64>());
        let failed = format!("cannot create the database {name} on {}", server.addr());
        let created = server.create_database(&name).await;
        created.map_err(StartError::io(failed))?;
        Ok(Self { server, name })
    }

    /// The name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The URL, with the user of the server.
    #[must_use]
    pub fn url(&self) -> String {
        self.server.url(&self.name)
    }

    /// The URL for connections through a proxy in front of the server.
    ///
    /// # Panics
    ///
    /// Never: the URL of a server is valid, and has a host.
    #[must_use]
    pub fn url_through(&self, proxy: &Proxy) -> String {
        let mut url = Url::parse(&self.url()).expect("the URL is valid");
        url.set_ip_host(proxy.addr().ip()).expect("it has a host");
        url.set_port(Some(proxy.addr().port()))
            .expect("it has a host");
        url.into()
    }

    /// The server, which may be shared.
    #[must_use]
    pub fn server(&self) -> &SqlServer {
        &self.server
    }

    /// Runs a statement in this database, over a new connection.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::query`].
    pub async fn query(&self, sql: &str) -> io::Result<Vec<Row>> {
        self.server.query(&self.name, sql).await
    }

    /// Ends the database's sessions first, because an open transaction blocks `DROP DATABASE`.
    async fn remove(&self) -> io::Result<()> {
        let Self { server, name } = self;
        let sessions = format!("SELECT id FROM information_schema.processlist WHERE db = '{name}'");
        let sessions = server.query("", &sessions).await?;
        for id in sessions.into_iter().flatten().flatten() {
            // The session may have ended by itself.
            let _ = server.query("", &format!("KILL {id}")).await;
        }
        let statement = format!("DROP DATABASE IF EXISTS {name}");
        server.query("", &statement).await.map(drop)
    }
}

impl Drop for SqlDatabase {
    fn drop(&mut self) {
        // A server of the test is removed with all its data.
        if !self.server.is_shared() {
            return;
        }
        // Uses another thread, because the thread of a runtime cannot block on a second runtime.
        let remove = || {
            let mut builder = tokio::runtime::Builder::new_current_thread();
            builder.enable_all().build()?.block_on(self.remove())
        };
        if let Ok(Err(error)) = thread::scope(|scope| scope.spawn(remove).join()) {
            eprintln!("cannot drop the database {}: {error}", self.name);
        }
    }
}
