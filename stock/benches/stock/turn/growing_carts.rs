//! The turn in which buyers send their whole cart after each item.
//!
//! It places a fixed list of orders, however long that takes. The cost of such an order grows with
//! the square of its size, so contenders can only be compared on the very same orders.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use testkit::measure::{Measure, Usage};

use super::deployment::Deployment;
use super::{Outcome, Turn};
use crate::baskets::History;
use crate::connection::Connection;
use crate::database::spending::Spending;
use crate::load::Target;
use crate::measures::{
    BINARY_LOG, BOTH_PROCESSORS, DATABASE_PROCESSOR, ENTRIES, FAILED, PROCESSOR, RATE,
};
use crate::plan::Plan;
use crate::request::Checkout;
use crate::tally::Tally;

/// How many orders are taken from the beginning of the history.
const ORDERS: usize = 100;

impl Turn<'_> {
    pub(super) async fn grow_carts(
        &self,
        plan: &Plan,
        history: &History,
    ) -> anyhow::Result<Outcome> {
        let orders = &history.orders()[..history.orders().len().min(ORDERS)];
        let deployment = Deployment::start(self).await?;
        let target = deployment
            .targets()
            .pop()
            .context("the scene has no instance")?;
        let instance_time = || Some(Usage::of(target.process)?.processor);

        let (database_before, instance_before) = (self.database.spending().await?, instance_time());
        let began = Instant::now();
        let all = place_orders(target, plan, orders).await?;
        let rate = all.served / began.elapsed().as_secs_f64();
        let instance = time_between(instance_before, instance_time());
        let database_after = self.database.spending().await?;
        deployment.stop().await?;

        let mut figures = vec![(RATE, rate), (FAILED, all.failed as f64)];
        for (measure, total) in costs(instance, &database_before, &database_after) {
            figures.extend(total.map(|total| (measure, total / all.served)));
        }
        Ok(Outcome { rate, figures, all })
    }
}

/// Each of the scene's clients takes the next order as soon as it has paid its last one.
async fn place_orders(target: Target, plan: &Plan, orders: &[Vec<usize>]) -> anyhow::Result<Tally> {
    let waiting = RefCell::new(orders.iter());
    let next_order = || waiting.borrow_mut().next();
    let client = async |_| {
        let mut connection = Connection::open(target.address).await?;
        let mut tally = Tally::default();
        while let Some(articles) = next_order() {
            let checkout = Checkout::new(plan, articles);
            for count in 1..=articles.len() {
                let (status, body) = connection.ask(&checkout.cart(count)).await?;
                tally.count_response(status, body, 1);
            }
            let (status, body) = connection.ask(&checkout.payment()).await?;
            if tally.count_response(status, body, articles.len() as u64) {
                tally.served += 1.0;
            }
        }
        anyhow::Ok(tally)
    };
    let mut all = Tally::default();
    for tally in try_join_all((0..plan.scene.clients).map(client)).await? {
        all.add(tally);
    }
    Ok(all)
}

/// What all orders have cost together, as far as it could be measured.
fn costs(
    instance: Option<f64>,
    before: &Spending,
    after: &Spending,
) -> [(Measure, Option<f64>); 5] {
    let database = time_between(before.processor, after.processor);
    let growth =
        |before: Option<u64>, after: Option<u64>| Some(after?.checked_sub(before?)? as f64);
    [
        (PROCESSOR, instance),
        (DATABASE_PROCESSOR, database),
        (
            BOTH_PROCESSORS,
            instance.zip(database).map(|(one, other)| one + other),
        ),
        (BINARY_LOG, growth(before.binary_log, after.binary_log)),
        (ENTRIES, growth(Some(before.entries), Some(after.entries))),
    ]
}

/// The seconds of processor time between two readings.
fn time_between(before: Option<Duration>, after: Option<Duration>) -> Option<f64> {
    Some(after?.saturating_sub(before?).as_secs_f64())
}
