//! etcd's own locks, on three nodes of this machine. Each request is on the disks of a majority
//! before it is answered. Redis nodes write nothing, and are asked without a proxy: etcd gets its
//! requests as JSON.

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{Port, Process};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Mutex;

pub(crate) const NODES: usize = 3;
/// Longer than any run, so that nothing has to renew the lease.
const LEASE: Duration = Duration::from_secs(3_600);

/// A cluster, and a connection to one of its nodes.
#[derive(Clone)]
pub(crate) struct Etcd {
    connection: Arc<Mutex<BufReader<TcpStream>>>,
    lease: Value,
    _cluster: Arc<(Vec<Process>, TempDir)>,
}

/// Whether the program is there: the Debian package `etcd-server`.
pub(crate) fn is_installed() -> bool {
    Command::new("etcd")
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok()
}

impl Etcd {
    /// Starts a cluster, and connects to it.
    pub(crate) async fn start() -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let draw = || {
            (0..NODES)
                .map(|_| Port::draw())
                .collect::<Result<Vec<_>, _>>()
        };
        let (peers, clients) = (draw()?, draw()?);
        let cluster: Vec<_> = (0..)
            .zip(&peers)
            .map(|(name, peer)| format!("{name}=http://{}", peer.addr()))
            .collect();
        let mut nodes = Vec::new();
        for (name, (peer, client)) in peers.iter().zip(&clients).enumerate() {
            let (name, peer, client) = (
                name.to_string(),
                format!("http://{}", peer.addr()),
                format!("http://{}", client.addr()),
            );
            let mut node = Command::new("etcd");
            node.args(["--name", &name, "--initial-cluster", &cluster.join(",")])
                .arg("--data-dir")
                .arg(folder.path().join(&name));
            node.args([
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
            ]);
            node.args([
                "--listen-client-urls",
                &client,
                "--advertise-client-urls",
                &client,
            ]);
            nodes.push(Process::spawn(
                node.stdout(Stdio::null()).stderr(Stdio::null()),
            )?);
        }
        // A node listens when it has joined the others.
        let mut tries = 0;
        let stream = loop {
            match TcpStream::connect(clients[0].addr()).await {
                Ok(stream) => break stream,
                Err(error) if tries == 300 => return Err(error).context("etcd does not start"),
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
            tries += 1;
        };
        stream.set_nodelay(true)?;
        let connection = Arc::new(Mutex::new(BufReader::new(stream)));
        let mut etcd = Self {
            connection,
            lease: Value::Null,
            _cluster: Arc::new((nodes, folder)),
        };
        etcd.lease = etcd
            .ask("lease/grant", &json!({ "TTL": LEASE.as_secs() }))
            .await?["ID"]
            .take();
        Ok(etcd)
    }

    /// Acquires the lock. Returns the key that stands for it.
    pub(crate) async fn acquire(&self, name: &str) -> anyhow::Result<Value> {
        let request = json!({ "name": BASE64_STANDARD.encode(name), "lease": self.lease });
        Ok(self.ask("lock/lock", &request).await?["key"].take())
    }

    pub(crate) async fn release(&self, key: &Value) -> anyhow::Result<()> {
        self.ask("lock/unlock", &json!({ "key": key }))
            .await
            .map(drop)
    }

    async fn ask(&self, path: &str, request: &Value) -> anyhow::Result<Value> {
        let mut connection = self.connection.lock().await;
        let body = request.to_string();
        let head = format!(
            "POST /v3/{path} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        connection.write_all((head + &body).as_bytes()).await?;
        let (mut head, mut length) = (String::new(), 0);
        while !head.ends_with("\r\n\r\n") {
            let start = head.len();
            ensure!(
                connection.read_line(&mut head).await? > 0,
                "etcd has closed the connection"
            );
            if let Some(value) = head[start..].strip_prefix("Content-Length:") {
                length = value.trim().parse()?;
            }
        }
        let mut body = vec![0; length];
        connection.read_exact(&mut body).await?;
        ensure!(
            head.starts_with("HTTP/1.1 200"),
            "etcd answers {}",
            String::from_utf8_lossy(&body)
        );
        Ok(serde_json::from_slice(&body)?)
    }
}
