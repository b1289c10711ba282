//! Counts the requests that instances forward to the writer. A writer must be elected before the
//! first fault, and again after the last one, because the lock nodes have a quorum at both times.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Counter, total};
use crate::record::Record;

/// The requests that an instance has received from the others.
const RECEIVED: &str = r#"stock_forwarded_total{direction="received"}"#;

/// How long an election may take. Restarted nodes do not vote at first, and a writer that has
/// resigned waits.
const ELECTION: Duration = Duration::from_secs(15);

/// The count of forwarded requests, from the time before the first fault.
pub(super) struct Forwarding {
    before_faults: f64,
}

impl Forwarding {
    /// Waits for the first forwarded request, so that the faults meet an elected writer.
    pub(super) async fn begin(counters: &[Counter], record: &Record) -> anyhow::Result<Self> {
        let before_faults = wait_for_more(0.0, counters).await?;
        if before_faults == 0.0 {
            record.broke(format!(
                "no request was forwarded in the {ELECTION:?} before the first fault"
            ));
        }
        Ok(Self { before_faults })
    }

    /// Waits for another forwarded request, and adds the counts to the report. Call it after the
    /// last fault.
    pub(super) async fn end(self, counters: &[Counter], record: &Record) -> anyhow::Result<()> {
        let until_last_fault = total(counters, RECEIVED).await?;
        let all = wait_for_more(until_last_fault, counters).await?;
        if all <= until_last_fault {
            record.broke(format!(
                "no request was forwarded in the {ELECTION:?} after the last fault"
            ));
        }
        let during_faults = until_last_fault - self.before_faults;
        record.note(format!(
            "{all} requests were forwarded to the writer, {during_faults} of them between the first fault and the last"
        ));
        Ok(())
    }
}

/// Returns the count as soon as it exceeds `count`, or after the time of an election.
async fn wait_for_more(count: f64, counters: &[Counter]) -> anyhow::Result<f64> {
    let until = Instant::now() + ELECTION;
    loop {
        let received = total(counters, RECEIVED).await?;
        if received > count || Instant::now() > until {
            return Ok(received);
        }
        sleep(Duration::from_millis(50)).await;
    }
}
