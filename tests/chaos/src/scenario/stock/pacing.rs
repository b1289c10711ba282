//! Carries out a plan so that each fault meets working instances.
//!
//! A restart of the database can take longer than the planned pause. At their planned times, all
//! later faults would follow each other at once, and none would meet a transaction.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::invariants::recovery::work_until;
use crate::plan::{self, Step};
use crate::record::Record;

/// Carries out one step at a time. The planned pause before a step begins when an operation has
/// succeeded again.
///
/// That delays the plan. So a fault that would last beyond `until` is left out, unless it is the
/// first of its name.
pub(super) async fn carry_out(
    mut steps: Vec<Step>,
    until: Instant,
    record: &Arc<Record>,
) -> anyhow::Result<()> {
    steps.sort_by_key(|step| step.at);
    let mut previous_end = Duration::ZERO;
    let mut names = BTreeSet::new();
    let mut left_out = 0;
    for step in steps {
        let pause = step.at.saturating_sub(previous_end);
        previous_end = previous_end.max(step.at + step.lasts);
        let is_first = names.insert(step.fault.name());
        if !is_first && Instant::now() + pause + step.lasts > until {
            left_out += 1;
            continue;
        }
        work_until(Instant::now(), record).await;
        plan::carry_out(vec![Step { at: pause, ..step }], record).await?;
    }
    if left_out > 0 {
        record.note(format!(
            "{left_out} repeats of faults did not fit into the round"
        ));
    }
    Ok(())
}
