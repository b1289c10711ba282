//! The rows of `stock import`.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::meter::Cost;
use crate::shop::{Shop, scattered_variant, sku, variants};
use crate::sql::{INCOMING_RECORDS, RECORDS_WITH_SKUS};

const COLUMNS: &str = "sku,warehouse,quantity";

/// A delivery is short, so its row adds up several.
const DELIVERIES: u64 = 5;

pub(super) async fn measure_all(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    deliveries(shop, "delivery of ten rows", false).await?;
    deliveries(shop, "delivery with a new SKU", true).await?;
    dry_run(shop).await?;
    surplus_cells(shop).await?;
    counts(shop).await?;
    new_skus(shop).await
}

async fn deliveries(shop: &mut Shop<'_>, row: &str, has_new_sku: bool) -> anyhow::Result<()> {
    if !shop.arguments.includes(row) {
        return Ok(());
    }
    let (mut cost, mut baseline) = (Cost::default(), Cost::default());
    for number in 0..DELIVERIES {
        let mut items =
            Vec::from_iter((0..10).map(|line| scattered_variant(10 * number + line, shop.records)));
        let mut create = String::new();
        if has_new_sku {
            items[0] = u64::MAX - number;
            let new = sku(items[0]);
            // Like the import, the baseline looks for a stored SKU that differs only in case.
            create = format!("SELECT sku FROM stock_skus WHERE LOWER(sku) = LOWER('{new}');");
            create += &shop
                .engine
                .create_records(&format!("(SELECT '{new}' AS sku, 0 AS quantity) AS new"));
        }
        let file = shop.write_file(
            COLUMNS,
            items.iter().map(|item| format!("{},0,6", sku(*item))),
        )?;
        let id = format!("{row} {number}");
        let arguments = ["import", text_of(&file)?, "--add", &id, "--apply"];
        cost += shop.cost_of_command(&arguments, "adds 60 ").await?;
        let additions =
            format!("SELECT s.id AS stock_id, quantity AS added FROM {INCOMING_RECORDS}");
        let script = load(shop, &file) + &create + &shop.engine.change_stock("add", &additions);
        baseline += shop.cost_of_baseline(&script).await?;
    }
    shop.record(row, cost, baseline).await
}

async fn dry_run(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let row = "dry run with 1 % changed";
    if !shop.arguments.includes(row) {
        return Ok(());
    }
    let file = write_list(shop, COLUMNS, "stock + (s.id % 100 = 0)").await?;
    let differing =
        format!("SELECT i.sku, stock, quantity FROM {INCOMING_RECORDS} WHERE stock <> quantity;");
    let baseline = load(shop, &file) + &differing;
    let arguments = ["import", text_of(&file)?];
    shop.measure_command(row, &arguments, "without --apply", &baseline)
        .await
}

/// The baseline is `stock` itself, with the same rows without quotes.
async fn surplus_cells(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let row = "quoted rows with a cell too many";
    if !shop.arguments.includes(row) {
        return Ok(());
    }
    let cost_with = async |quote: &str| {
        let line = |variant| format!("{quote}{}{quote},0,5,{quote}blue{quote}", sku(variant));
        let file = shop.write_file(COLUMNS, (1..=variants(shop.records) / 4).map(line))?;
        shop.cost_of_command(&["import", text_of(&file)?], "invalid")
            .await
    };
    let (cost, baseline) = (cost_with("\"").await?, cost_with("").await?);
    shop.record(row, cost, baseline).await
}

async fn counts(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let rows = ["count of every record", "count of every record, repeated"];
    if !rows.iter().any(|row| shop.arguments.includes(row)) {
        return Ok(());
    }
    let file = write_list(shop, "sku,warehouse,quantity,expected", "stock - 1, stock").await?;
    let resets = format!(
        "SELECT s.id AS stock_id, quantity - stock AS added FROM {INCOMING_RECORDS} WHERE stock = expected"
    );
    let load = shop
        .engine
        .load(&file, &["warehouse", "quantity", "expected"]);
    let script = load + &shop.engine.change_stock("reset", &resets);
    let arguments = [
        "import",
        text_of(&file)?,
        "--column",
        "expected=expected",
        "--apply",
    ];
    for (row, expected) in rows.into_iter().zip([" 0 unchanged", " 0 reset"]) {
        let cost = shop.cost_of_command(&arguments, expected).await?;
        let baseline = shop.cost_of_baseline(&script).await?;
        shop.record(row, cost, baseline).await?;
    }
    Ok(())
}

async fn new_skus(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    let count = shop.records / 2;
    let file = shop.write_file(
        COLUMNS,
        (0..count).map(|number| format!("{},0,7", sku(1 << 40 | number))),
    )?;
    let baseline = load(shop, &file) + &shop.engine.create_records("incoming");
    let arguments = ["import", text_of(&file)?, "--apply"];
    let expected = format!("{count} created");
    shop.measure_command("import of new SKUs", &arguments, &expected, &baseline)
        .await
}

/// Lists all records by SKU, as another system would. `numbers` selects the cells that follow the
/// warehouse.
async fn write_list(shop: &Shop<'_>, header: &str, numbers: &str) -> anyhow::Result<PathBuf> {
    let query =
        format!("SELECT sku, warehouse_id, {numbers} FROM {RECORDS_WITH_SKUS} ORDER BY sku;");
    let rows = shop.reference.run(&query).await?.output;
    shop.write_file(header, rows.lines().map(|row| row.replace('\t', ",")))
}

fn load(shop: &Shop<'_>, file: &Path) -> String {
    shop.engine.load(file, &["warehouse", "quantity"])
}

fn text_of(path: &Path) -> anyhow::Result<&str> {
    path.to_str().context("the temporary folder is not UTF-8")
}
