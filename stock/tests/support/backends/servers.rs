//! Backends on MariaDB and MySQL, and locks on Redis servers.

use redlock::Redlock;
use testkit::{Proxy, RedisServer, SqlDatabase, SqlServer};

use super::{Backend, Place, leased, lock_builder, migrated};

impl Backend {
    /// A database on the MariaDB that all tests share.
    pub(crate) async fn mariadb() -> Self {
        Self::in_database(SqlDatabase::shared().await.unwrap()).await
    }

    /// A database on the MySQL 9 that all tests share. It needs a container engine.
    pub(crate) async fn mysql9() -> Self {
        Self::in_database(SqlDatabase::shared_mysql9().await.unwrap()).await
    }

    /// A database on a new MariaDB, for a test that stops the server or uses its global state.
    pub(crate) async fn own_server() -> Self {
        Self::on(SqlServer::start().await.unwrap()).await
    }

    /// A database on this server of the test.
    pub(crate) async fn on(server: SqlServer) -> Self {
        Self::in_database(SqlDatabase::on(server).await.unwrap()).await
    }

    async fn in_database(database: SqlDatabase) -> Self {
        let url = database.url();
        Self {
            store: migrated(&url).await,
            leased: leased(&url).await,
            url,
            place: Place::Server(Box::new(database)),
        }
    }

    /// The database on its server.
    pub(crate) fn database(&self) -> &SqlDatabase {
        match &self.place {
            Place::Server(database) => database,
            Place::File { .. } => panic!("SQLite has no server"),
        }
    }

    /// The server, which must belong to the test.
    pub(crate) fn server(&self) -> &SqlServer {
        let server = self.database().server();
        assert!(!server.is_shared(), "use `Backend::own_server`");
        server
    }

    /// Starts a proxy in front of the server. Returns it, and the database's URL through it.
    pub(crate) async fn proxy(&self) -> (Proxy, String) {
        let proxy = Proxy::start(self.database().server().addr()).await;
        let url = self.database().url_through(&proxy);
        (proxy, url)
    }
}

/// A lock manager on these servers, which have just started.
pub(crate) fn locks(nodes: &[RedisServer]) -> Redlock {
    let builder = lock_builder().nodes(nodes.iter().map(RedisServer::url));
    builder.build().unwrap()
}

/// These servers as a value of `REDLOCK_NODES`.
pub(crate) fn urls(nodes: &[RedisServer]) -> String {
    let urls: Vec<_> = nodes.iter().map(RedisServer::url).collect();
    urls.join(",")
}
