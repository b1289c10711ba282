//! The fact that names the Redis of resident records.
//!
//! A transaction that moves a record into or out of Redis has a shared lock on the name. Changing
//! the name takes an exclusive one, so it sees every record that became resident under the old
//! name.

use super::conflict::ConflictCause;
use super::db::statement::{Sql, Statement};
use super::facts::{digest, insert_fact_if_missing, parse_number, upsert_fact};
use super::{Store, StoreError, Transaction};

const RESIDENT_REDIS_FACT: &str = "resident_redis";

const SHARE_FACT: Sql = Sql {
    mysql: "SELECT number FROM stock_facts WHERE name = ? LOCK IN SHARE MODE",
    sqlite: "SELECT number FROM stock_facts WHERE name = ?",
};

const REPLACE_FACT: Sql =
    Sql::portable("UPDATE stock_facts SET number = ? WHERE name = ? AND number = ?");

const SELECT_ANY_RESIDENT: Sql =
    Sql::portable("SELECT id FROM product_stocks WHERE resident_epoch IS NOT NULL LIMIT 1");

/// The digest of the address of a Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RedisName(u64);

impl RedisName {
    pub(crate) fn new(address: &str) -> Self {
        Self(digest(&[address]))
    }
}

impl Store {
    /// The Redis that has the resident records, or had them last.
    pub(crate) async fn resident_redis(&self) -> Result<Option<RedisName>, StoreError> {
        Ok(self.fact(RESIDENT_REDIS_FACT).await?.map(RedisName))
    }

    /// Names this Redis, unless another one is named and has resident records.
    pub(crate) async fn name_resident_redis(&self, name: RedisName) -> Result<(), StoreError> {
        let mut transaction = self.begin().await?;
        // This also locks an existing row.
        let insert = insert_fact_if_missing(RESIDENT_REDIS_FACT, name.0);
        transaction.execute_all([insert]).await?;
        let residents =
            transaction.query_rows(Statement::new(&SELECT_ANY_RESIDENT, []), |_| Ok(()));
        if residents.await?.is_empty() {
            let rename = upsert_fact(RESIDENT_REDIS_FACT, name.0);
            transaction.execute_all([rename]).await?;
        }
        match transaction.commit().await {
            // No order depends on this commit, so its outcome need not be known.
            Err(StoreError::Unknown(error)) => Err(*error),
            committed => committed,
        }
    }

    /// Gives the same Redis a new name, unless the database has named another one meanwhile.
    pub(crate) async fn rename_resident_redis(
        &self,
        old: RedisName,
        new: RedisName,
    ) -> Result<(), StoreError> {
        let values = [new.0.into(), RESIDENT_REDIS_FACT.into(), old.0.into()];
        self.execute_in_transaction(Statement::new(&REPLACE_FACT, values))
            .await
            .map(drop)
    }
}

impl Transaction {
    /// Fails with a conflict unless the database names this Redis. The name then stays until the
    /// transaction ends.
    pub(crate) async fn require_resident_redis(
        &mut self,
        name: RedisName,
    ) -> Result<(), StoreError> {
        let select = Statement::new(&SHARE_FACT, [RESIDENT_REDIS_FACT.into()]);
        if self.query_rows(select, parse_number).await? == [name.0] {
            return Ok(());
        }
        Err(ConflictCause::ResidenceChanged.into())
    }
}
