//! A database and a Redis, on which instances of `stock` of any version run.

mod instance;

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use sqlx::{Connection as _, SqliteConnection};
use tempfile::TempDir;
use testkit::{PATIENCE, RedisServer, SqlServer, StockServer};

pub use self::instance::Instance;
use crate::{Release, keys, programs};

const TOKEN: &str = "a-token-for-this-check-only";

/// The database user, with the grants that the manual of every release shows.
const MANUALS_USER: &str = "CREATE USER stock@'%';
    GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON stock.* TO stock@'%'";

/// The scopes of which each instance has a token.
pub(crate) const SCOPES: [&str; 4] = ["read", "order", "monitor", "admin"];

/// The servers of a [`Site`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Servers {
    /// None: SQLite and lock nodes in the process. Resident records are not possible.
    None,
    /// SQLite, and Redis for the cache and for resident records.
    Redis,
    /// MariaDB, and a Redis that is also the lock node.
    MariaDb,
}

impl Servers {
    /// The first word in the names of its recorded files.
    #[must_use]
    pub fn database(self) -> &'static str {
        match self {
            Self::None | Self::Redis => "sqlite",
            Self::MariaDb => "mariadb",
        }
    }
}

/// A database, and perhaps a Redis. Both are empty at first.
#[derive(Debug)]
pub struct Site {
    servers: Servers,
    folder: TempDir,
    redis: Option<RedisServer>,
    sql: Option<SqlServer>,
}

impl Site {
    /// Starts the servers.
    pub async fn start(servers: Servers) -> anyhow::Result<Self> {
        let mut site = Self {
            servers,
            folder: TempDir::new()?,
            redis: None,
            sql: None,
        };
        if servers != Servers::None {
            site.redis = Some(RedisServer::start().await?);
        }
        if servers == Servers::MariaDb {
            let sql = site.sql.insert(SqlServer::start().await?);
            sql.create_database("stock").await?;
            sql.query("", MANUALS_USER).await?;
        }
        Ok(site)
    }

    /// Starts the servers with the data that a release has stored.
    pub async fn restore(servers: Servers, release: &Release) -> anyhow::Result<Self> {
        let site = Self::start(servers).await?;
        if let Some(sql) = &site.sql {
            // The lock node has another port each time. The release would have stored this for it.
            let nodes = node_hash(&site.redis()?.url());
            let dump = release.text("mariadb.sql")?;
            let moved = format!("{dump}UPDATE stock_lock_nodes SET nodes = '{nodes}'");
            sql.query("stock", &moved).await?;
        } else {
            fs::copy(
                release.path("sqlite.db"),
                site.folder.path().join("stock.db"),
            )?;
        }
        if let Some(redis) = &site.redis {
            keys::restore(redis, &release.lines(&site.redis_file())?).await?;
        }
        Ok(site)
    }

    /// Starts without servers, on the database that `stock restore` makes of a backup.
    pub async fn from_backup(backup: &Path, stock: &Path) -> anyhow::Result<Self> {
        let site = Self::start(Servers::None).await?;
        // SQLite may write files beside the one that it reads.
        fs::copy(backup, site.folder.path().join("backup.db"))?;
        site.expect(stock, &["restore", "backup.db"]).await?;
        Ok(site)
    }

    /// Writes the data into a recording. No instance may run.
    pub async fn save(&self, release: &Release) -> anyhow::Result<()> {
        let residents = keys::dump(self.redis()?, "product_stock:resident:*", 60_000).await?;
        let has_orders = residents.iter().any(|command| command[0] == "XADD");
        ensure!(has_orders, "no order was left waiting in Redis");
        release.write_lines(&self.redis_file(), &residents)?;
        let Some(sql) = &self.sql else {
            let mut file = SqliteConnection::connect(&self.database_url()).await?;
            let copy = release.path("sqlite.db").display().to_string();
            sqlx::query("VACUUM INTO ?")
                .bind(copy)
                .execute(&mut file)
                .await?;
            return Ok(());
        };
        let mut dump = Command::new("mariadb-dump");
        dump.args(["--no-defaults", "--host=127.0.0.1", "--user=root"]);
        dump.arg(format!("--port={}", sql.port()));
        dump.args(["--skip-comments", "--hex-blob", "stock"]);
        let dump = String::from_utf8(programs::output(dump).await?.stdout)?;
        let has_nodes = dump.contains(&node_hash(&self.redis()?.url()));
        ensure!(has_nodes, "the dump does not have the lock nodes");
        // This line is for the command line client only.
        let lines = dump.lines().filter(|line| !line.starts_with("/*M!999999"));
        release.write(
            "mariadb.sql",
            &(lines.collect::<Vec<_>>().join("\n") + "\n"),
        )
    }

    fn redis_file(&self) -> String {
        format!("{}-redis.jsonl", self.servers.database())
    }

    /// Its servers.
    #[must_use]
    pub fn servers(&self) -> Servers {
        self.servers
    }

    /// Its Redis.
    pub fn redis(&self) -> anyhow::Result<&RedisServer> {
        self.redis.as_ref().context("this site has no Redis")
    }

    fn database_url(&self) -> String {
        match &self.sql {
            Some(sql) => format!("mysql://stock@{}/stock", sql.addr()),
            None => format!("sqlite:{}/stock.db", self.folder.path().display()),
        }
    }

    fn command(&self, stock: &Path) -> Command {
        self.configured(programs::command(stock))
    }

    /// Adds the folder and the servers of this site to a command.
    fn configured(&self, mut command: Command) -> Command {
        command.current_dir(&self.folder);
        command.env("DATABASE_URL", self.database_url());
        if let Some(redis) = &self.redis {
            command.env("REDIS_HOST", "127.0.0.1");
            command.env("REDIS_PORT", redis.port().to_string());
            command.envs(self.sql.as_ref().map(|_| ("REDLOCK_NODES", redis.url())));
        }
        command.env("REDLOCK_RESTART_GUARD", "off");
        command
    }

    /// Runs a command of `stock` to its end.
    pub async fn run(&self, stock: &Path, arguments: &[&str]) -> anyhow::Result<Output> {
        let mut command = self.command(stock);
        command.args(arguments);
        programs::output(command).await
    }

    /// Runs a command that must succeed, and returns what it prints.
    pub async fn expect(&self, stock: &Path, arguments: &[&str]) -> anyhow::Result<String> {
        let output = self.run(stock, arguments).await?;
        ensure!(output.status.success(), "stock {arguments:?}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Runs a request of the script with `arguments`, and perhaps `input`. The answer has `status`,
    /// and with `prints_csv` also `rows`.
    pub(crate) async fn ask(&self, stock: &Path, request: &Value) -> anyhow::Result<Value> {
        let input = self.folder.path().join("input");
        fs::write(&input, request["input"].as_str().unwrap_or_default())?;
        let mut command = self.command(stock);
        command.args(Vec::<String>::deserialize(&request["arguments"])?);
        command.stdin(File::open(input)?);
        let output = programs::output(command).await?;
        let mut answer = json!({"status": output.status.code()});
        if request["prints_csv"] == true {
            answer["rows"] = rows(&output.stdout)?.into();
        }
        Ok(answer)
    }

    /// Runs a statement on its MariaDB.
    pub async fn execute(&self, statement: &str) -> anyhow::Result<()> {
        let sql = self.sql.as_ref().context("this site has no MariaDB")?;
        sql.query("stock", statement).await?;
        Ok(())
    }

    /// Removes the leases of killed instances, which would last ten seconds.
    pub async fn forget_leases(&self) -> anyhow::Result<()> {
        if let Some(redis) = &self.redis {
            for key in redis.keys("lock:*").await {
                redis.command(&["DEL", &key]).await?;
            }
        }
        Ok(())
    }

    /// Starts `stock serve` with these flags, and waits until it is ready.
    pub async fn serve(&self, stock: &Path, flags: &[&str]) -> anyhow::Result<Instance> {
        let mut command = self.configured(StockServer::command(stock));
        command.args(flags).env("STOCK_API_TOKEN", TOKEN);
        let tokens = SCOPES.map(|scope| format!("{scope}:{}", token_of(scope)));
        command.env("STOCK_TOKENS", tokens.join(","));
        // reqwest needs a TLS provider, even for plain HTTP.
        #[allow(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but builds quickly"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client = reqwest::Client::builder().no_proxy().tls_certs_only([]);
        let instance = Instance {
            server: StockServer::start(&mut command).await?,
            client: client.timeout(PATIENCE).build()?,
        };
        let started = Instant::now();
        while !instance
            .get("/readyz")
            .await
            .is_ok_and(|it| it["status"] == 200)
        {
            let may_start = !instance.server.has_ended() && started.elapsed() < PATIENCE;
            ensure!(may_start, "stock is not ready: {}", instance.server.log());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(instance)
    }
}

/// The token with this scope.
pub(crate) fn token_of(scope: &str) -> String {
    format!("{scope}-token-for-this-check")
}

/// The rows of a CSV file, as objects with a field for each position. So a file may gain columns at
/// its end.
fn rows(file: &[u8]) -> anyhow::Result<Vec<Map<String, Value>>> {
    let mut reader = csv::ReaderBuilder::new();
    let mut rows = Vec::new();
    for row in reader.has_headers(false).from_reader(file).into_records() {
        let row = row?;
        let cells = row.iter().enumerate();
        rows.push(
            cells
                .map(|(column, cell)| (column.to_string(), cell.into()))
                .collect(),
        );
    }
    Ok(rows)
}

/// What the database stores for a list of one lock node.
fn node_hash(url: &str) -> String {
    let length = (url.len() as u64).to_be_bytes();
    let hash = Sha256::digest([&length, url.as_bytes()].concat());
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}
