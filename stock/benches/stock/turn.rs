//! A turn of one contender in one scene: creates records, starts instances, measures, and checks the result.

use anyhow::Context;
use futures_util::future::try_join_all;

use super::baskets::Shape;
use super::child::Instance;
use super::contender::Contender;
use super::database::{Database, PLENTY, new_articles};
use super::measured::Measured;
use super::orders::{Orders, Record};
use super::plan::{DRAIN, Plan, warm_up};
use super::scene::{Asks, Scene};
use super::{STOCK, count, load, unit_rows};

/// The settings of a turn.
pub(super) struct Turn<'a> {
    pub(super) plan: &'a Plan,
    pub(super) scene: Scene,
    pub(super) contender: Contender,
    /// The size of each instance's pool, unless it is the default.
    pub(super) connections: Option<u32>,
}

impl Turn<'_> {
    /// Runs the turn, and compares the answers with the database.
    pub(super) async fn run(&self, database: &Database) -> anyhow::Result<Measured> {
        let orders = &self.orders(database).await?;
        let place = || format!("{} in scene `{}`", self.contender, self.scene);
        let records = if self.scene.http {
            let records = load::measure(orders).await;
            database.forget_lock_nodes().await?;
            records.with_context(place)?
        } else {
            self.in_instances(orders).await.with_context(place)?
        };
        if self.contender != Contender::BareAxum {
            let reconciled = count::reconcile(database, orders, &records).await;
            reconciled.with_context(place)?;
        }
        Ok(Measured::new(
            &records,
            self.scene,
            self.plan.length(self.scene),
        ))
    }

    /// Lets clients call the library, in processes of their own.
    async fn in_instances(&self, orders: &Orders) -> anyhow::Result<Vec<Record>> {
        let starting = (0..self.scene.instances).map(|_| Instance::start(orders));
        let mut instances = try_join_all(starting).await?;
        for (instance, _) in &mut instances {
            instance.go().await?;
        }
        let work = warm_up(self.scene) + self.plan.length(self.scene) + DRAIN;
        let instances = instances.into_iter();
        try_join_all(instances.map(|(instance, _)| instance.record(work))).await
    }

    /// Creates the records. Returns their variants.
    async fn new_records(&self, database: &Database) -> anyhow::Result<Vec<u64>> {
        if self.scene.shape == Shape::History {
            return new_articles(&self.plan.database, self.plan.history.articles()).await;
        }
        if self.scene.is_shop() {
            return new_articles(&self.plan.database, self.scene.records).await;
        }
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
                warm_up(self.scene) + self.plan.length(self.scene),
            )
            .await?;
        }
        Ok(variants)
    }

    /// Creates the records, and the orders for the instances.
    async fn orders(&self, database: &Database) -> anyhow::Result<Orders> {
        let variants = self.new_records(database).await?;
        let program = match &self.plan.baseline {
            Some(baseline) if self.contender == Contender::Baseline => baseline.clone(),
            _ => STOCK.into(),
        };
        let millis =
            |time: std::time::Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Ok(Orders {
            database: self.plan.database.clone(),
            nodes: self.plan.nodes.clone(),
            redis: self.plan.redis.clone(),
            contender: self.contender,
            program,
            scene: self.scene,
            lag_ms: if self.scene.behind {
                millis(warm_up(self.scene) + self.plan.length(self.scene))
            } else {
                0
            },
            variants,
            history: self.plan.history.clone(),
            connections: self.connections,
            clients: self.scene.clients_in_each(self.plan.clients),
            warm_up_ms: millis(warm_up(self.scene)),
            measured_ms: millis(self.plan.length(self.scene)),
        })
    }
}
