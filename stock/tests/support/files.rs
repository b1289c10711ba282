//! Runs `stock import` and `stock export`.

use std::collections::BTreeMap;
use std::process::Stdio;

use stock::{Inventory, PageSize, Selection};
use tempfile::TempDir;
use tokio::process::Child;

use crate::support::command::{command, run};
use crate::support::program::Service;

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

    /// Checks that the command has succeeded without a warning.
    #[track_caller]
    pub(crate) fn is_clean(&self) -> &Self {
        assert_eq!((self.status, &*self.errors), (Some(0), ""), "{self:#?}");
        self
    }

    /// Checks the number of lines on standard error.
    #[track_caller]
    pub(crate) fn has_messages(&self, count: usize) -> &Self {
        assert_eq!(self.errors.lines().count(), count, "{self:#?}");
        self
    }

    /// Checks that a line on standard error has this start and this cause.
    #[track_caller]
    pub(crate) fn has_error(&self, start: &str, cause: &str) -> &Self {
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

    /// Like [`sqlite`](Self::sqlite), with empty tables, which a delivery needs.
    pub(crate) async fn migrated() -> Self {
        let shop = Self::sqlite();
        shop.run(&["migrate"]).await.is_clean();
        shop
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

    pub(crate) async fn serve(&self) -> Service {
        Service::start_in(&self.folder, &self.variables()).await
    }

    pub(crate) async fn run(&self, args: &[&str]) -> Said {
        let output = run(&self.folder, args, &self.variables()).await;
        Said {
            status: output.status.code(),
            out: String::from_utf8(output.stdout).unwrap(),
            errors: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Starts a command without waiting for it. It is killed when it is dropped.
    pub(crate) fn spawn(&self, args: &[&str]) -> Child {
        let mut command = command(&self.folder, args);
        let silent = command.stdout(Stdio::null()).stderr(Stdio::null());
        silent.envs(self.variables()).spawn().unwrap()
    }

    /// Saves `file.csv`, and imports it with these flags.
    pub(crate) async fn import(&self, file: impl AsRef<[u8]>, flags: &[&str]) -> Said {
        std::fs::write(self.folder.path().join("file.csv"), file).unwrap();
        self.run(&[&["import", "file.csv"], flags].concat()).await
    }

    pub(crate) async fn apply(&self, file: impl AsRef<[u8]>) -> Said {
        self.import(file, &["--apply"]).await
    }

    pub(crate) async fn apply_with(&self, file: impl AsRef<[u8]>, flags: &[&str]) -> Said {
        self.import(file, &[&["--apply"], flags].concat()).await
    }

    /// Checks that the dry run and the import both exit with 1 and the same messages, and change
    /// nothing.
    pub(crate) async fn stops_at(&self, file: &str, flags: &[&str]) -> Said {
        let before = self.export().await;
        let dry_run = self.import(file, flags).await;
        let said = self.apply_with(file, flags).await;
        let verdicts = [&dry_run, &said].map(|said| (said.status, &said.errors));
        assert_eq!(
            verdicts,
            [(Some(1), &said.errors); 2],
            "{flags:?}: {said:#?}"
        );
        assert_eq!(self.export().await, before, "{said:#?}");
        said
    }

    /// Orders, pays and ships some units.
    pub(crate) async fn ship(&self, order_id: &str, lines: &[(&str, u64)]) {
        let inventory = self.inventory().await;
        let order = inventory.order(order_id);
        order.lock(lines.iter().copied()).await.unwrap();
        order.reserve().await.unwrap();
        order.deduct().await.unwrap();
        inventory.close().await;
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
