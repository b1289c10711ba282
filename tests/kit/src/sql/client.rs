//! Runs single statements over new connections. Tests use it to read rows without the code under
//! test.

use std::io;

use sqlx::{AssertSqlSafe, Connection, MySqlConnection, Row as _};
use tokio::time::timeout;

use crate::eventually::PATIENCE;
use crate::sql::Row;

/// Runs `sql` on the server and in the database of `url`.
pub(crate) async fn query(url: &str, sql: &str) -> io::Result<Vec<Row>> {
    let answered = async {
        let mut connection = MySqlConnection::connect(url).await?;
        let rows = sqlx::raw_sql(AssertSqlSafe(sql))
            .fetch_all(&mut connection)
            .await?;
        let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
        let value = |row: &sqlx::mysql::MySqlRow, at| {
            row.try_get_unchecked::<Option<Vec<u8>>, _>(at)
                .map(|bytes| bytes.map(text))
        };
        let row = |row: &sqlx::mysql::MySqlRow| (0..row.len()).map(|at| value(row, at)).collect();
        rows.iter()
            .map(row)
            .collect::<Result<Vec<Row>, sqlx::Error>>()
    };
    match timeout(PATIENCE, answered).await {
        Ok(rows) => rows.map_err(io_error),
        Err(_) => Err(io::ErrorKind::TimedOut.into()),
    }
}

/// Keeps the system's error, so that a test can distinguish its kinds.
fn io_error(error: sqlx::Error) -> io::Error {
    match error {
        sqlx::Error::Io(error) => error,
        other => io::Error::other(other),
    }
}
