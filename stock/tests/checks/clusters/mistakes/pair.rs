//! A primary and its replica, whose settings make both start read-only.

use testkit::documents::Document;
use testkit::{SqlServer, eventually_within};
use tokio::process::Command;

use crate::support::cluster::{self, Cluster, ELECTION, Kind, returns_rows, run};

const UUID_FILE: &str = "/var/lib/mysql/auto.cnf";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Product {
    MariaDb,
    MySql,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Replication {
    Asynchronous,
    SemiSynchronous,
}

pub(super) struct Pair {
    product: Product,
    replication: Replication,
    servers: Vec<SqlServer>,
}

/// One server of a pair.
pub(super) struct Member<'a> {
    pub(super) server: &'a SqlServer,
}

impl Pair {
    pub(super) async fn start(product: Product, replication: Replication) -> Self {
        let servers = match product {
            Product::MariaDb => Cluster::start(Kind::Pair).await.servers,
            Product::MySql => Vec::from(<[_; 2]>::from(tokio::join!(mysql(1), mysql(2)))),
        };
        let pair = Self {
            product,
            replication,
            servers,
        };
        if product == Product::MySql {
            pair.create_user().await;
        }
        pair.open_primary().await;
        let url = cluster::url([&pair.servers[1]]);
        let can_log_in = async || crate::support::backends::open(&url).await.is_ok();
        eventually_within(ELECTION, can_log_in).await;
        pair
    }

    async fn create_user(&self) {
        let deploying = Document::read("stock/docs/deploying.md");
        let documented = &deploying.in_language("sql").next().unwrap().text;
        for server in &self.servers {
            run(server, "RESET BINARY LOGS AND GTIDS").await;
        }
        run(&self.servers[0], documented).await;
    }

    /// The URL with both hosts.
    pub(super) fn url(&self) -> String {
        cluster::url(&self.servers)
    }

    pub(super) fn primary(&self) -> Member<'_> {
        let server = &self.servers[0];
        Member { server }
    }

    pub(super) fn replica(&self) -> Member<'_> {
        let server = &self.servers[1];
        Member { server }
    }

    pub(super) async fn restart_primary(&self) {
        self.servers[0].restart().await.unwrap();
    }

    /// Restarts MySQL's replica like a copy of the primary's disk: writable, detached, and with the
    /// file that holds the primary's `server_uuid`.
    pub(super) async fn restart_replica_as_copy(&self) {
        let detach = "STOP REPLICA; RESET REPLICA ALL; SET PERSIST_ONLY read_only = OFF";
        run(&self.servers[1], detach).await;
        let [original, copy] = [0, 1].map(|host| self.servers[host].container_name().unwrap());
        let script = format!(
            "docker exec {original} cat {UUID_FILE} | docker exec -i {copy} tee {UUID_FILE} | grep uuid"
        );
        let copied = Command::new("sh").args(["-c", &script]).status().await;
        assert!(copied.unwrap().success());
        self.servers[1].restart().await.unwrap();
    }

    /// Promotes the replica, and lets the former primary follow it.
    pub(super) async fn switch_over(&self) {
        self.primary().set_read_only(true).await;
        eventually_within(ELECTION, async || self.has_equal_histories().await).await;
        run(&self.servers[1], "STOP REPLICA; RESET REPLICA ALL").await;
        self.replica().set_read_only(false).await;
        let url = url::Url::parse(&self.servers[1].direct_url("").await.unwrap()).unwrap();
        let (host, port) = (url.host_str().unwrap(), url.port().unwrap());
        let follow = match self.product {
            Product::MariaDb => format!(
                "SET GLOBAL gtid_strict_mode = ON, GLOBAL gtid_slave_pos = @@gtid_binlog_pos;
                CHANGE MASTER TO MASTER_HOST = '{host}', MASTER_PORT = {port}, MASTER_USER = 'root',
                MASTER_USE_GTID = slave_pos"
            ),
            Product::MySql => format!(
                "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '{host}', SOURCE_PORT = {port},
                SOURCE_USER = 'root', SOURCE_AUTO_POSITION = 1"
            ),
        };
        run(&self.servers[0], &format!("{follow}; START REPLICA")).await;
    }

    /// Whether neither server has a transaction that the other lacks.
    pub(super) async fn has_equal_histories(&self) -> bool {
        let history = match self.product {
            Product::MariaDb => "SELECT @@gtid_binlog_pos",
            Product::MySql => "SELECT @@gtid_executed",
        };
        let of = async |server: &SqlServer| server.query("", history).await.unwrap();
        of(&self.servers[0]).await == of(&self.servers[1]).await
    }

    /// Lets the primary take writes. A replica that has lost it connects again at once.
    pub(super) async fn open_primary(&self) {
        let waits = u8::from(self.replication == Replication::SemiSynchronous);
        let side = match self.product {
            Product::MariaDb => "master",
            Product::MySql => "source",
        };
        let setting = format!("SET GLOBAL rpl_semi_sync_{side}_enabled = {waits}");
        run(&self.servers[0], &setting).await;
        let is_stopped = self.is_stopped().await;
        if !is_stopped {
            self.start_replication().await;
        }
        self.primary().set_read_only(false).await;
    }

    /// Whether the replica has a source, and does not apply its changes.
    async fn is_stopped(&self) -> bool {
        let stopped = match self.product {
            Product::MariaDb => "SHOW STATUS WHERE Variable_name = 'Slaves_running' AND Value = 0",
            Product::MySql => {
                "SELECT 1 FROM performance_schema.replication_applier_status WHERE SERVICE_STATE = 'OFF'"
            }
        };
        returns_rows(&self.servers[1], stopped).await
    }

    pub(super) async fn stop_replication(&self) {
        run(&self.servers[1], "STOP REPLICA").await;
    }

    /// Connects the replica to its primary, without a break in applying changes. A container can
    /// get a new address when it restarts.
    pub(super) async fn start_replication(&self) {
        let mut statements = "STOP REPLICA IO_THREAD;".to_owned();
        if self.product == Product::MySql {
            let url = url::Url::parse(&self.servers[0].direct_url("").await.unwrap()).unwrap();
            let source = format!(
                "SOURCE_HOST = '{}', SOURCE_USER = 'root'",
                url.host_str().unwrap()
            );
            let is_new = !returns_rows(&self.servers[1], "SHOW REPLICA STATUS").await;
            let position = if is_new {
                ", SOURCE_AUTO_POSITION = 1"
            } else {
                ""
            };
            statements = format!("{statements} CHANGE REPLICATION SOURCE TO {source}{position};");
        }
        run(&self.servers[1], &format!("{statements} START REPLICA")).await;
    }
}

impl Member<'_> {
    pub(super) async fn set_read_only(&self, is_on: bool) {
        run(
            self.server,
            &format!("SET GLOBAL read_only = {}", u8::from(is_on)),
        )
        .await;
    }

    pub(super) async fn has_order(&self, id: &str) -> bool {
        let entry = format!("SELECT 1 FROM stock.product_stock_logs WHERE order_id = '{id}'");
        returns_rows(self.server, &entry).await
    }

    pub(super) async fn until_order(&self, id: &str) {
        eventually_within(ELECTION, async || self.has_order(id).await).await;
    }
}

async fn mysql(id: u8) -> SqlServer {
    let settings = [
        &format!("--server-id={id}"),
        "--log-bin=binlog",
        "--relay-log=relay",
        "--gtid-mode=ON",
        "--enforce-gtid-consistency=ON",
        "--read-only=ON",
        "--plugin-load-add=semisync_source.so",
        "--plugin-load-add=semisync_replica.so",
        "--loose-rpl-semi-sync-replica-enabled=ON",
        "--loose-rpl-semi-sync-source-timeout=4000000000",
    ];
    let builder = settings
        .into_iter()
        .fold(SqlServer::builder(), testkit::SqlBuilder::arg);
    builder.start_container().await.unwrap()
}
