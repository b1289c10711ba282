//! A turn of one contender in one scene: creates records, starts instances, measures, and checks the result.

use std::fmt;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::try_join_all;

use super::child::Instance;
use super::contender::Contender;
use super::database::{Database, PLENTY};
use super::orders::{Orders, Record};
use super::plan::{DRAIN, Plan, WARM_UP};
use super::scene::{Asks, Scene};
use super::times::Times;
use super::{count, load, unit_rows};

/// The settings of a turn.
pub(super) struct Turn<'a> {
    pub(super) plan: &'a Plan,
    pub(super) scene: Scene,
    pub(super) contender: Contender,
}

impl Turn<'_> {
    /// Runs the turn, and compares the answers with the database.
    pub(super) async fn run(&self, database: &Database) -> anyhow::Result<Measured> {
        let orders = self.orders(database).await?;
        let measured = self.rush(database, &orders).await?;
        if self.scene.load == 0 {
            return Ok(measured);
        }
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a rate is small and not negative"
        )]
        let arrivals = measured.rate as u64 * self.scene.load / 100 / self.scene.instances as u64;
        self.rush(
            database,
            &Orders {
                arrivals,
                ..self.orders(database).await?
            },
        )
        .await
    }

    async fn rush(&self, database: &Database, orders: &Orders) -> anyhow::Result<Measured> {
        let place = || format!("{} in scene `{}`", self.contender, self.scene);
        let records = if self.scene.http {
            let record = load::measure(orders).await;
            database.forget_lock_nodes().await?;
            vec![record.with_context(place)?]
        } else {
            self.in_instances(orders).await.with_context(place)?
        };
        if self.contender != Contender::BareAxum {
            let reconciled = count::reconcile(database, orders, &records).await;
            reconciled.with_context(place)?;
        }
        Ok(Measured::new(&records, self.plan.length(self.scene)))
    }

    /// Lets clients call the library, in processes of their own.
    async fn in_instances(&self, orders: &Orders) -> anyhow::Result<Vec<Record>> {
        let starting = (0..self.scene.instances).map(|_| Instance::start(orders));
        let mut instances = try_join_all(starting).await?;
        for (instance, _) in &mut instances {
            instance.go().await?;
        }
        let work = WARM_UP + self.plan.length(self.scene) + DRAIN;
        let instances = instances.into_iter();
        try_join_all(instances.map(|(instance, _)| instance.record(work))).await
    }

    /// Creates the records, and the orders for the instances.
    async fn orders(&self, database: &Database) -> anyhow::Result<Orders> {
        let units = if self.scene.asks == Asks::SoldOut {
            0
        } else {
            PLENTY
        };
        let variants = database.new_records(self.scene.records, units).await?;
        if self.contender == Contender::UnitRows {
            unit_rows::make(
                database,
                variants[0],
                WARM_UP + self.plan.length(self.scene),
            )
            .await?;
        }
        let millis =
            |time: std::time::Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Ok(Orders {
            database: self.plan.database.clone(),
            nodes: self.plan.nodes.clone(),
            redis: self.plan.redis.clone(),
            contender: self.contender,
            scene: self.scene,
            lag_ms: if self.scene.behind {
                millis(WARM_UP + self.plan.length(self.scene))
            } else {
                0
            },
            variants,
            arrivals: 0,
            clients: self.scene.clients_in_each(self.plan.clients),
            warm_up_ms: millis(WARM_UP),
            measured_ms: millis(self.plan.length(self.scene)),
        })
    }
}

/// The result of a turn.
#[derive(Debug, Clone, serde::Serialize)]
pub(super) struct Measured {
    /// Answered requests a second, over all instances.
    pub(super) rate: f64,
    /// Half of the requests took no longer, in milliseconds.
    pub(super) p50: f64,
    /// 99 of 100 requests took no longer, in milliseconds.
    pub(super) p99: f64,
    /// The smallest share of an instance, relative to an equal share.
    pub(super) least_share: f64,
    /// How long the database needed afterwards to get all orders, in seconds.
    pub(super) drained: f64,
    /// Requests a second, from the beginning until the database had all of them.
    pub(super) sustained: f64,
    /// The processor time of the service for a request, in microseconds. Only over HTTP.
    pub(super) processor: Option<f64>,
    /// The most memory of the service, in megabytes. Only over HTTP.
    pub(super) memory: Option<f64>,
    /// Failed requests.
    pub(super) failed: u64,
    /// The error of the first one.
    pub(super) error: Option<String>,
}

impl Measured {
    fn new(records: &[Record], measured: Duration) -> Self {
        let mut times = Times::new();
        records.iter().for_each(|record| times.add(&record.times));
        let least = records
            .iter()
            .map(|record| record.times.count())
            .min()
            .unwrap_or_default();
        let even = number(times.count()) / number(records.len() as u64);
        let drained = records
            .iter()
            .map(|record| Duration::from_millis(record.drained_ms))
            .max()
            .unwrap_or_default();
        let done = records.iter().map(|record| record.done).sum();
        let usage = records.iter().find_map(|record| record.usage);
        Self {
            rate: number(times.count()) / measured.as_secs_f64(),
            p50: times.percentile(50.0),
            p99: times.percentile(99.0),
            least_share: if even > 0.0 {
                number(least) / even
            } else {
                0.0
            },
            drained: drained.as_secs_f64(),
            sustained: number(done) / (WARM_UP + measured + drained).as_secs_f64(),
            processor: usage.map(|it| it.processor.as_secs_f64() * 1e6 / number(times.count())),
            memory: usage.map(|it| number(it.peak_memory) / 1e6),
            failed: records.iter().map(|record| record.failed).sum(),
            error: records.iter().find_map(|record| record.error.clone()),
        }
    }
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:.0}/s, p50 {:.1} ms, p99 {:.1} ms",
            self.rate, self.p50, self.p99
        )?;
        if let Some(processor) = self.processor {
            write!(f, ", {processor:.1} µs in the service")?;
        }
        match &self.error {
            Some(error) => write!(f, ", {} failed, the first with: {error}", self.failed),
            None => Ok(()),
        }
    }
}

#[allow(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn number(count: u64) -> f64 {
    count as f64
}
