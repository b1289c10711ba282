//! A Galera cluster of MariaDB servers on this machine.

use std::net::SocketAddr;

use crate::error::StartError;
use crate::port::Port;
use crate::program;
use crate::sql::{SqlBuilder, SqlServer};

/// The folder of `wsrep_sst_copy`. MariaDB searches `PATH` for the script of a state transfer.
const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/galera");

/// The ports on which a node listens to other nodes.
#[derive(Debug)]
pub(super) struct ClusterPorts {
    group: Port,
    state_transfer: Port,
}

impl SqlServer {
    /// Starts the nodes of a Galera cluster, and returns when all are synced. Every node takes
    /// writes.
    ///
    /// # Errors
    ///
    /// If MariaDB or Galera is not installed, or a node does not join. The error has its log.
    pub async fn galera(nodes: usize) -> Result<Vec<Self>, StartError> {
        Self::builder().start_galera(nodes).await
    }
}

impl SqlBuilder {
    /// Like [`SqlServer::galera`], with these settings. Addresses and the state transfer are those
    /// of the test.
    ///
    /// The first node has founded the cluster, so only the others can restart.
    ///
    /// # Errors
    ///
    /// As [`SqlServer::galera`].
    pub async fn start_galera(self, nodes: usize) -> Result<Vec<SqlServer>, StartError> {
        let mut cluster: Vec<SqlServer> = Vec::new();
        for _ in 0..nodes {
            let first = cluster.first().and_then(|node| node.cluster.as_ref());
            let peer = first.map(|ports| ports.group.addr());
            cluster.push(start_node(self.clone(), peer).await?);
        }
        for node in &cluster {
            node.host.wait_ready(|| is_synced(node)).await?;
        }
        Ok(cluster)
    }
}

/// Starts a node that joins the cluster of `peer`. Without a peer, it founds a cluster.
async fn start_node(
    builder: SqlBuilder,
    peer: Option<SocketAddr>,
) -> Result<SqlServer, StartError> {
    let provider = program::library("libgalera_smm.so", "galera-4")?;
    let ports = ClusterPorts {
        group: Port::draw()?,
        state_transfer: Port::draw()?,
    };
    let group = ports.group.addr();
    let state_transfer = ports.state_transfer.addr();
    let peer = peer.map(|peer| peer.to_string()).unwrap_or_default();
    let path = std::env::var("PATH").unwrap_or_default();
    let builder = builder
        .env("PATH", format!("{SCRIPTS}:{path}"))
        .arg("--wsrep-on=ON")
        .arg(format!("--wsrep-provider={provider}"))
        .arg(format!("--wsrep-cluster-address=gcomm://{peer}"))
        .arg(format!("--wsrep-node-address={group}"))
        .arg(format!(
            "--wsrep-provider-options=gcache.size=8M;gmcast.listen_addr=tcp://{group};ist.recv_addr={state_transfer}"
        ))
        .arg("--wsrep-sst-method=copy")
        .arg("--binlog-format=ROW")
        .arg("--innodb-autoinc-lock-mode=2");
    let mut node = builder.start().await?;
    node.cluster = Some(ports);
    Ok(node)
}

async fn is_synced(node: &SqlServer) -> bool {
    let state = node.query("", "SHOW STATUS LIKE 'wsrep_local_state_comment'");
    let rows = state.await.unwrap_or_default();
    rows.iter().any(|row| row[1].as_deref() == Some("Synced"))
}
