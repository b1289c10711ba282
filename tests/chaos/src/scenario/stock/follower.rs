//! A consumer of the change feed, which reads from one service after another.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::Counter;
use crate::record::Record;
use crate::requests::Key;

/// Reads all changes for ever. Each record must begin with version 0, and no change may be missing
/// or come twice.
pub(super) async fn follow(counters: Arc<[Counter]>, record: Arc<Record>) {
    let (mut cursor, mut next) = ("0".to_owned(), BTreeMap::new());
    for counter in counters.iter().cycle() {
        let Ok(changes) = counter.changes(&cursor).await else {
            sleep(Duration::from_millis(20)).await;
            continue;
        };
        for change in changes.items {
            let key = Key {
                variant: change.variant_id,
                warehouse: change.warehouse_id,
            };
            let expected = next.entry(key).or_insert(0);
            if change.version != *expected {
                let version = change.version;
                record.broke(format!(
                    "a consumer got version {version} of {key} in the place of {expected}"
                ));
            }
            *expected = change.version + 1;
        }
        cursor = changes.next_cursor;
    }
}
