//! Each unit is a row, and each order claims a free row with `SKIP LOCKED`. So orders do not wait for each other.
//!
//! It needs its own table, supports only one operation, and writes no log. The row has the id of the request.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use sqlx::mysql::MySqlPool;
use sqlx::{Executor, MySqlConnection};

use super::conditional::pool;
use super::database::Database;
use stock::error::RepositoryError;
use stock::levels::LevelsError;
use stock::repository::{BoxFuture, StockRepository};
use stock::request::{Change, Request};
use stock::store::{DatabaseUrl, Store, StoreError};
use stock::unit_of_work::{Answer, Rejection};

/// More units than clients can claim in a second.
const UNITS_A_SECOND: u64 = 15_000;

const TABLE: &str = "\
CREATE TABLE IF NOT EXISTS bench_units (
    id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY,
    variant_id BIGINT UNSIGNED NOT NULL,
    request_id VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin,
    claimed_at DATETIME(6),
    KEY free_units (variant_id, request_id)
)";

/// At most a million rows.
const FILL: &str = "\
INSERT INTO bench_units (variant_id)
WITH RECURSIVE number (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < 100)
SELECT ? FROM number a, number b, number c LIMIT ?";

const FIND: &str = "\
SELECT id FROM bench_units WHERE variant_id = ? AND request_id IS NULL LIMIT 1 FOR UPDATE SKIP LOCKED";

const CLAIM: &str =
    "UPDATE bench_units SET request_id = ?, claimed_at = UTC_TIMESTAMP(6) WHERE id = ?";

const COUNT: &str =
    "SELECT COUNT(*) FROM bench_units WHERE variant_id = ? AND request_id IS NOT NULL";

/// The contender with a row for each unit.
#[derive(Debug)]
pub(super) struct UnitRows {
    store: Arc<Store>,
    pool: MySqlPool,
}

impl UnitRows {
    pub(super) fn new(url: &DatabaseUrl, store: Arc<Store>) -> anyhow::Result<Self> {
        Ok(Self {
            store,
            pool: pool(url)?,
        })
    }

    async fn lock(&self, request: &Request) -> Result<Answer, RepositoryError> {
        let change = &request.changes[0];
        let mut connection = self.pool.acquire().await.map_err(StoreError::from)?;
        connection
            .execute("BEGIN")
            .await
            .map_err(StoreError::from)?;
        let claimed = claim(&mut connection, request, change).await;
        let end = if matches!(claimed, Ok(true)) {
            "COMMIT"
        } else {
            "ROLLBACK"
        };
        connection.execute(end).await.map_err(StoreError::from)?;
        if !claimed.map_err(StoreError::from)? {
            let (available, quantity) = (0, change.quantity.get());
            return Err(Rejection::refused(
                change.key,
                LevelsError::InsufficientStock {
                    available,
                    quantity,
                },
            )
            .into());
        }
        Ok(Answer {
            request_id: request.request_id.clone(),
            records: Vec::new(),
            replayed: false,
        })
    }
}

/// Returns whether there was a free unit.
async fn claim(
    connection: &mut MySqlConnection,
    request: &Request,
    change: &Change,
) -> Result<bool, sqlx::Error> {
    let find = sqlx::query_scalar::<_, u64>(FIND).bind(change.key.variant_id.get());
    let Some(unit) = find.fetch_optional(&mut *connection).await? else {
        return Ok(false);
    };
    sqlx::query(CLAIM)
        .bind(request.request_id.as_str())
        .bind(unit)
        .execute(connection)
        .await?;
    Ok(true)
}

/// Creates enough free units of this variant for a turn of this length.
pub(super) async fn make(database: &Database, variant: u64, turn: Duration) -> anyhow::Result<()> {
    let mut connection = database.connect().await?;
    connection
        .execute(TABLE)
        .await
        .context("the table of units cannot be made")?;
    let units = UNITS_A_SECOND * (turn.as_secs() + 1);
    sqlx::query(FILL)
        .bind(variant)
        .bind(units)
        .execute(&mut connection)
        .await
        .context("units cannot be made")?;
    Ok(())
}

/// The number of claimed units of this variant.
pub(super) async fn count(database: &Database, variant: u64) -> anyhow::Result<u64> {
    let count: i64 = sqlx::query_scalar(COUNT)
        .bind(variant)
        .fetch_one(&mut database.connect().await?)
        .await?;
    Ok(count.try_into()?)
}

impl StockRepository for UnitRows {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async move { self.lock(&request).await })
    }
}
