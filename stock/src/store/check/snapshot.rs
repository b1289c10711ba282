//! The statements of a check. They share one reading transaction, and each reads a limited number
//! of rows.
//!
//! They use only columns that every release has, so a database can be checked before it is
//! migrated.

use std::ops::RangeInclusive;

use super::tally::{Content, Fact, Held, Key, Levels, Record, State};
use crate::store::db::pool::Pool;
use crate::store::db::row::{Row, damaged};
use crate::store::db::session::Session;
use crate::store::db::statement::{Sql, Statement};
use crate::store::{Page, Store, StoreError};

/// How many row numbers a page spans.
const PAGE: u64 = 2_000;

/// The migration that adds `stock_skus`.
const SCHEMA_WITH_SKUS: u64 = 7;

/// The session is silent while the output waits for a slow reader, such as `less`. Hence the longer
/// timeout.
const BEGIN: Sql = Sql {
    mysql: "SET wait_timeout = 600; SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ;
        START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY",
    sqlite: "BEGIN",
};

/// A table whose rows belong to records.
pub(super) struct Table {
    /// The name of its rows, for the user.
    pub(super) what: &'static str,
    /// Takes a range of row numbers, and a range of record numbers. `+ 0` keeps the database on
    /// the primary key.
    page: Sql,
    /// Finds the first row above a number. The numbers have large gaps after pruning, and after a
    /// restore.
    next: Sql,
    content: fn(&Row) -> Result<Content, StoreError>,
}

pub(super) const RECORDS: Table = Table {
    what: "records",
    page: Sql::same(
        "SELECT id AS stock_id, variant_id, warehouse_id, version, pruned_version,
            stock, available_stock, locked_stock, reserved_stock, held_locked, held_reserved
        FROM product_stocks WHERE id BETWEEN ? AND ? AND id + 0 BETWEEN ? AND ? ORDER BY id",
    ),
    next: Sql::same("SELECT MIN(id) AS id FROM product_stocks WHERE id > ?"),
    content: record,
};

pub(super) const ENTRIES: Table = Table {
    what: "log entries",
    page: Sql::same(
        "SELECT stock_id, variant_id, warehouse_id, version,
            before_available, before_locked, before_reserved, after_available, after_locked, after_reserved
        FROM product_stock_logs WHERE id BETWEEN ? AND ? AND stock_id + 0 BETWEEN ? AND ? ORDER BY id",
    ),
    next: Sql::same("SELECT MIN(id) AS id FROM product_stock_logs WHERE id > ?"),
    content: entry,
};

pub(super) const HOLDS: Table = Table {
    what: "open holds",
    page: Sql::same(
        "SELECT stock_id, variant_id, warehouse_id, locked, reserved
        FROM stock_holds WHERE id BETWEEN ? AND ? AND stock_id + 0 BETWEEN ? AND ? AND (locked <> 0 OR reserved <> 0)",
    ),
    next: Sql::same("SELECT MIN(id) AS id FROM stock_holds WHERE id > ?"),
    content: |row| held(row, ["locked", "reserved"]).map(Content::OpenHold),
};

const PRODUCTS: Sql = Sql {
    mysql: "SELECT variant_id, MIN(product_id) AS lowest, MAX(product_id) AS highest
        FROM product_stocks FORCE INDEX (product_stocks_key)
        WHERE variant_id >= ? GROUP BY variant_id ORDER BY variant_id LIMIT 1000",
    sqlite: "SELECT variant_id, MIN(product_id) AS lowest, MAX(product_id) AS highest
        FROM product_stocks WHERE variant_id >= ? GROUP BY variant_id ORDER BY variant_id LIMIT 1000",
};

const SKU: Sql = Sql::same("SELECT sku FROM stock_skus WHERE variant_id = ?");

/// A variant, and its SKU if it has one.
#[derive(Debug)]
pub(crate) struct Variant {
    pub(crate) id: i64,
    pub(crate) sku: Option<String>,
}

/// The database at one moment. Its connection is closed on drop, which ends the transaction.
pub(super) struct Snapshot {
    session: Session,
    has_skus: bool,
}

impl Snapshot {
    /// Fails at once if one of the tables is missing.
    pub(super) async fn open(store: &Store, schema: u64) -> Result<Self, StoreError> {
        let begin = match store.reads {
            Pool::MySql(_) => BEGIN.mysql,
            Pool::Sqlite(..) => BEGIN.sqlite,
        };
        let mut session = store.reads.session().await?;
        session.text(begin.to_owned()).await?;
        let has_skus = schema >= SCHEMA_WITH_SKUS;
        let mut snapshot = Self { session, has_skus };
        for table in [&RECORDS, &ENTRIES, &HOLDS] {
            snapshot.row_after(table, 0).await?;
        }
        snapshot.variant(0).await?;
        Ok(snapshot)
    }

    /// The rows from the number `start` on that belong to these records. A page can be empty
    /// although more follow.
    pub(super) async fn page(
        &mut self,
        table: &'static Table,
        start: u64,
        records: RangeInclusive<u64>,
    ) -> Result<Page<Fact>, StoreError> {
        let last = start + PAGE - 1;
        let values = [start, last, *records.start(), *records.end()].map(Into::into);
        let rows = self
            .session
            .all(Statement::new(&table.page, values))
            .await?;
        let facts = rows.iter().map(|row| fact(table, row));
        Ok(Page {
            items: facts.collect::<Result<_, _>>()?,
            next: self.row_after(table, last).await?,
        })
    }

    async fn row_after(
        &mut self,
        table: &'static Table,
        id: u64,
    ) -> Result<Option<u64>, StoreError> {
        let statement = Statement::new(&table.next, [id.into()]);
        self.session.one(statement).await?.optional("id")
    }

    /// Searches a page of variants from `start` on. Each result has the variant, and its lowest and
    /// highest product.
    pub(super) async fn variants_with_several_products(
        &mut self,
        start: u64,
    ) -> Result<Page<(i64, [i64; 2])>, StoreError> {
        let statement = Statement::new(&PRODUCTS, [start.into()]);
        let mut items = Vec::new();
        let mut next = None;
        for row in self.session.all(statement).await? {
            let [id, lowest, highest] = numbers(&row, ["variant_id", "lowest", "highest"])?;
            if lowest != highest {
                items.push((id, [lowest, highest]));
            }
            next = id.checked_add(1).map(i64::unsigned_abs);
        }
        Ok(Page { items, next })
    }

    pub(super) async fn variant(&mut self, id: i64) -> Result<Variant, StoreError> {
        if !self.has_skus {
            return Ok(Variant { id, sku: None });
        }
        let statement = Statement::new(&SKU, [u64::try_from(id).ok().into()]);
        let row = self.session.all(statement).await?.pop();
        let sku = row.map(|row| row.string("sku")).transpose()?;
        Ok(Variant { id, sku })
    }
}

fn fact(table: &Table, row: &Row) -> Result<Fact, StoreError> {
    let [variant_id, warehouse_id] = numbers(row, ["variant_id", "warehouse_id"])?;
    Ok(Fact {
        stock_id: row.unsigned("stock_id")?,
        key: Key {
            variant_id,
            warehouse_id,
        },
        content: (table.content)(row)?,
    })
}

fn record(row: &Row) -> Result<Content, StoreError> {
    let [stock, version, pruned_version] = numbers(row, ["stock", "version", "pruned_version"])?;
    let levels = levels(row, ["available_stock", "locked_stock", "reserved_stock"])?;
    Ok(Content::Record(Record {
        stock,
        state: State { version, levels },
        pruned_version,
        held: held(row, ["held_locked", "held_reserved"])?,
    }))
}

fn entry(row: &Row) -> Result<Content, StoreError> {
    let [version] = numbers(row, ["version"])?;
    let before = levels(
        row,
        ["before_available", "before_locked", "before_reserved"],
    )?;
    let levels = levels(row, ["after_available", "after_locked", "after_reserved"])?;
    let after = State { version, levels };
    Ok(Content::Entry { before, after })
}

fn levels(row: &Row, columns: [&str; 3]) -> Result<Levels, StoreError> {
    let [available, locked, reserved] = numbers(row, columns)?;
    Ok(Levels {
        available,
        locked,
        reserved,
    })
}

fn held(row: &Row, columns: [&str; 2]) -> Result<Held, StoreError> {
    let [locked, reserved] = numbers(row, columns)?;
    Ok(Held { locked, reserved })
}

fn numbers<const N: usize>(row: &Row, columns: [&str; N]) -> Result<[i64; N], StoreError> {
    let mut numbers = [0; N];
    for (number, column) in numbers.iter_mut().zip(columns) {
        *number = row
            .number(column)?
            .ok_or_else(|| damaged(column, &"NULL"))?;
    }
    Ok(numbers)
}
