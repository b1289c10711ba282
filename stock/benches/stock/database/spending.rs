//! What the database server has spent so far.

use std::time::Duration;

use sqlx::{MySqlConnection, Row as _};
use testkit::measure::Usage;

use super::Database;

/// Totals that only grow. Their difference is the cost of the work in between.
pub(crate) struct Spending {
    /// `None` unless the server is a local process.
    pub(crate) processor: Option<Duration>,
    /// The size of the binary log in bytes, if the server has one.
    pub(crate) binary_log: Option<u64>,
    /// The number of entries in the change log.
    pub(crate) entries: u64,
}

impl Database {
    pub(crate) async fn spending(&self) -> anyhow::Result<Spending> {
        let mut connection = self.connect().await?;
        let processor = if self.is_local() {
            processor_time(&mut connection).await?
        } else {
            None
        };
        let count = sqlx::query_scalar("SELECT CAST(SUM(version) AS UNSIGNED) FROM product_stocks");
        Ok(Spending {
            processor,
            binary_log: binary_log_size(&mut connection).await?,
            entries: count.fetch_one(&mut connection).await?,
        })
    }
}

/// The processor time of a local MariaDB, once it has purged the old versions of updated rows.
async fn processor_time(connection: &mut MySqlConnection) -> anyhow::Result<Option<Duration>> {
    let wait_for_purge = sqlx::raw_sql("SET GLOBAL innodb_max_purge_lag_wait = 0");
    wait_for_purge.execute(&mut *connection).await?;
    let pid_file = sqlx::query("SELECT @@pid_file")
        .fetch_one(connection)
        .await?;
    let process = std::fs::read_to_string(pid_file.try_get_unchecked::<String, _>(0)?)?;
    Ok(Usage::of(process.trim().parse()?).map(|usage| usage.processor))
}

async fn binary_log_size(connection: &mut MySqlConnection) -> anyhow::Result<Option<u64>> {
    let has_log = sqlx::query_scalar::<_, i64>("SELECT CAST(@@log_bin AS SIGNED)");
    if has_log.fetch_one(&mut *connection).await? == 0 {
        return Ok(None);
    }
    let files = sqlx::raw_sql("SHOW BINARY LOGS")
        .fetch_all(connection)
        .await?;
    let sizes = files.iter().map(|file| file.try_get_unchecked::<u64, _>(1));
    Ok(Some(sizes.sum::<Result<_, _>>()?))
}
