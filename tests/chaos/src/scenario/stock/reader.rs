//! A product page, which reads records through the cache of one service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Counter, DATABASE, StockWorld};
use crate::record::Record;
use crate::record::stock::stored;
use crate::requests::{Levels, Outcome, Question};

/// How long the page waits for a response.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How long a page may lack a commit.
const MAX_STALENESS: Duration = Duration::from_secs(3);

/// Reads the variants in turn, for ever. A cached record may be stale, but never older than in an
/// earlier read.
///
/// NOTE: the service must not be restarted, because the promise holds for one process.
pub(super) async fn read(counter: Counter, variants: u64, record: Arc<Record>) {
    let mut newest = BTreeMap::new();
    for variant in (1..=variants).cycle() {
        sleep(Duration::from_millis(30)).await;
        let outcome = counter.ask(Question::Read { variant }, TIMEOUT).await;
        let Ok(Outcome::Done { records }) = outcome else {
            continue;
        };
        for Levels { key, version, .. } in records {
            if let Some(earlier) = newest.insert(key, version)
                && version < earlier
            {
                record.broke(format!(
                    "a cache returned version {version} of {key} after version {earlier}"
                ));
            }
        }
    }
}

/// Checks that the pages of every instance catch up with the database.
pub(super) async fn check_pages_at_rest(world: &StockWorld) -> anyhow::Result<()> {
    let committed = stored(&world.database, DATABASE, 0).await?;
    let until = Instant::now() + MAX_STALENESS;
    for counter in world.counters.iter() {
        for row in &committed {
            while shown_version(counter, row.key.variant).await < Some(row.version) {
                if Instant::now() > until {
                    world.record.broke(format!(
                        "a page lacks version {} of {} after {MAX_STALENESS:?}",
                        row.version, row.key
                    ));
                    return Ok(());
                }
                sleep(Duration::from_millis(30)).await;
            }
        }
    }
    Ok(())
}

async fn shown_version(counter: &Counter, variant: u64) -> Option<u64> {
    match counter.ask(Question::Read { variant }, TIMEOUT).await {
        Ok(Outcome::Done { records }) => records.first().map(|levels| levels.version),
        _ => None,
    }
}
