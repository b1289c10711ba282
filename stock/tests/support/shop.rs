//! The servers and instances of a shop, and buyers who keep a record hot.

use std::sync::Arc;

use futures_util::future::join_all;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection as _, Executor as _, MySqlConnection};
use testkit::{Port, Proxy, RedisServer, SqlDatabase, SqlServer, eventually};
use tokio_util::task::AbortOnDropHandle;

use crate::support::backends::locks;
use crate::support::program::Service;
use crate::support::service::{Client, READY};

/// The token of all instances.
pub(crate) const ADMIN: &str = "for-the-warehouse";

pub(crate) const SENT: &str = r#"stock_forwarded_total{direction="sent"}"#;
pub(crate) const RECEIVED: &str = r#"stock_forwarded_total{direction="received"}"#;

/// How many requests have entered a transaction of an instance.
pub(crate) const BEGUN: &str = r#"stock_wait_seconds_count{repository="redlock"}"#;

/// A database and its lock nodes.
pub(crate) struct Shop {
    pub(crate) nodes: Arc<Vec<RedisServer>>,
    pub(crate) database: SqlDatabase,
}

/// A running `stock serve`, and a client with the admin's token.
pub(crate) struct Instance {
    pub(crate) service: Service,
    pub(crate) client: Client,
}

impl Shop {
    pub(crate) async fn open() -> Self {
        let (nodes, database) = tokio::join!(RedisServer::fleet(3), SqlDatabase::shared());
        Self {
            nodes: Arc::new(nodes.unwrap()),
            database: database.unwrap(),
        }
    }

    /// A shop for a test that uses the global locks or the users of its database server.
    pub(crate) async fn on_own_server() -> Self {
        let (nodes, server) = tokio::join!(RedisServer::fleet(3), SqlServer::start());
        Self {
            nodes: Arc::new(nodes.unwrap()),
            database: SqlDatabase::on(server.unwrap()).await.unwrap(),
        }
    }

    /// Another shop on the same lock nodes.
    pub(crate) async fn neighbour(&self) -> Self {
        Self {
            nodes: self.nodes.clone(),
            database: SqlDatabase::shared().await.unwrap(),
        }
    }

    /// Starts the program with these further settings.
    pub(crate) async fn serve(&self, settings: &[(&str, &str)]) -> Service {
        let nodes: Vec<_> = self.nodes.iter().map(RedisServer::url).collect();
        let nodes = nodes.join(",");
        let database = self.database.url();
        let common = [
            ("DATABASE_URL", &*database),
            ("REDLOCK_NODES", &*nodes),
            ("REDLOCK_RESTART_GUARD", "off"),
            ("STOCK_API_TOKEN", ADMIN),
            ("STOCK_HOSTS", "shop.example"),
            // On a busy machine, any request can be slow.
            ("RUST_LOG", "warn,stock::slow=off"),
        ];
        Service::start(&[&common, settings].concat()).await
    }

    /// The same, and waits until the instance is ready.
    pub(crate) async fn instance(&self, settings: &[(&str, &str)]) -> Instance {
        let service = self.serve(settings).await;
        let client = Client::new(service.url()).with_token(ADMIN);
        client.until_readyz_contains(READY).await;
        Instance { service, client }
    }

    /// Waits until this many instances are in the database. Returns their public keys.
    pub(crate) async fn registered(&self, count: usize) -> Vec<String> {
        let keys = async || {
            let rows = self
                .database
                .query("SELECT public_key FROM stock_instances");
            let rows = rows.await.unwrap().into_iter();
            rows.filter_map(|mut row| row.remove(0)).collect::<Vec<_>>()
        };
        eventually(async || keys().await.len() == count).await;
        keys().await
    }

    /// The first column of a query's first row, as a number.
    pub(crate) async fn number(&self, query: &str) -> Option<u64> {
        let rows = self.database.query(query).await.unwrap();
        Some(rows.first()?[0].as_ref()?.parse().unwrap())
    }

    pub(crate) async fn fact(&self, name: &str) -> Option<u64> {
        self.number(&format!(
            "SELECT number FROM stock_facts WHERE name = '{name}'"
        ))
        .await
    }

    /// The name of the writer's lease. `None` before the first election.
    pub(crate) async fn writer_lease(&self) -> Option<String> {
        Some(format!(
            "lock:product_stock:writer:{}",
            self.fact("shop").await?
        ))
    }

    /// The owner of the writer's lease.
    pub(crate) async fn writer(&self) -> Option<String> {
        let state = locks(&self.nodes)
            .watch(self.writer_lease().await?)
            .changed()
            .await;
        state.owner().map(str::to_owned)
    }

    /// Makes the transaction of this request wait after it has written its log entry.
    pub(crate) async fn gate(&self, request_id: &str) -> Gate {
        let name = self.database.name().to_owned();
        let mut connection = MySqlConnection::connect(&self.database.url())
            .await
            .unwrap();
        let setup = format!(
            "DO GET_LOCK('{name}', 0); CREATE TRIGGER gate AFTER INSERT ON product_stock_logs FOR EACH ROW
            SET @passed = IF(NEW.request_id = '{request_id}', GET_LOCK('{name}', 60), 0)"
        );
        connection.execute(AssertSqlSafe(setup)).await.unwrap();
        Gate { connection }
    }

    /// Waits until a transaction has reached the [gate](Self::gate).
    pub(crate) async fn until_at_gate(&self) {
        let waiting = "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND state = 'User lock'";
        eventually(async || self.number(waiting).await == Some(1)).await;
    }
}

pub(crate) struct Gate {
    connection: MySqlConnection,
}

impl Gate {
    pub(crate) async fn open(self) {
        self.connection.close().await.unwrap();
    }
}

/// A writer, and an instance that forwards to it. Variants 1 and 2 have 100 units each.
pub(crate) struct Pair {
    pub(crate) shop: Shop,
    pub(crate) writer: Instance,
    pub(crate) sender: Instance,
    /// Between the sender and the writer.
    pub(crate) link: Proxy,
    /// Keeps the writer in office, with requests for variant 3.
    pub(crate) writers_buyer: Option<AbortOnDropHandle<()>>,
}

impl Pair {
    pub(crate) async fn open() -> Self {
        Self::in_shop(Shop::open().await, &[], &[]).await
    }

    /// The same in this shop, with further settings for each of the two instances.
    pub(crate) async fn in_shop(
        shop: Shop,
        of_writer: &[(&str, &str)],
        of_sender: &[(&str, &str)],
    ) -> Self {
        let link = Proxy::start(Port::draw().unwrap().addr()).await;
        let advertise = link.addr().to_string();
        let settings = [("STOCK_ADVERTISE", &*advertise), ("STOCK_DRAIN", "60")];
        let writer = shop.instance(&[&settings, of_writer].concat()).await;
        let bound = writer.service.url().trim_start_matches("http://");
        link.lead_to(bound.parse().unwrap());
        for variant in 1..=3 {
            writer.client.make(variant, 100).await;
        }
        let writers_buyer = Some(keep_hot(&writer.client, 3));
        let name = shop.registered(1).await.remove(0);
        eventually(async || shop.writer().await.is_some_and(|it| it.ends_with(&name))).await;
        let sender = shop.instance(of_sender).await;
        Self {
            shop,
            writer,
            sender,
            link,
            writers_buyer,
        }
    }
}

/// Asks for too many units until the writer decides such requests. The record is busy then, for
/// some seconds.
pub(crate) async fn until_forwarded(sender: &Client, variant: u64) {
    let burst = async || {
        let too_many = || sender.change(variant, "lock", json!({"quantity": 1_000_000}));
        for rejected in join_all((0..16).map(|_| too_many())).await {
            rejected.is_problem(409, "insufficient_stock");
        }
    };
    eventually(async || {
        burst().await;
        let decided_here = figure(sender, BEGUN).await;
        burst().await;
        figure(sender, BEGUN).await == decided_here
    })
    .await;
}

/// One metric of an instance. Zero if it was never reported.
pub(crate) async fn figure(client: &Client, name: &str) -> f64 {
    let page = client.get("/metrics").await.ok();
    let mut lines = page.as_str().unwrap().lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.map_or(0.0, |value| value.parse().unwrap())
}

/// Asks for more units than a variant has, again and again, until the handle is dropped. So its
/// record stays hot, and does not change.
pub(crate) fn keep_hot(client: &Client, variant: u64) -> AbortOnDropHandle<()> {
    let client = client.clone();
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            let refused = client.change(variant, "lock", json!({"quantity": 1_000_000}));
            refused.await.is_problem(409, "insufficient_stock");
        }
    }))
}
