//! The settings of a SQL server, and its start as a process or a container.

use crate::error::StartError;
use crate::folder::Folder;
use crate::host::Host;
use crate::host::container::{ContainerHost, Recipe, has_image};
use crate::host::local::LocalHost;
use crate::port::Port;
use crate::sql::SqlServer;
use crate::sql::install::{self, Installation};

const IMAGE: &str = "mysql:9";

/// The usual arguments of a server. It is small, because several run side by side, and durable.
const SMALL: [&str; 8] = [
    "--performance-schema=OFF",
    "--skip-name-resolve",
    "--skip-log-bin",
    "--innodb-flush-log-at-trx-commit=1",
    "--innodb-buffer-pool-size=64M",
    "--key-buffer-size=1M",
    "--max-connections=500",
    "--character-set-server=utf8mb4",
];

/// Settings of a [`SqlServer`].
#[derive(Debug, Clone, Default)]
#[must_use = "a builder starts nothing by itself"]
pub struct SqlBuilder {
    args: Vec<String>,
    env: Vec<(String, String)>,
    has_own_defaults: bool,
}

impl SqlBuilder {
    /// Adds a word to the server's command line. Default: none.
    pub fn arg(mut self, arg: impl Into<String>) -> Self {
        self.args.push(arg.into());
        self
    }

    /// Keeps the server's own defaults, such as MySQL's binary log. Default: settings that make it
    /// small.
    pub fn own_defaults(mut self) -> Self {
        self.has_own_defaults = true;
        self
    }

    fn all_args(&self) -> Vec<String> {
        if self.has_own_defaults {
            return self.args.clone();
        }
        [&SMALL.map(str::to_owned)[..], &self.args].concat()
    }

    /// Adds a variable to the environment of a server that is a child process.
    pub fn env(mut self, name: &str, value: String) -> Self {
        self.env.push((name.to_owned(), value));
        self
    }

    /// Starts the server, and returns when it answers.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::start`]. If the server refuses the settings, the error has its log.
    pub async fn start(self) -> Result<SqlServer, StartError> {
        let Some(installation) = Installation::find() else {
            return self.fall_back().await;
        };
        // Another program may take the port before the server starts.
        for _ in 0..3 {
            match self.try_start(&installation).await {
                Err(StartError::Exited { log, .. }) if log.contains("in use") => {}
                other => return other,
            }
        }
        self.try_start(&installation).await
    }

    async fn try_start(&self, installation: &Installation) -> Result<SqlServer, StartError> {
        let (folder, port) = (Folder::create()?, Port::draw()?);
        let folder = installation.prepare(folder).await?;
        let mut args = installation.args(folder.path(), &port);
        args.extend(self.all_args());
        let host = LocalHost::new(installation.server().to_owned(), args, folder, port)
            .with_env(&self.env);
        host.launch().await?;
        let server = SqlServer {
            host: Host::Local(host),
            named: None,
            cluster: None,
        };
        server.wait_ready().await?;
        Ok(server)
    }

    async fn fall_back(&self) -> Result<SqlServer, StartError> {
        if has_image(IMAGE) {
            self.start_container().await
        } else {
            Err(install::not_installed())
        }
    }

    /// Starts MySQL 9 in a container.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::container_mysql9`].
    pub async fn start_container(&self) -> Result<SqlServer, StartError> {
        self.start_image(IMAGE).await
    }

    /// Starts a container of this image of MySQL or MariaDB.
    ///
    /// # Errors
    ///
    /// If the container engine or the image is not available.
    pub async fn start_image(&self, image: &str) -> Result<SqlServer, StartError> {
        let mut command = vec!["mysqld".to_owned()];
        command.extend(self.all_args());
        let env = &["MYSQL_ALLOW_EMPTY_PASSWORD=yes", "MYSQL_DATABASE=test"];
        let host = Host::Container(
            ContainerHost::start(Recipe {
                image: image.to_owned(),
                port: 3306,
                env,
                command,
            })
            .await?,
        );
        let server = SqlServer {
            host,
            named: None,
            cluster: None,
        };
        server.wait_ready().await?;
        Ok(server)
    }
}
