//! Faults of the instance that is the writer when they begin.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::{BoxFuture, join_all};
use testkit::{Port, Proxy, SqlServer};
use tokio::time::{Instant, sleep, timeout};

use super::sale::deliver;
use super::{Counter, DATABASE, StockWorld};
use crate::faults::Fault;
use crate::faults::client::{How as MemberHow, Member, MemberFault};
use crate::faults::link::{Link, LinkFault, Trouble};
use crate::faults::node::Node;
use crate::record::Record;

/// How long an election may take. The lease of a dead writer lasts ten seconds.
const ELECTION: Duration = Duration::from_secs(30);

/// How long a lock node may take to name the holder, and a delivery to be booked before its fault
/// ends.
const MOMENT: Duration = Duration::from_millis(700);

/// How long a writer that is far from the database may keep its role.
const HAND_OVER: Duration = Duration::from_secs(15);

/// The units of a delivery. They sell out before the next fault.
const DELIVERY: u64 = 20;

/// The connections of an instance that can fail.
#[derive(Debug)]
pub(crate) struct Linked {
    port: Port,
    from_instances: Arc<Link>,
    to_database: Arc<Link>,
}

impl Linked {
    pub(super) async fn new(name: &str, database: &SqlServer) -> anyhow::Result<Self> {
        let port = Port::draw()?;
        let link = async |name, upstream| {
            let proxy = Proxy::start(upstream).await;
            Arc::new(Link { name, proxy })
        };
        Ok(Self {
            from_instances: link(format!("instances to {name}"), port.addr()).await,
            to_database: link(format!("{name} to database"), database.addr()).await,
            port,
        })
    }

    pub(super) fn settings(&self) -> [(&'static str, String); 3] {
        let database = self.to_database.proxy.addr();
        [
            ("STOCK_BIND", self.port.addr().to_string()),
            ("STOCK_ADVERTISE", self.advertised()),
            (
                "DATABASE_URL",
                format!("mysql://root@{database}/{DATABASE}"),
            ),
        ]
    }

    fn advertised(&self) -> String {
        self.from_instances.proxy.addr().to_string()
    }
}

/// The kind of fault.
#[derive(Debug, Clone, Copy)]
pub(crate) enum How {
    Killed,
    Frozen,
    ShutDown,
    CutOffFromInstances,
    CutOffFromDatabase,
    /// The writer must hand over. The fault's planned time begins after that.
    FarFromDatabase,
}

/// When units arrive at another instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Restock {
    /// The fault meets a running sale.
    Before,
    /// The other instances refuse buyers during the fault. The writer comes back to new units, and
    /// to the forwarded messages of these requests.
    AtTheEnd,
}

/// A fault of the present writer.
pub(crate) struct WriterFault {
    how: How,
    restock: Restock,
    nodes: Vec<Arc<Node>>,
    database: Arc<SqlServer>,
    members: Vec<Arc<Member>>,
    linked: Vec<Arc<Linked>>,
    counters: Arc<[Counter]>,
    record: Arc<Record>,
    /// The index of the writer, once it was found.
    writer: OnceLock<usize>,
}

impl WriterFault {
    pub(crate) fn new(world: &StockWorld, how: How, restock: Restock) -> Self {
        Self {
            how,
            restock,
            nodes: world.nodes.nodes.clone(),
            database: world.database.clone(),
            members: world.instances.clone(),
            linked: world.linked.clone(),
            counters: world.counters.clone(),
            record: world.record.clone(),
            writer: OnceLock::new(),
        }
    }

    /// The running instance that a majority of lock nodes names, if there is one.
    async fn find_writer(&self) -> anyhow::Result<Option<usize>> {
        let shop = "SELECT number FROM stock_facts WHERE name = 'shop'";
        let Some(Some(shop)) = self.database.query(DATABASE, shop).await?.concat().pop() else {
            return Ok(None);
        };
        let key = format!("lock:product_stock:writer:{shop}");
        let command = ["GET", &key];
        let values = self
            .nodes
            .iter()
            .map(|node| timeout(MOMENT, node.server.command(&command)));
        let values: Vec<_> = join_all(values)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .collect();
        for (index, linked) in self.linked.iter().enumerate() {
            let newest = format!(
                "SELECT public_key FROM stock_instances WHERE address = '{}' ORDER BY renewed_at DESC LIMIT 1",
                linked.advertised()
            );
            let rows = self.database.query(DATABASE, &newest).await?;
            for name in rows.concat().into_iter().flatten() {
                let votes = values
                    .iter()
                    .filter(|it| it.text().is_some_and(|it| it.contains(&name)));
                if 2 * votes.count() > self.nodes.len() {
                    return Ok(Some(index));
                }
            }
        }
        Ok(None)
    }

    fn fault_of(&self, writer: usize) -> Box<dyn Fault> {
        let of_member = |how| {
            let member = self.members[writer].clone();
            Box::new(MemberFault { member, how })
        };
        let of_link = |link: &Arc<Link>, trouble| {
            let links = vec![link.clone()];
            Box::new(LinkFault { links, trouble })
        };
        let Linked {
            from_instances,
            to_database,
            ..
        } = &*self.linked[writer];
        match self.how {
            How::Killed => of_member(MemberHow::Kill),
            How::Frozen => of_member(MemberHow::Pause),
            How::ShutDown => of_member(MemberHow::Restart),
            How::CutOffFromInstances => of_link(from_instances, Trouble::BlackHole),
            How::CutOffFromDatabase => of_link(to_database, Trouble::BlackHole),
            How::FarFromDatabase => of_link(to_database, Trouble::Slow(Duration::from_millis(50))),
        }
    }

    async fn expect_hand_over(&self, writer: usize) -> anyhow::Result<()> {
        let began = Instant::now();
        while self
            .find_writer()
            .await?
            .is_none_or(|found| found == writer)
        {
            if began.elapsed() > HAND_OVER {
                self.record.broke(format!(
                    "the slow writer has not handed over within {HAND_OVER:?}"
                ));
                return Ok(());
            }
            sleep(Duration::from_millis(100)).await;
        }
        self.record.note(format!(
            "the slow writer handed over after {:.1?}",
            began.elapsed()
        ));
        Ok(())
    }

    fn delivery(&self, beside: usize) -> impl Future<Output = ()> + use<> {
        let other = (beside + 1) % self.counters.len();
        deliver(DELIVERY, other, self.counters.clone(), self.record.clone())
    }
}

impl Fault for WriterFault {
    fn name(&self) -> String {
        match self.writer.get() {
            Some(writer) => format!("the writer: {}", self.fault_of(*writer).name()),
            None => format!("the writer: {:?}", self.how),
        }
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            let until = Instant::now() + ELECTION;
            let writer = loop {
                if let Some(writer) = self.find_writer().await? {
                    break *self.writer.get_or_init(|| writer);
                }
                ensure!(Instant::now() < until, "no writer was elected");
                sleep(Duration::from_millis(20)).await;
            };
            if self.restock == Restock::Before {
                self.delivery(writer).await;
            }
            self.fault_of(writer).inject().await?;
            if matches!(self.how, How::FarFromDatabase) {
                self.expect_hand_over(writer).await?;
            }
            Ok(())
        })
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            let writer = *self.writer.get().context("it was not injected")?;
            let fault = self.fault_of(writer);
            if self.restock == Restock::Before {
                return fault.undo().await;
            }
            // The delivery waits for the end of the fault if the writer has the row locked.
            let mut delivery = Box::pin(self.delivery(writer));
            let is_booked = timeout(MOMENT, &mut delivery).await.is_ok();
            fault.undo().await?;
            if !is_booked {
                delivery.await;
            }
            Ok(())
        })
    }
}

impl std::fmt::Debug for WriterFault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name())
    }
}
