//! The set-based SQL that several baselines share. It validates nothing.

use std::path::Path;

use crate::database::Engine;

/// The columns of a record in a list, from `product_stocks AS s` and `stock_skus AS k`.
pub(crate) const RECORD: &str = "s.id, sku, s.variant_id, warehouse_id, product_id, stock,
    available_stock, locked_stock, reserved_stock, version";

pub(crate) const RECORDS_WITH_SKUS: &str =
    "product_stocks AS s LEFT JOIN stock_skus AS k ON k.variant_id = s.variant_id";

pub(crate) const SKUS_WITH_RECORDS: &str =
    "stock_skus AS k CROSS JOIN product_stocks AS s ON s.variant_id = k.variant_id";

/// The rows of the table `incoming`, with their records.
pub(crate) const INCOMING_RECORDS: &str = "incoming AS i
    CROSS JOIN stock_skus AS k ON k.sku = i.sku
    CROSS JOIN product_stocks AS s ON s.variant_id = k.variant_id AND s.warehouse_id = i.warehouse";

pub(crate) const LOG_COLUMNS: &str = "stock_id, variant_id, warehouse_id, request_id, position,
    order_id, action, quantity, before_stock, before_available, before_locked, before_reserved,
    after_stock, after_available, after_locked, after_reserved, version";

/// Adds up a shop, to show that a baseline has made the same changes.
pub(crate) const TOTALS: &str = "
    SELECT COUNT(*), SUM(available_stock), SUM(locked_stock), SUM(version), SUM(pruned_version)
        FROM product_stocks;
    SELECT COUNT(*), SUM(quantity) FROM product_stock_logs;
    SELECT state, COUNT(*) FROM stock_holds GROUP BY state ORDER BY state;";

impl Engine {
    fn choose<T>(self, sqlite: T, mariadb: T) -> T {
        match self {
            Self::Sqlite => sqlite,
            Self::Mariadb => mariadb,
        }
    }

    /// Loads a CSV file into the temporary table `incoming`. Its columns are `sku` and `numbers`.
    pub(crate) fn load(self, file: &Path, numbers: &[&str]) -> String {
        let file = file.display();
        let numbers = String::from_iter(numbers.iter().map(|name| format!(", {name} BIGINT")));
        let text = self.choose("TEXT", "VARCHAR(128) COLLATE utf8mb4_bin");
        let load = self.choose(
            format!("\n.import --csv --skip 1 --schema temp '{file}' incoming\n"),
            format!("LOAD DATA LOCAL INFILE '{file}' INTO TABLE incoming FIELDS TERMINATED BY ',' IGNORE 1 LINES;"),
        );
        format!("CREATE TEMPORARY TABLE incoming (sku {text}{numbers});{load}")
    }

    /// Joins two texts.
    pub(crate) fn concat(self, first: &str, second: &str) -> String {
        self.choose(
            format!("{first} || {second}"),
            format!("CONCAT({first}, {second})"),
        )
    }

    /// Updates each record `s` from the row `c` of `source` whose `stock_id` it has.
    pub(crate) fn update_records(self, source: &str, set: &str) -> String {
        self.choose(
            format!("UPDATE product_stocks AS s SET {set} FROM {source} AS c WHERE s.id = c.stock_id;"),
            format!("UPDATE {source} AS c STRAIGHT_JOIN product_stocks AS s ON s.id = c.stock_id SET {set};"),
        )
    }

    /// Commits a request that adds to the stock, or resets it. `query` selects `stock_id` and
    /// `added`, once for each record.
    pub(crate) fn change_stock(self, action: &str, query: &str) -> String {
        let request = format!("{:032x}", rand::random::<u128>());
        let quantity = if action == "add" {
            "added"
        } else {
            "stock + added"
        };
        let update = self.update_records(
            "changes",
            "stock = stock + added, available_stock = available_stock + added, version = version + 1",
        );
        format!(
            "BEGIN; CREATE TEMPORARY TABLE changes AS {query};
            INSERT INTO product_stock_logs ({LOG_COLUMNS})
            SELECT id, variant_id, warehouse_id, '{request}', id, NULL, '{action}', {quantity},
                stock, available_stock, locked_stock, reserved_stock,
                stock + added, available_stock + added, locked_stock, reserved_stock, version + 1
            FROM changes CROSS JOIN product_stocks ON id = stock_id;
            {update} COMMIT; DROP TABLE changes;"
        )
    }

    /// Commits new records for the rows of `source`, which has `sku` and `quantity`.
    pub(crate) fn create_records(self, source: &str) -> String {
        let request = format!("{:032x}", rand::random::<u128>());
        format!(
            "BEGIN; CREATE TEMPORARY TABLE created AS SELECT sku, quantity,
                (SELECT MAX(variant_id) FROM product_stocks) + ROW_NUMBER() OVER () AS variant FROM {source};
            INSERT INTO stock_skus (sku, variant_id) SELECT sku, variant FROM created;
            INSERT INTO product_stocks (product_id, variant_id, stock, available_stock)
                SELECT variant, variant, quantity, quantity FROM created;
            INSERT INTO product_stock_logs ({LOG_COLUMNS})
                SELECT id, variant, 0, '{request}', id, NULL, 'reset', stock, 0, 0, 0, 0, stock, stock, 0, 0, 0
                FROM created CROSS JOIN product_stocks ON variant_id = variant;
            COMMIT; DROP TABLE created;"
        )
    }

    /// Logs and applies the lock (`sign` 1) or the unlock (`sign` -1) of all open holds, each of
    /// which has one unit.
    pub(crate) fn move_open_holds(self, sign: i8) -> String {
        let action = if sign > 0 { "lock" } else { "unlock" };
        let request = self.concat(&format!("'{action}-'"), "order_id");
        let update = self.update_records(
            "(SELECT stock_id, COUNT(*) AS holds FROM moved GROUP BY stock_id)",
            &format!(
                "available_stock = available_stock - {sign} * holds, version = version + holds,
                locked_stock = locked_stock + {sign} * holds, held_locked = held_locked + {sign} * holds"
            ),
        );
        format!(
            "CREATE TEMPORARY TABLE moved AS SELECT order_id, stock_id,
                ROW_NUMBER() OVER (PARTITION BY stock_id) AS n FROM stock_holds WHERE expires_at <= '2100-01-01';
            INSERT INTO product_stock_logs ({LOG_COLUMNS})
            SELECT id, variant_id, warehouse_id, {request}, id, order_id, '{action}', 1,
                stock, available_stock - {sign} * (n - 1), locked_stock + {sign} * (n - 1), reserved_stock,
                stock, available_stock - {sign} * n, locked_stock + {sign} * n, reserved_stock, version + n
            FROM moved CROSS JOIN product_stocks ON id = stock_id ORDER BY stock_id, n;
            {update}"
        )
    }
}
