//! A database and a Redis, on which instances of `stock` of any version run.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use sqlx::{Connection as _, SqliteConnection};
use tempfile::TempDir;
use testkit::{Port, Process, RedisServer, SqlServer};

use crate::{PATIENCE, Release, keys, programs};

const TOKEN: &str = "a-token-for-this-check-only";

/// The headers that are a part of an answer.
const HEADERS: [&str; 3] = ["content-type", "stock-request-id", "stock-replayed"];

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

    /// Its Redis.
    pub fn redis(&self) -> anyhow::Result<&RedisServer> {
        self.redis.as_ref().context("this site has no Redis")
    }

    fn database_url(&self) -> String {
        match &self.sql {
            Some(sql) => sql.url("stock"),
            None => format!("sqlite:{}/stock.db", self.folder.path().display()),
        }
    }

    fn command(&self, stock: &Path) -> Command {
        let mut command = programs::command(stock);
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
        let port = Port::draw()?;
        let log = self.folder.path().join(format!("{}.log", port.number()));
        let mut command = self.command(stock);
        command.args(["serve", "--bind", &port.addr().to_string()]);
        command.args(flags).env("STOCK_API_TOKEN", TOKEN);
        let file = File::create(&log)?;
        command.stdout(file.try_clone()?).stderr(file);
        // reqwest needs a TLS provider, even for plain HTTP.
        #[allow(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but builds quickly"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client = reqwest::Client::builder().no_proxy().tls_certs_only([]);
        let mut instance = Instance {
            process: Process::spawn(&mut command)?,
            client: client.timeout(PATIENCE).build()?,
            port,
        };
        let started = Instant::now();
        while !instance
            .get("/readyz")
            .await
            .is_ok_and(|it| it["status"] == 200)
        {
            let may_start = !instance.process.has_ended() && started.elapsed() < PATIENCE;
            ensure!(
                may_start,
                "stock does not start: {}",
                fs::read_to_string(&log)?
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(instance)
    }
}

/// A running `stock serve`. It is killed when it is dropped.
#[derive(Debug)]
pub struct Instance {
    process: Process,
    client: reqwest::Client,
    port: Port,
}

impl Instance {
    /// Sends a request with `method`, `path`, and perhaps `headers` and `body`. The answer has
    /// `status`, `headers` and `body`.
    pub async fn ask(&self, request: &Value) -> anyhow::Result<Value> {
        let text = |name| request[name].as_str().context(name);
        let url = format!("http://{}{}", self.port.addr(), text("path")?);
        let mut call = self.client.request(text("method")?.parse()?, url);
        if request["headers"].get("Authorization").is_none() {
            call = call.bearer_auth(TOKEN);
        }
        for (name, value) in request["headers"].as_object().into_iter().flatten() {
            call = call.header(name, value.as_str().context("a header is no text")?);
        }
        if let Some(body) = request.get("body") {
            call = call.json(body);
        }
        let response = call.send().await?;
        let mut headers = Map::new();
        for name in HEADERS {
            if let Some(value) = response.headers().get(name) {
                headers.insert(name.to_owned(), value.to_str()?.into());
            }
        }
        let status = response.status().as_u16();
        let text = response.text().await?;
        let body = serde_json::from_str(&text).unwrap_or(Value::String(text));
        Ok(json!({"status": status, "headers": headers, "body": body}))
    }

    /// Sends a `GET`.
    pub async fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.ask(&json!({"method": "GET", "path": path})).await
    }

    /// Sends a request that must succeed, and returns the body of its answer.
    pub async fn expect(&self, request: &Value) -> anyhow::Result<Value> {
        let mut answer = self.ask(request).await?;
        let is_done = answer["status"] == 200 || answer["status"] == 201;
        ensure!(is_done, "{request} was refused: {answer}");
        Ok(answer["body"].take())
    }
}

/// What the database stores for a list of one lock node.
fn node_hash(url: &str) -> String {
    let length = (url.len() as u64).to_be_bytes();
    let hash = Sha256::digest([&length, url.as_bytes()].concat());
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}
