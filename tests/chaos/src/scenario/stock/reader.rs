//! A product page, which reads records through the cache of one service.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::Counter;
use crate::record::Record;
use crate::requests::{Levels, Outcome, Question};

/// How long the page waits for a response.
const TIMEOUT: Duration = Duration::from_secs(2);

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
