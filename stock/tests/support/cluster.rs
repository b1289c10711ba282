//! Database clusters, started by the recipes of the manual.

use std::time::{Duration, Instant};

use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use testkit::documents::Document;
use testkit::{SqlBuilder, SqlServer, eventually_within};

/// Elections and state transfers take long on a busy machine.
pub(crate) const ELECTION: Duration = Duration::from_secs(150);

/// The pause before each question of a wait, because each needs a new connection.
const PAUSE: Duration = Duration::from_millis(50);

pub(crate) const MANUAL: &str = "stock/docs/clusters.md";
pub(crate) const PAIR_MANUAL: &str = "stock/docs/semi-synchronous-pair.md";

/// The set-ups of the manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Galera,
    Group,
    Pair,
}

/// Running servers, with the database `stock` and its user.
pub(crate) struct Cluster {
    pub(crate) kind: Kind,
    /// In the order of the URL.
    pub(crate) servers: Vec<SqlServer>,
}

impl Cluster {
    pub(crate) async fn start(kind: Kind) -> Self {
        let cluster = match kind {
            Kind::Galera => Self::galera().await,
            Kind::Group => Self::group().await,
            Kind::Pair => Self::pair().await,
        };
        let deploying = Document::read("stock/docs/deploying.md");
        let user = &deploying.in_language("sql").next().unwrap().text;
        run(&cluster.servers[0], user).await;
        if kind == Kind::Group {
            run(&cluster.servers[0], &recipe("-- after the user")).await;
        }
        for server in &cluster.servers {
            let url = url([server]);
            let can_log_in = async || MySqlConnection::connect(&url).await.is_ok();
            eventually_within(ELECTION, can_log_in).await;
        }
        cluster
    }

    async fn galera() -> Self {
        let mut servers = settings(MANUAL, "[mariadbd]")
            .start_galera(3)
            .await
            .unwrap();
        // The founder comes last, so that it is never the one to fail.
        servers.reverse();
        let kind = Kind::Galera;
        Self { kind, servers }
    }

    async fn group() -> Self {
        let mut servers = Vec::new();
        for id in 1..=3 {
            let builder = settings(MANUAL, "[mysqld]").arg(format!("--server-id={id}"));
            let small = builder.arg("--loose-group-replication-message-cache-size=128M");
            servers.push(small.start_container().await.unwrap());
        }
        let kind = Kind::Group;
        let group = Self { kind, servers };
        for (member, server) in group.servers.iter().enumerate() {
            run(server, &recipe("-- only on a new")).await;
            let start = if member == 0 { "-- once" } else { "-- on db2" };
            group.join(member, start).await;
        }
        group
    }

    /// Starts a member of the group, and waits until it is online.
    async fn join(&self, member: usize, start: &str) {
        let mut addresses = Vec::new();
        for server in &self.servers {
            let url = server.direct_url("").await.unwrap();
            let url = url::Url::parse(&url).unwrap();
            addresses.push(url.host_str().unwrap().to_owned());
        }
        addresses.rotate_left(member);
        let mut settings = recipe("-- on each member");
        for (name, address) in ["db1", "db2", "db3"].iter().zip(&addresses) {
            settings = settings.replace(name, address);
        }
        let server = &self.servers[member];
        run(server, &settings).await;
        run(server, &recipe(start)).await;
        let online = "SELECT 1 FROM performance_schema.replication_group_members
            WHERE MEMBER_ID = @@server_uuid AND MEMBER_STATE = 'ONLINE'";
        eventually_within(ELECTION, async || returns_rows(server, online).await).await;
    }

    async fn pair() -> Self {
        let mut servers = Vec::new();
        for id in 1..=2 {
            let builder = settings(PAIR_MANUAL, "[mariadb]").arg(format!("--server-id={id}"));
            servers.push(builder.start().await.unwrap());
        }
        run(&servers[0], &recipe("-- on the primary")).await;
        follow(&servers[1], &servers[0]).await;
        let kind = Kind::Pair;
        Self { kind, servers }
    }

    /// The URL with all hosts.
    pub(crate) fn url(&self) -> String {
        url(&self.servers)
    }

    /// Does what an operator must do after this server has failed. Returns the next writer, as soon
    /// as it commits.
    pub(crate) async fn fail_over(&self, failed: usize) -> usize {
        if self.kind == Kind::Pair {
            let replica = &self.servers[1 - failed];
            run(replica, &recipe("-- failover, step 1")).await;
            let is_applied = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%has read all relay log%'";
            eventually_within(ELECTION, async || returns_rows(replica, is_applied).await).await;
            run(replica, &recipe("-- failover, step 2")).await;
        }
        let began = Instant::now();
        let others = (0..self.servers.len()).filter(|other| *other != failed);
        for other in others.cycle().take_while(|_| began.elapsed() < ELECTION) {
            if commits(&self.servers[other]).await {
                return other;
            }
        }
        panic!("no server takes writes");
    }

    /// Lets a server that runs again take part. The former primary of a pair is made writable,
    /// which is a mistake.
    pub(crate) async fn rejoin(&self, returned: usize) {
        let server = &self.servers[returned];
        match self.kind {
            Kind::Galera => eventually_within(ELECTION, async || commits(server).await).await,
            Kind::Group => {
                run(
                    server,
                    "STOP GROUP_REPLICATION; SET GLOBAL super_read_only = OFF",
                )
                .await;
                self.join(returned, "-- on db2").await;
            }
            Kind::Pair => {
                let alone = "SET GLOBAL rpl_semi_sync_master_enabled = OFF, GLOBAL read_only = OFF";
                run(server, alone).await;
            }
        }
    }
}

/// Makes a server of a pair the replica of the other one.
pub(crate) async fn follow(replica: &SqlServer, primary: &SqlServer) {
    let address = format!("'127.0.0.1', MASTER_PORT = {}", primary.port());
    let statements = recipe("-- on the replica").replace("'db1', MASTER_PORT = 3306", &address);
    run(replica, &statements).await;
}

/// Takes the manual's step that makes waiting instances use this server.
pub(crate) async fn confirm(server: &SqlServer) {
    run(server, &recipe("-- on the right host")).await;
}

/// Takes the manual's step for a server that must not take writes.
pub(crate) async fn demote(server: &SqlServer) {
    run(server, &recipe("-- on each wrong host")).await;
}

/// The URL of the service's user, with these hosts.
pub(crate) fn url<'a>(servers: impl IntoIterator<Item = &'a SqlServer>) -> String {
    let hosts = servers.into_iter().map(|server| server.addr().to_string());
    let hosts: Vec<_> = hosts.collect();
    format!("mysql://stock:secret@{}/stock", hosts.join(","))
}

/// Runs statements as the administrator. Some of them wait for an election.
pub(crate) async fn run(server: &SqlServer, sql: &str) {
    let mut connection = MySqlConnection::connect(&server.url("")).await.unwrap();
    let done = tokio::time::timeout(ELECTION, connection.execute(AssertSqlSafe(sql))).await;
    let done = done.unwrap_or_else(|_| panic!("no response to {sql}"));
    done.unwrap_or_else(|error| panic!("{sql}: {error}"));
}

pub(crate) async fn returns_rows(server: &SqlServer, sql: &str) -> bool {
    tokio::time::sleep(PAUSE).await;
    let rows = server.query("", sql).await;
    rows.is_ok_and(|rows| !rows.is_empty())
}

/// Whether the service's user can commit a change here.
async fn commits(server: &SqlServer) -> bool {
    tokio::time::sleep(PAUSE).await;
    let change = "UPDATE stock_feed SET revision = revision + 1 WHERE name = 'head'";
    let commit = async {
        let mut connection = MySqlConnection::connect(&url([server])).await?;
        connection.execute(change).await
    };
    let committed = tokio::time::timeout(Duration::from_secs(10), commit).await;
    matches!(committed, Ok(Ok(_)))
}

/// The statements of the manual that begin with this comment.
pub(crate) fn recipe(start: &str) -> String {
    let pages = [MANUAL, PAIR_MANUAL].map(Document::read);
    let mut blocks = pages.iter().flat_map(|page| page.in_language("sql"));
    let block = blocks.find(|block| block.text.starts_with(start));
    block.unwrap().text.clone()
}

/// A server with the settings on this page that begin with this header.
pub(crate) fn settings(page: &str, header: &str) -> SqlBuilder {
    let manual = Document::read(page);
    let mut blocks = manual.in_language("ini");
    let block = blocks.find(|block| block.text.starts_with(header)).unwrap();
    let lines = block.text.lines().skip(1);
    let options = lines.map(|line| format!("--{}", line.replace(" = ", "=")));
    options.fold(SqlServer::builder(), SqlBuilder::arg)
}
