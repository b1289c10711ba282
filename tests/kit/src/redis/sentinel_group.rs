//! A primary with its replicas, and three Sentinels that know it as the service `locks`.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use crate::error::StartError;
use crate::eventually::eventually_within;
use crate::proxy::Mode;
use crate::redis::machines::Machines;
use crate::redis::{RedisBuilder, RedisServer, Sentinel};
use crate::resp::Reply;

/// The user of each Sentinel on the servers. So a test can cut one Sentinel off from one server.
const USERS: [&str; 3] = ["sentinel-1", "sentinel-2", "sentinel-3"];
/// How long servers and Sentinels may take to find each other, or to agree.
const GOSSIP: Duration = Duration::from_secs(90);

/// The running servers and Sentinels. They are stopped when this value is dropped.
#[derive(Debug)]
pub struct SentinelGroup {
    /// The first one begins as the primary.
    pub servers: Vec<RedisServer>,
    /// Two of the three are a quorum.
    pub sentinels: Vec<Sentinel>,
    /// `None` if they reach each other directly.
    machines: Option<Machines>,
}

impl SentinelGroup {
    /// Starts a primary and this many `replicas`. Returns when the Sentinels know all of them, and
    /// each other.
    ///
    /// # Errors
    ///
    /// As [`Sentinel::start`].
    pub async fn start(replicas: usize) -> Result<Self, StartError> {
        Self::start_on(None, replicas).await
    }

    /// The same on three machines that can be [cut off](Self::cut_off). Each has a Sentinel, and
    /// the server with the same number. This needs Linux, and Redis 7 or Valkey.
    ///
    /// # Errors
    ///
    /// As [`Sentinel::start`].
    pub async fn on_machines(replicas: usize) -> Result<Self, StartError> {
        Self::start_on(Some(Machines::start().await), replicas).await
    }

    async fn start_on(machines: Option<Machines>, replicas: usize) -> Result<Self, StartError> {
        let mut group = Self {
            servers: Vec::new(),
            sentinels: Vec::new(),
            machines,
        };
        for _ in 0..=replicas {
            group.add_server().await?;
        }
        eventually_within(GOSSIP, async || group.replicas_of(0).await == replicas).await;
        for user in USERS {
            group.add_sentinel(user).await?;
        }
        eventually_within(GOSSIP, async || group.is_acquainted().await).await;
        Ok(group)
    }

    async fn add_server(&mut self) -> Result<(), StartError> {
        let number = self.servers.len();
        let mut arguments = vec!["--repl-diskless-sync-delay 0".to_owned()];
        arguments.extend(USERS.map(|user| format!("--user {user} on >secret allchannels +@all")));
        arguments.extend(self.machines.as_ref().map(|it| it.server_arguments(number)));
        let words = arguments.iter().flat_map(|it| it.split(' '));
        let builder = words.fold(RedisServer::builder(), RedisBuilder::arg);
        let server = builder.start().await?;
        if let Some(machines) = &self.machines {
            machines.add_server(number, server.addr());
        }
        if number > 0 {
            let port = self.announced_port(0).to_string();
            let following = server.command(&["REPLICAOF", "127.0.0.1", &port]).await;
            following.map_err(StartError::io("a replica does not respond"))?;
        }
        self.servers.push(server);
        Ok(())
    }

    async fn add_sentinel(&mut self, user: &str) -> Result<(), StartError> {
        let number = self.sentinels.len();
        let place = self
            .machines
            .as_ref()
            .map(|it| it.sentinel_settings(number));
        let settings = format!(
            "sentinel monitor locks 127.0.0.1 {} 2\nsentinel auth-user locks {user}\n\
             sentinel auth-pass locks secret\n{}",
            self.announced_port(0),
            place.unwrap_or_default()
        );
        let sentinel = Sentinel::start(&settings).await?;
        if let Some(machines) = &self.machines {
            machines.add_sentinel(number, sentinel.addr());
        }
        self.sentinels.push(sentinel);
        Ok(())
    }

    /// The port by which the Sentinels know server number `server`.
    fn announced_port(&self, server: usize) -> u16 {
        match &self.machines {
            Some(machines) => machines.server_port(server),
            None => self.servers[server].port(),
        }
    }

    /// The URL of the service, with all Sentinels.
    #[must_use]
    pub fn url(&self) -> String {
        service_url(self.sentinels.iter().map(Sentinel::addr))
    }

    /// The same for a client that runs on `machine`.
    ///
    /// # Panics
    ///
    /// If the group is not [on machines](Self::on_machines).
    #[must_use]
    pub fn url_on(&self, machine: usize) -> String {
        service_url(self.machines().sentinels_for(machine))
    }

    /// Silently cuts `machine` off from the other two. Its server, its Sentinel and its clients
    /// still reach each other. Only one machine can be cut off at a time.
    ///
    /// # Panics
    ///
    /// If the group is not [on machines](Self::on_machines).
    pub fn cut_off(&self, machine: usize) {
        self.machines().set(machine, Mode::BlackHole);
    }

    /// Ends the cut. What was sent meanwhile arrives now.
    ///
    /// # Panics
    ///
    /// If the group is not [on machines](Self::on_machines).
    pub fn reconnect(&self, machine: usize) {
        self.machines().set(machine, Mode::Forward);
    }

    fn machines(&self) -> &Machines {
        self.machines.as_ref().expect("the group is on machines")
    }

    /// Whether each Sentinel knows all replicas and the other Sentinels.
    pub async fn is_acquainted(&self) -> bool {
        for sentinel in &self.sentinels {
            if sentinel.count("REPLICAS").await + 1 < self.servers.len()
                || sentinel.count("SENTINELS").await + 1 < self.sentinels.len()
            {
                return false;
            }
        }
        true
    }

    /// Returns the number of the server that Sentinel number `sentinel` names, if it names one.
    pub async fn named_by(&self, sentinel: usize) -> Option<usize> {
        let port = self.sentinels[sentinel].named_port().await?;
        (0..self.servers.len()).find(|server| self.announced_port(*server) == port)
    }

    /// Whether server number `server` responds, and is a primary.
    pub async fn is_primary(&self, server: usize) -> bool {
        self.replication(server).await.contains("role:master")
    }

    /// Returns how many replicas have the data of server number `server`.
    pub async fn replicas_of(&self, server: usize) -> usize {
        let replication = self.replication(server).await;
        replication.matches("state=online").count()
    }

    async fn replication(&self, server: usize) -> String {
        match self.servers[server].command(&["INFO", "replication"]).await {
            Ok(Reply::Text(info)) => String::from_utf8_lossy(&info).into_owned(),
            _ => String::new(),
        }
    }

    /// Lets the first Sentinel replace the primary. Returns the number of the new primary when that
    /// Sentinel names it.
    ///
    /// # Panics
    ///
    /// If no failover happens.
    pub async fn fail_over(&self) -> usize {
        let old = self.named_by(0).await;
        eventually_within(GOSSIP, async || self.sentinels[0].begins_failover().await).await;
        eventually_within(GOSSIP, async || self.named_by(0).await != old).await;
        self.named_by(0).await.expect("the Sentinel names a server")
    }

    /// Decides whether Sentinel number `sentinel` may talk to server number `server`.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::command`].
    pub async fn link(&self, sentinel: usize, server: usize, is_up: bool) -> io::Result<()> {
        let (user, server) = (USERS[sentinel], &self.servers[server]);
        let commands = if is_up { "+@all" } else { "-@all" };
        server.command(&["ACL", "SETUSER", user, commands]).await?;
        server.command(&["CLIENT", "KILL", "USER", user]).await?;
        Ok(())
    }

    /// Decides whether Sentinel number `sentinel` hears of failovers. It hears of them from the
    /// servers, and from the other Sentinels.
    ///
    /// # Errors
    ///
    /// As [`RedisServer::command`].
    pub async fn inform(&self, sentinel: usize, is_informed: bool) -> io::Result<()> {
        let sign = if is_informed { '+' } else { '-' };
        let hellos = format!("ACL SETUSER default {sign}publish");
        self.sentinels[sentinel].command(&hellos).await?;
        for server in 0..self.servers.len() {
            self.link(sentinel, server, is_informed).await?;
        }
        Ok(())
    }
}

fn service_url(sentinels: impl IntoIterator<Item = SocketAddr>) -> String {
    let hosts: Vec<_> = sentinels.into_iter().map(|it| it.to_string()).collect();
    format!("redis+sentinel://{}/locks", hosts.join(","))
}
