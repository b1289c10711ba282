//! Runs `stock import` and `stock export`, and has the checks that they must pass on every database.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::strategy::{Strategy as _, Union, ValueTree as _};
use proptest::string::string_regex;
use proptest::test_runner::TestRunner;
use serde_json::json;
use stock::inventory::{Inventory, Selection};
use stock::sku::Sku;
use stock::store::PageSize;
use tempfile::TempDir;

use crate::support::command::{Program, run};

/// A folder for files, and the settings of all commands in it.
pub(crate) struct Shop {
    pub(crate) folder: TempDir,
    variables: Vec<(String, String)>,
}

/// What a command has printed.
#[derive(Debug)]
pub(crate) struct Said {
    pub(crate) status: Option<i32>,
    pub(crate) out: String,
    pub(crate) errors: String,
}

impl Said {
    /// Checks the exit status, and that this is one of the lines on standard output.
    #[track_caller]
    pub(crate) fn is(&self, status: i32, line: &str) -> &Self {
        let has_line = self.out.lines().any(|found| found == line);
        assert!(self.status == Some(status) && has_line, "{line}: {self:#?}");
        self
    }

    /// Checks that a line on standard error has this start and this cause.
    #[track_caller]
    pub(crate) fn complains(&self, start: &str, cause: &str) -> &Self {
        let is_it = |line: &str| line.starts_with(start) && line.contains(cause);
        assert!(
            self.errors.lines().any(is_it),
            "{start} … {cause}: {self:#?}"
        );
        self
    }
}

impl Shop {
    /// A shop with `stock.db` in its folder.
    pub(crate) fn sqlite() -> Self {
        Self::with(&[])
    }

    pub(crate) fn with(variables: &[(&str, &str)]) -> Self {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        Self {
            folder: TempDir::new().unwrap(),
            variables: variables.iter().map(owned).collect(),
        }
    }

    fn variables(&self) -> Vec<(&str, &str)> {
        let variables = self.variables.iter();
        variables.map(|(name, value)| (&**name, &**value)).collect()
    }

    pub(crate) async fn serve(&self) -> Program {
        Program::start(&self.folder, &self.variables()).await
    }

    pub(crate) async fn run(&self, args: &[&str]) -> Said {
        let output = run(&self.folder, args, &self.variables()).await;
        Said {
            status: output.status.code(),
            out: String::from_utf8(output.stdout).unwrap(),
            errors: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Saves `file.csv`, and imports it with these flags.
    pub(crate) async fn import(&self, file: impl AsRef<[u8]>, flags: &[&str]) -> Said {
        std::fs::write(self.folder.path().join("file.csv"), file).unwrap();
        self.run(&[&["import", "file.csv"], flags].concat()).await
    }

    pub(crate) async fn apply(&self, file: impl AsRef<[u8]>) -> Said {
        self.import(file, &["--apply"]).await
    }

    pub(crate) async fn export(&self) -> String {
        let said = self.run(&["export"]).await;
        assert_eq!(said.status, Some(0), "{said:#?}");
        said.out
    }

    /// Opens the database in this process.
    pub(crate) async fn inventory(&self) -> Inventory {
        let file = format!("sqlite:{}", self.folder.path().join("stock.db").display());
        let named = self
            .variables()
            .into_iter()
            .find(|(name, _)| *name == "DATABASE_URL");
        let url = named.map_or(&*file, |(_, url)| url);
        Inventory::builder(url).open().await.unwrap()
    }

    /// The stock by SKU and warehouse, read without any code for files.
    pub(crate) async fn levels(&self) -> BTreeMap<(String, u64), u64> {
        let inventory = self.inventory().await;
        let (all, mut levels, mut cursor) = (Selection::all(), BTreeMap::new(), None);
        loop {
            let page = inventory
                .list(&all, cursor, PageSize::clamped(1_000))
                .await
                .unwrap();
            for record in page.items {
                let sku = record.sku.map(|sku| sku.to_string()).unwrap_or_default();
                let warehouse = record.item.key.warehouse_id.get();
                levels.insert((sku, warehouse), record.item.levels.stock());
            }
            cursor = page.next;
            if cursor.is_none() {
                inventory.close().await;
                return levels;
            }
        }
    }
}

/// Levels in warehouse 0.
pub(crate) fn levels(stocks: &[(&str, u64)]) -> BTreeMap<(String, u64), u64> {
    let level = |(sku, stock): &(&str, u64)| (((*sku).to_owned(), 0), *stock);
    stocks.iter().map(level).collect()
}

/// Fills in the column `counted` of an export.
pub(crate) fn counted(export: &str, counts: &[(&str, u64)]) -> String {
    let fill = |line: &str| {
        let count = counts
            .iter()
            .find(|(sku, _)| line.split(',').next() == Some(sku));
        let count = count.map(|(_, count)| count.to_string());
        format!("{line}{}\n", count.unwrap_or_default())
    };
    export.lines().map(fill).collect()
}

/// Exports, sells and ships, and imports counts. `lag` is how long a message to the cache may take.
pub(crate) async fn a_stock_take_during_a_sale(shop: &Shop, lag: Duration) {
    let skus = ["SHIPPED", "ALIKE", "ORDERED", "SHORT", "IDLE", "SKIPPED"];
    let rows = skus
        .iter()
        .zip(1..)
        .map(|(sku, variant)| format!("{sku},{variant},10\n"));
    let file = format!("sku,variant_id,stock\n{}", rows.collect::<String>());
    shop.apply(file)
        .await
        .is(0, "6 created, 0 reset, 0 unchanged");
    let program = shop.serve().await;
    let client = &program.client;
    let export = shop.export().await;

    let shipment = ["lock", "reserve", "deduct"];
    for (variant, steps) in [(1, 3), (2, 3), (3, 1), (4, 2), (6, 3)] {
        for operation in &shipment[..steps] {
            let body = json!({"quantity": 2, "order_id": "42"});
            client.change(variant, operation, body).await.ok();
        }
    }
    let shown = async || {
        let mut shown = Vec::new();
        for variant in 1..=6 {
            let record = client.get(&format!("/v1/stocks/{variant}/0")).await.ok();
            shown.push(["stock", "available_stock"].map(|level| record[level].as_u64().unwrap()));
        }
        shown
    };
    assert_eq!(shown().await[4], [10, 10], "the cache has the old level");

    let counts = [
        ("SHIPPED", 10),
        ("ALIKE", 8),
        ("ORDERED", 7),
        ("SHORT", 1),
        ("IDLE", 12),
    ];
    let said = shop.apply(counted(&export, &counts)).await;
    said.is(
        1,
        "0 created, 2 reset, 0 unchanged, 1 without a quantity, 3 refused",
    )
    .complains(
        "refused: line 2, column `stock`, value `10`: `SHIPPED`",
        "a stock of 8",
    )
    .complains(
        "refused: line 3, column `stock`, value `10`: `ALIKE`",
        "a stock of 8",
    )
    .complains(
        "refused: line 5, column `counted`, value `1`: `SHORT`",
        "2 reserved",
    );
    let right = [[8, 8], [8, 8], [7, 5], [10, 8], [12, 12], [8, 8]];
    if !lag.is_zero() {
        testkit::eventually(lag, async || shown().await == right).await;
    }
    assert_eq!(shown().await, right);
}

/// Exports SKUs of all kinds from one empty shop, and imports them into another.
pub(crate) async fn any_skus_survive(from: &Shop, to: &Shop) {
    let patterns = [
        r"\PC{1,30}",
        r#"[=+@'",;| aE019.\-\\\u{FEFF}\u{200B}\u{FFFD}\u{2028}＝]{1,6}"#,
        r#"'{0,2}(Total|#N/A|1\.2E\+5|007|="7"|sku|not stocked|sep=;)"#,
    ];
    let sku = Union::new(patterns.map(|pattern| string_regex(pattern).unwrap()));
    let mut seeded = TestRunner::deterministic();
    let mut skus = BTreeSet::new();
    while skus.len() < 1_200 {
        let text = sku.new_tree(&mut seeded).unwrap().current();
        skus.extend(Some(text).filter(|text| Sku::new(text).is_ok()));
    }
    let records: Vec<_> = skus.iter().map(String::as_str).zip(0..).collect();
    let inventory = from.inventory().await;
    for records in records.chunks(1_000) {
        inventory.create_all(records.iter().copied()).await.unwrap();
    }
    inventory.close().await;

    let export = from.export().await;
    for line in export.lines() {
        let cell = line.strip_prefix('"').unwrap_or(line);
        assert!(!cell.starts_with(['=', '+', '-', '@']), "{line}");
    }
    to.apply(&export)
        .await
        .is(0, "1200 created, 0 reset, 0 unchanged");
    assert_eq!(to.levels().await, levels(&records));
    let sorted = |text: &str| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    assert_eq!(sorted(&to.export().await), sorted(&export));
}
