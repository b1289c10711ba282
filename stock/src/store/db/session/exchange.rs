//! Sends statements over a connection, and collects their responses.

use futures_util::stream::{BoxStream, TryStreamExt as _};
use sqlx::mysql::{MySqlConnection, MySqlQueryResult, MySqlRow};
use sqlx::query::Query;
use sqlx::sqlite::SqliteConnection;
use sqlx::{AssertSqlSafe, Database, Either, Encode, Executor as _, Type};

use crate::store::StoreError;
use crate::store::conflict::ConflictCause;
use crate::store::db::literals::inline_values;
use crate::store::db::row::Row;
use crate::store::db::sqlite::packed::PackedQuery;
use crate::store::db::statement::{Statement, Value};
use crate::store::db::{DATABASE_RESPONSE_TIMEOUT, with_timeout};

/// Statements are combined into one round trip up to this size, which every server accepts.
const MAX_ROUND_TRIP_BYTES: usize = 1 << 20;

/// The database's response to one statement.
#[derive(Default)]
pub(in crate::store) struct Response {
    pub(in crate::store) rows: Vec<Row>,
    /// The number of rows that a write matched.
    pub(in crate::store) written: u64,
}

/// Sends statements with their values inlined, combining as many as fit into each round trip.
/// `prelude` is sent first and `ending` last, and their responses are discarded.
///
/// NOTE: never prepare a statement inside a transaction. MariaDB can miss that a transaction was
/// aborted while it is preparing a statement.
pub(super) async fn send_inlined(
    connection: &mut MySqlConnection,
    prelude: Option<&str>,
    statements: &[Statement<'_>],
    ending: Option<String>,
) -> Result<Vec<Response>, StoreError> {
    let mut texts = Vec::from_iter(prelude.map(str::to_owned));
    for statement in statements.iter().map(inline_values).chain(ending) {
        match texts.last_mut() {
            Some(text) if text.len() + statement.len() <= MAX_ROUND_TRIP_BYTES => {
                text.push(';');
                text.push_str(&statement);
            }
            _ => texts.push(statement),
        }
    }
    let skipped = prelude.map_or(0, |prelude| prelude.split(';').count());
    let mut responses = Vec::with_capacity(skipped + statements.len());
    for text in texts {
        let results = connection.fetch_many(AssertSqlSafe(text));
        let received = receive_responses(results, &mut responses).await;
        // Check the counts of written rows before returning an error from the server. Too few rows
        // mean that another transaction has changed a row since it was read. Report that conflict,
        // because it may be the reason why a later statement failed.
        check_written_row_counts(statements, responses.get(skipped..).unwrap_or_default())?;
        received?;
    }
    Ok(responses
        .into_iter()
        .skip(skipped)
        .take(statements.len())
        .collect())
}

/// Sends queries one at a time. Each is prepared once per connection.
pub(super) async fn send_prepared_mysql(
    connection: &mut MySqlConnection,
    statements: &[Statement<'_>],
) -> Result<Vec<Response>, StoreError> {
    let mut responses = Vec::with_capacity(statements.len());
    for Statement { sql, values, .. } in statements {
        let results = connection.fetch_many(bind_values(sql.mysql, values));
        receive_responses(results, &mut responses).await?;
    }
    Ok(responses)
}

/// Like [`send_prepared_mysql`], but also for writes.
pub(super) async fn send_prepared_sqlite(
    connection: &mut SqliteConnection,
    statements: &[Statement<'_>],
) -> Result<Vec<Response>, StoreError> {
    let mut responses = Vec::with_capacity(statements.len());
    for statement in statements {
        let response = send_to_sqlite(connection, statement);
        responses.push(with_timeout(DATABASE_RESPONSE_TIMEOUT, response).await?);
        check_written_row_counts(statements, &responses)?;
    }
    Ok(responses)
}

async fn send_to_sqlite(
    connection: &mut SqliteConnection,
    Statement { sql, values, .. }: &Statement<'_>,
) -> sqlx::Result<Response> {
    let mut response = Response::default();
    if sql.sqlite.starts_with("SELECT") {
        let query = PackedQuery::of(sql.sqlite, connection).await?;
        // Fetch to the end, because the statement keeps its snapshot until then.
        for row in connection
            .fetch_all(bind_values(&query.text, values))
            .await?
        {
            response.rows.extend(query.unpack(&row)?.map(Row::Packed));
        }
    } else {
        let done = connection.execute(bind_values(sql.sqlite, values)).await?;
        response.written = done.rows_affected();
    }
    Ok(response)
}

/// Adds the response of each statement that has succeeded.
async fn receive_responses(
    mut results: BoxStream<'_, sqlx::Result<Either<MySqlQueryResult, MySqlRow>>>,
    responses: &mut Vec<Response>,
) -> Result<(), sqlx::Error> {
    with_timeout(DATABASE_RESPONSE_TIMEOUT, async {
        let mut rows = Vec::new();
        while let Some(result) = results.try_next().await? {
            match result {
                Either::Right(row) => rows.push(Row::MySql(row)),
                Either::Left(done) => responses.push(Response {
                    rows: std::mem::take(&mut rows),
                    written: done.rows_affected(),
                }),
            }
        }
        Ok(())
    })
    .await
}

fn check_written_row_counts(
    statements: &[Statement<'_>],
    responses: &[Response],
) -> Result<(), StoreError> {
    for (statement, response) in statements.iter().zip(responses) {
        if statement
            .must_write
            .is_some_and(|rows| rows as u64 != response.written)
        {
            return Err(ConflictCause::RowChanged.into());
        }
    }
    Ok(())
}

fn bind_values<D: Database>(
    text: &'static str,
    values: &[Value<'_>],
) -> Query<'static, D, D::Arguments>
where
    Option<i64>: for<'t> Encode<'t, D> + Type<D>,
    for<'t> Option<&'t str>: Encode<'t, D> + Type<D>,
{
    values
        .iter()
        .fold(sqlx::query(text), |query, value| match value {
            // The fallback is never used, because all stored numbers are below 2^63.
            Value::Number(number) => {
                query.bind(number.map(|number| i64::try_from(number).unwrap_or(i64::MAX)))
            }
            Value::Text(text) => query.bind(text.as_deref()),
            Value::Tuples(rows) => query.bind(serde_json::to_string(rows).ok().as_deref()),
        })
}
