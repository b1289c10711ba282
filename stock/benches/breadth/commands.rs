//! The rows of the commands and of the background jobs.

mod expiry;
mod imports;
mod pruning;
mod redis;

use std::fs;

use crate::database::{Database, Engine};
use crate::shop::Shop;
use crate::sql::{RECORD, RECORDS_WITH_SKUS};

/// Selects the records that differ from their log or their holds.
const CHECK: &str = "
    SELECT s.id, sku FROM (
        SELECT stock_id, COUNT(*) AS entries, SUM(after_available - before_available) AS available,
            SUM(after_locked - before_locked) AS locked, SUM(after_reserved - before_reserved) AS reserved
        FROM product_stock_logs GROUP BY stock_id + 0) AS l
    CROSS JOIN product_stocks AS s ON s.id = l.stock_id
    LEFT JOIN stock_skus AS k ON k.variant_id = s.variant_id
    WHERE entries <> version + 1 OR available <> available_stock OR locked <> locked_stock OR reserved <> reserved_stock;
    SELECT stock_id FROM stock_holds JOIN product_stocks AS s ON s.id = stock_id WHERE locked + reserved > 0
    GROUP BY stock_id HAVING SUM(locked) <> MIN(held_locked) OR SUM(reserved) <> MIN(held_reserved);";

/// These commands leave the shop as it is.
pub(crate) async fn measure_before_calls(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let version = "SELECT MAX(version) FROM stock_migrations;";
    shop.measure_command("migrate, with nothing to do", &["migrate"], "", version)
        .await?;
    let all = format!("SELECT {RECORD} FROM {RECORDS_WITH_SKUS} ORDER BY s.id;");
    let last = crate::shop::sku(crate::shop::variants(shop.records));
    shop.measure_command("export", &["export"], &last, &all)
        .await?;
    checks(shop).await?;
    if shop.engine == Engine::Sqlite {
        backups(shop).await?;
    }
    Ok(())
}

pub(crate) async fn measure_after_calls(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    imports::measure_all(shop).await?;
    expiry::measure_all(shop).await?;
    pruning::measure(shop).await?;
    redis::measure_all(shop).await
}

async fn checks(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    shop.measure_command("check", &["check"], "is consistent", CHECK)
        .await?;
    let row = "check, with all records differing";
    if !shop.arguments.includes(row) {
        return Ok(());
    }
    let edit = |units: i8| {
        format!(
            "UPDATE product_stocks SET stock = stock + {units}, available_stock = available_stock + {units};"
        )
    };
    shop.run_on_both(&edit(1)).await?;
    let expected = format!("records that differ: {}", shop.records);
    shop.measure_command(row, &["check"], &expected, CHECK)
        .await?;
    shop.run_on_both(&edit(-1)).await
}

/// The baseline of both is a verified copy.
async fn backups(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    if !shop.arguments.includes("backup") && !shop.arguments.includes("restore") {
        return Ok(());
    }
    let [backup, copy] = ["backup.db", "copy.db"].map(|name| shop.path(name));
    let verified_copy = format!(
        "VACUUM INTO '{0}';\n.open '{0}'\nPRAGMA integrity_check;",
        copy.display()
    );
    let baseline = shop.cost_of_baseline(&verified_copy).await?;
    let file = backup.to_string_lossy();
    let cost = shop
        .cost_of_command(&["backup", &file], "is backed up")
        .await?;
    shop.record("backup", cost, baseline).await?;
    // Restore to another file, because a restore invalidates the cursors of the feed.
    let subject = std::mem::replace(&mut shop.subject, Database::File(copy.clone()));
    let cost = shop
        .cost_of_command(&["restore", &file], "is restored")
        .await?;
    shop.subject = subject;
    shop.record("restore", cost, baseline).await?;
    Ok([backup, copy].into_iter().try_for_each(fs::remove_file)?)
}
