//! The plans in which the lock nodes lose their quorum.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use super::SECOND;
use crate::clock::{Nanos, nanos, now};
use crate::faults::Fault;
use crate::faults::client::{How, MemberFault};
use crate::faults::node::QuorumLoss;
use crate::invariants::payments::is_taken_in;
use crate::plan::Step;
use crate::record::Record;
use crate::scenario::stock::StockWorld;

/// How much longer than planned an outage waits for a payment.
const EXTENSION: Duration = Duration::from_secs(20);

/// The quorum is gone from the first half second, and returns `healthy` before the end.
pub(super) fn outage(world: &StockWorld, length: Duration, healthy: Duration) -> Step {
    let at = SECOND / 2;
    Step {
        lane: 1,
        at,
        lasts: length.saturating_sub(at + healthy),
        fault: Box::new(QuorumLoss::new(&world.nodes.nodes)),
    }
}

/// Early in the outage, one instance is paused for long enough that the other takes over its work.
pub(super) fn plan(world: &StockWorld, seed: u64, length: Duration) -> Vec<Step> {
    let paused = MemberFault {
        member: world.instances[usize::from(seed % 2 == 1)].clone(),
        how: How::Pause,
    };
    let pause = Step {
        lane: 0,
        at: 2 * SECOND,
        lasts: SECOND,
        fault: Box::new(paused),
    };
    let planned = outage(world, length, SECOND);
    let fault = Box::new(UntilPaid {
        loss: planned.fault,
        planned: planned.lasts,
        record: world.record.clone(),
        halfway: OnceLock::new(),
    });
    vec![Step { fault, ..planned }, pause]
}

/// An outage that goes on until a payment has been taken, which can take seconds on a busy machine.
#[derive(Debug)]
struct UntilPaid {
    loss: Box<dyn Fault>,
    planned: Duration,
    record: Arc<Record>,
    /// The middle of the planned outage. Payments count from then on.
    halfway: OnceLock<Nanos>,
}

impl Fault for UntilPaid {
    fn name(&self) -> String {
        self.loss.name()
    }

    fn inject(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        self.halfway.get_or_init(|| now() + nanos(self.planned / 2));
        self.loss.inject()
    }

    fn undo(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async {
            let halfway = *self.halfway.get().context("the outage has not begun")?;
            let is_paid = || self.record.has_op(|op| is_taken_in(op, &(halfway..now())));
            // If no payment comes, the invariant reports it.
            let limit = Instant::now() + EXTENSION;
            while !is_paid() && Instant::now() < limit {
                sleep(SECOND / 20).await;
            }
            self.record.without_quorum(halfway..now());
            self.loss.undo().await
        })
    }
}
