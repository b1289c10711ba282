//! The table `stock_facts`: single numbers that all instances share. Forwarding needs two of them:
//! the number of the shop, and the forwarding fence.
//!
//! A forwarded request carries the fence value that its sender knows, and commits only while the
//! fence still has that value. So by raising the fence, a sender cancels all its earlier requests,
//! wherever they are waiting.
//!
//! The writer checks the fence with a write, because only writes conflict between Galera nodes. The
//! check shares the round trip of the COMMIT, so a writer that hangs inside its transaction has no
//! lock on the fence. Only a failed check keeps the row locked, until the writer closes the
//! connection or the server ends its session.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sha2::{Digest as _, Sha256};

use super::db::row::Row;
use super::db::statement::{Sql, Statement};
use super::round_trip::RoundTrip;
use super::{DatabaseUrl, Store, StoreError, Transaction};
use crate::domain::operation::MAX_INTEGER;

const SELECT_FACT: Sql = Sql::portable("SELECT number FROM stock_facts WHERE name = ?");

const UPSERT_FACT: Sql = Sql {
    mysql: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON DUPLICATE KEY UPDATE number = ?",
    sqlite: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON CONFLICT DO UPDATE SET number = ?",
};

/// The start of the name for an imported list's digest. The digest of its records follows.
#[cfg(feature = "service")]
const LAST_LIST_FACT: &str = "list:";

const SHOP_NUMBER_FACT: &str = "shop";

/// A missing row counts as 0.
const FORWARDING_FENCE_FACT: &str = "forwarding_fence";

const INSERT_FACT: Sql = Sql::portable("INSERT INTO stock_facts (name, number) VALUES (?, ?)");

const INSERT_FACT_IF_MISSING: Sql = Sql {
    mysql: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON DUPLICATE KEY UPDATE number = number",
    sqlite: "INSERT INTO stock_facts (name, number) VALUES (?, ?) ON CONFLICT DO NOTHING",
};

const DELETE_FACT_WITH_VALUE: Sql =
    Sql::portable("DELETE FROM stock_facts WHERE name = ? AND number = ?");

/// Always changes the row. So its commit is durable, even if another sender has just raised the
/// fence.
const RAISE_FACT: Sql = Sql {
    mysql: "INSERT INTO stock_facts (name, number) VALUES (?, ?)
        ON DUPLICATE KEY UPDATE number = GREATEST(number + 1, ?)",
    sqlite: "INSERT INTO stock_facts (name, number) VALUES (?, ?)
        ON CONFLICT DO UPDATE SET number = MAX(number + 1, ?)",
};

impl Store {
    pub(super) async fn fact(&self, name: &str) -> Result<Option<u64>, StoreError> {
        Ok(self
            .query_rows(select_fact(name), parse_number)
            .await?
            .pop())
    }

    pub(super) async fn set_fact(&self, name: &str, number: u64) -> Result<(), StoreError> {
        self.execute_in_transaction(upsert_fact(name, number))
            .await
            .map(drop)
    }

    /// Notes the digest of the list that was last imported into these records.
    #[cfg(feature = "service")]
    pub(crate) async fn note_last_list(&self, records: u64, digest: u64) -> Result<(), StoreError> {
        self.set_fact(&format!("{LAST_LIST_FACT}{records}"), digest)
            .await
    }

    /// The digest of the list that was last imported into these records.
    #[cfg(feature = "service")]
    pub(crate) async fn last_list(&self, records: u64) -> Result<Option<u64>, StoreError> {
        self.fact(&format!("{LAST_LIST_FACT}{records}")).await
    }

    /// Commits a dummy change to test whether commits finish. A primary that has lost its replica
    /// or its majority accepts statements, but never finishes a commit. Later trials then time out
    /// waiting for the row lock, so they do not pile up on the server.
    pub(super) async fn trial_commit(&self) -> Result<(), StoreError> {
        // A new value each time gives the server something to commit.
        let value = rand::random::<u32>().into();
        self.execute_in_one_round_trip(upsert_fact("trial", value))
            .await
    }

    /// Returns a random number that distinguishes this database from those of other shops. The
    /// first call generates it. Also returns the quicker round trip of two reads, without the wait
    /// for a connection.
    pub(crate) async fn get_or_create_shop_number(&self) -> Result<(u64, RoundTrip), StoreError> {
        let mut session = self.reads.acquire_session().await?;
        // The first read is only timed.
        let read = || select_fact(SHOP_NUMBER_FACT);
        let (found, first) = RoundTrip::of(session.fetch_all(read())).await;
        found?;
        let (found, second) = RoundTrip::of(session.fetch_all(read())).await;
        let found = found?;
        let round_trip = first.quicker(second);
        session.return_to_pool();
        if let Some(row) = found.first() {
            return Ok((parse_number(row)?, round_trip));
        }
        let drawn = rand::random_range(1..=MAX_INTEGER);
        self.execute_in_transaction(insert_fact_if_missing(SHOP_NUMBER_FACT, drawn))
            .await?;
        let stored = self.fact(SHOP_NUMBER_FACT).await?;
        Ok((stored.unwrap_or(drawn), round_trip))
    }

    /// Deletes the number of the shop, unless another instance has replaced it already.
    pub(crate) async fn forget_shop_number(&self, number: u64) -> Result<(), StoreError> {
        let delete = Statement::new(
            &DELETE_FACT_WITH_VALUE,
            [SHOP_NUMBER_FACT.into(), number.into()],
        );
        self.execute_in_transaction(delete).await.map(drop)
    }

    /// Raises the forwarding fence above a value. Afterwards a request that carries this value has
    /// either committed, or never will. Only one statement is in flight, so reads keep their
    /// connections while the tables are locked.
    pub(crate) async fn raise_forwarding_fence_above(&self, value: u64) -> Result<(), StoreError> {
        let raise = |values: Vec<u64>| async move {
            let least = values.into_iter().max().unwrap_or_default() + 1;
            let raise = Statement::new(
                &RAISE_FACT,
                [FORWARDING_FENCE_FACT.into(), least.into(), least.into()],
            );
            if matches!(self.url, DatabaseUrl::Sqlite(_)) {
                return self.execute_in_transaction(raise).await.map(drop);
            }
            // Send the statement together with its COMMIT, so that an instance that freezes cannot
            // keep the row locked.
            self.execute_in_one_round_trip(raise).await
        };
        let values = [value];
        self.shared
            .fence
            .run_exclusively(&values, raise)
            .await
            .map(drop)
    }
}

impl Transaction {
    /// Commits if the forwarding fence has this value. Otherwise it fails with a conflict.
    ///
    /// The check deletes the row with this value, and inserts it again. If the row has another
    /// value, the insert fails, and the server skips the COMMIT behind it. The check is a write
    /// because only writes conflict between Galera nodes. It shares the round trip of the COMMIT,
    /// so a writer that freezes before or after it has no lock on the row. Only a failed check
    /// keeps the row locked, until the writer closes the connection. If the writer freezes just
    /// then, no sender can raise the fence until the server ends the session after `wait_timeout`.
    pub(crate) async fn commit_if_fence_is(self, value: u64) -> Result<(), StoreError> {
        let check = [&DELETE_FACT_WITH_VALUE, &INSERT_FACT]
            .map(|sql| Statement::new(sql, [FORWARDING_FENCE_FACT.into(), value.into()]));
        self.commit_after_checks(&check).await
    }
}

/// A statement that reads a number.
fn select_fact(name: &str) -> Statement<'_> {
    Statement::new(&SELECT_FACT, [name.into()])
}

/// A statement that sets a number.
pub(super) fn upsert_fact(name: &str, number: u64) -> Statement<'_> {
    Statement::new(&UPSERT_FACT, [name.into(), number.into(), number.into()])
}

/// A statement that stores a number, unless the fact already has one.
pub(super) fn insert_fact_if_missing(name: &str, number: u64) -> Statement<'_> {
    Statement::new(&INSERT_FACT_IF_MISSING, [name.into(), number.into()])
}

/// Hashes texts into a number that fits a fact.
pub(super) fn digest(texts: &[&str]) -> u64 {
    let hash = Sha256::digest(texts.join("\0"));
    hash[..6]
        .iter()
        .fold(0, |number, byte| number << 8 | u64::from(*byte))
}

pub(super) fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// A statement that reads the forwarding fence, without a lock.
pub(super) fn select_forwarding_fence() -> Statement<'static> {
    select_fact(FORWARDING_FENCE_FACT)
}

/// The value in the rows that [`select_forwarding_fence`] has found.
pub(super) fn parse_forwarding_fence(rows: &[Row]) -> Result<u64, StoreError> {
    rows.first().map_or(Ok(0), parse_number)
}

pub(super) fn parse_number(row: &Row) -> Result<u64, StoreError> {
    row.unsigned("number")
}
