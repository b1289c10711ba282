//! A turn of one contender in one scene: creates records, starts instances, measures, and checks
//! the result.

mod deployment;
mod growing_carts;

use std::fmt;
use std::time::Duration;

use testkit::RedisServer;
use testkit::measure::Measure;

use self::deployment::Deployment;
use crate::arguments::Arguments;
use crate::baskets::{Baskets, Shape};
use crate::contender::Contender;
use crate::count;
use crate::database::Database;
use crate::load;
use crate::measures::{
    FAILED, FEED_P99, LEAST, MEAN, MEMORY, ORDER_TRIPS, P50, P90, P99, PAYMENT_TRIPS, PROCESSOR,
    RATE,
};
use crate::plan::Plan;
use crate::scene::{Asks, Scene};
use crate::tally::Tally;

/// The settings of a turn.
#[derive(Clone, Copy)]
pub(crate) struct Turn<'a> {
    pub(crate) arguments: &'a Arguments,
    pub(crate) database: &'a Database,
    pub(crate) nodes: &'a [RedisServer],
    pub(crate) scene: Scene,
    pub(crate) contender: Contender,
    /// The connections of each instance, unless it has the default.
    pub(crate) pool: Option<u32>,
    /// The time after the warm-up.
    pub(crate) length: Duration,
}

/// The result of a turn.
pub(crate) struct Outcome {
    pub(crate) rate: f64,
    pub(crate) figures: Vec<(Measure, f64)>,
    all: Tally,
}

impl Turn<'_> {
    /// Runs the turn, and compares the responses with the database.
    pub(crate) async fn run(&self) -> anyhow::Result<Outcome> {
        let history = self.arguments.orders.clone().unwrap_or_default();
        let records = match self.scene.shape {
            Shape::History => history.articles(),
            _ => self.scene.records,
        };
        let variants = self.database.new_articles(records).await?;
        let plan = Plan {
            scene: self.scene,
            baskets: Baskets::new(self.scene.shape, variants.len(), &history)?,
            variants: variants.clone(),
            length: self.length,
        };
        let outcome = match self.scene.asks {
            Asks::GrowingCarts => self.grow_carts(&plan, &history).await,
            _ => self.serve(plan).await.map(|tallies| self.outcome(tallies)),
        };
        self.database.forget_lock_nodes().await?;
        let outcome = outcome?;
        count::reconcile(self.database, &self.scene, &variants, &outcome.all).await?;
        Ok(outcome)
    }

    /// Returns a tally for each instance.
    async fn serve(&self, plan: Plan) -> anyhow::Result<Vec<Tally>> {
        let deployment = Deployment::start(self).await?;
        deployment
            .elect_writer_that_will_fail(plan.variants[0])
            .await?;
        let load = load::run(deployment.targets(), plan);
        let (tallies, ()) = tokio::try_join!(load, deployment.make_writer_fail())?;
        deployment.stop().await?;
        Ok(tallies)
    }

    fn outcome(&self, tallies: Vec<Tally>) -> Outcome {
        let instances = tallies.len() as f64;
        let served = tallies.iter().map(|tally| tally.served);
        let least = served.fold(f64::INFINITY, f64::min);
        let mut all = Tally::default();
        tallies.into_iter().for_each(|tally| all.add(tally));
        let rate = all.served / self.length.as_secs_f64();
        let mut figures = vec![
            (RATE, rate),
            (MEAN, all.times.mean()),
            (P50, all.times.percentile(50)),
            (P90, all.times.percentile(90)),
            (P99, all.times.percentile(99)),
            (FAILED, all.failed as f64),
            (LEAST, least * instances / all.served),
            (FEED_P99, all.feed_delays.percentile(99)),
        ];
        if let Some(memory) = all.peak_memory {
            figures.push((PROCESSOR, all.processor.as_secs_f64() / all.served));
            figures.push((MEMORY, memory as f64));
        }
        if let Some(distance) = self.scene.distance.filter(|_| self.scene.clients == 1) {
            let both = all.times.percentile(50) / distance.as_secs_f64();
            let payment = all.payments.percentile(50) / distance.as_secs_f64();
            figures.extend([(ORDER_TRIPS, both - payment), (PAYMENT_TRIPS, payment)]);
        }
        Outcome { rate, figures, all }
    }
}

impl fmt::Display for Turn<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.scene.name, self.contender.name())?;
        match self.pool {
            Some(pool) => write!(f, " with {pool} connections"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.0} a second", self.rate)?;
        match &self.all.error {
            Some(error) => write!(f, ", {} failed, the first with: {error}", self.all.failed),
            None => Ok(()),
        }
    }
}
