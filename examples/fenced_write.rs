//! A write to MySQL that is rejected if its lock was lost.
//!
//! No lock can stop a process that was paused between its last check of the lease and its write.
//! The database can: each row stores the largest fencing token so far, and rejects smaller ones. A
//! new holder first *claims* the row with its token, and then reads it. Otherwise it could read a
//! value that an older holder is about to overwrite. The read checks the token too, so it cannot
//! return an old value from a replica. A claim protects only its own row, so a holder that reads
//! and then changes several rows must claim each. The pool commits each statement by itself.
//!
//! Run it with `DATABASE_URL=mysql://user:password@host/database cargo run -p examples --example
//! fenced_write`. Without this variable it starts a database server, and without `REDLOCK_NODES`
//! also Redis servers.

mod nodes;

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use nodes::Nodes;
use redlock::FencingToken;
use sqlx::mysql::MySqlPool;
use testkit::SqlServer;

/// The result of the example.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LessonResult {
    /// Whether the newer holder's write was accepted.
    pub(crate) newer: bool,
    /// Whether the older holder's later write was accepted.
    pub(crate) older: bool,
    /// The price at the end.
    pub(crate) price: i64,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let url = std::env::var("DATABASE_URL")
        .ok()
        .filter(|url| !url.is_empty());
    let LessonResult {
        newer,
        older,
        price,
    } = lesson(url).await?;
    println!("newer write accepted: {newer}, older write accepted: {older}; the price is {price}");
    Ok(())
}

pub(crate) async fn lesson(url: Option<String>) -> anyhow::Result<LessonResult> {
    let nodes = Nodes::from_env_or_start().await?;
    let mut server = None;
    let url = match url {
        Some(url) if url.starts_with("mysql://") => url,
        // The error does not show the URL, because it may have a password.
        Some(_) => {
            bail!("DATABASE_URL cannot be used: expected mysql://user:password@host/database")
        }
        None => {
            let started = SqlServer::start()
                .await
                .context("failed to start a database server; set DATABASE_URL")?;
            server.insert(started).url("test")
        }
    };
    let prices = Prices::open(&url).await?;
    // Two lock managers, as in two processes.
    let (one, two) = (nodes.builder().build()?, nodes.builder().build()?);

    // This lease is not renewed, as if its process were paused.
    let first = one
        .lock("price:1")
        .ttl(Duration::from_millis(500))
        .renew(false)
        .await?;
    let read = prices
        .try_claim_and_read_price(first.fence())
        .await?
        .context("the row has a larger token")?;
    println!(
        "the holder of token {} reads the price {read}, and is then paused",
        first.fence()
    );

    let second = two.lock("price:1").await?;
    let newest = prices
        .try_claim_and_read_price(second.fence())
        .await?
        .context("the row has a larger token")?;
    let newer = prices
        .write_if_still_claimed(newest + 10, second.fence())
        .await?;
    println!(
        "the holder of token {} sets the price to {}",
        second.fence(),
        newest + 10
    );

    let older = prices
        .write_if_still_claimed(read + 1, first.fence())
        .await?;
    println!(
        "the holder of token {} wakes up and writes {}: {}",
        first.fence(),
        read + 1,
        if older { "accepted" } else { "rejected" }
    );

    let result = LessonResult {
        newer,
        older,
        price: prices.read().await?,
    };
    second.release().await?;
    drop(first);
    one.close(Duration::from_secs(1)).await;
    two.close(Duration::from_secs(1)).await;
    drop(server);
    Ok(result)
}

/// A table with one price, and the largest token so far.
struct Prices {
    pool: MySqlPool,
    id: i64,
}

impl Prices {
    async fn open(url: &str) -> anyhow::Result<Self> {
        let pool = MySqlPool::connect(url).await?;
        sqlx::query(
            "CREATE TABLE IF NOT EXISTS redlock_example_items \
             (id BIGINT AUTO_INCREMENT PRIMARY KEY, price BIGINT NOT NULL, \
             fence BIGINT NOT NULL DEFAULT 0, writes BIGINT NOT NULL DEFAULT 0)",
        )
        .execute(&pool)
        .await?;
        let inserted = sqlx::query("INSERT INTO redlock_example_items (price) VALUES (100)")
            .execute(&pool)
            .await?;
        let id = i64::try_from(inserted.last_insert_id())?;
        Ok(Self { pool, id })
    }

    /// Makes the row reject smaller tokens from now on, and returns the price. Returns `None` if
    /// this token or a larger one has already claimed the row, or if the read finds another token.
    async fn try_claim_and_read_price(&self, token: FencingToken) -> anyhow::Result<Option<i64>> {
        let fence = i64::from(token);
        let claim = "UPDATE redlock_example_items SET fence = ? WHERE id = ? AND fence < ?";
        let claimed = sqlx::query(claim)
            .bind(fence)
            .bind(self.id)
            .bind(fence)
            .execute(&self.pool)
            .await?;
        if claimed.rows_affected() == 0 {
            return Ok(None);
        }
        let read = "SELECT price FROM redlock_example_items WHERE id = ? AND fence = ?";
        Ok(sqlx::query_scalar(read)
            .bind(self.id)
            .bind(fence)
            .fetch_optional(&self.pool)
            .await?)
    }

    /// Sets the price, unless another token has claimed the row since. Returns whether the write
    /// was accepted.
    async fn write_if_still_claimed(
        &self,
        price: i64,
        token: FencingToken,
    ) -> anyhow::Result<bool> {
        // `writes` makes MySQL count the row even if its price stays the same.
        let write = "UPDATE redlock_example_items SET price = ?, writes = writes + 1 \
                     WHERE id = ? AND fence = ?";
        let written = sqlx::query(write)
            .bind(price)
            .bind(self.id)
            .bind(i64::from(token))
            .execute(&self.pool)
            .await?;
        ensure!(written.rows_affected() <= 1, "the id is not unique");
        Ok(written.rows_affected() == 1)
    }

    async fn read(&self) -> anyhow::Result<i64> {
        let read = "SELECT price FROM redlock_example_items WHERE id = ?";
        Ok(sqlx::query_scalar(read)
            .bind(self.id)
            .fetch_one(&self.pool)
            .await?)
    }
}
