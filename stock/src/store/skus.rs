//! The tables `stock_skus`, with the current SKU of each variant, and `stock_former_skus`, with the
//! SKUs that variants had before they were renamed.
//!
//! No unique key spans both SKU tables. So a writer first puts its SKU into `stock_skus`, which
//! makes it wait for any rename that is removing that SKU. Only then does it look for the SKU in
//! `stock_former_skus`.

use std::collections::HashMap;

use super::conflict::ConflictCause;
use super::db::row::Row;
use super::db::statement::{Hex, Sql, Statement, sorted_distinct, unhex};
use super::{Store, StoreError, Transaction};
use crate::domain::operation::Id;
use crate::domain::sku::{Sku, SkuBinding};

const INSERT_SKUS: Sql = Sql {
    mysql: concat!("INSERT INTO stock_skus (sku, variant_id)
        SELECT ", unhex!(utf8, "sku"), ", variant_id FROM JSON_TABLE(?, '$[*]' COLUMNS (
            sku VARCHAR(256) CHARACTER SET ascii PATH '$[0]', variant_id BIGINT PATH '$[1]')) AS listed"),
    sqlite: concat!("INSERT INTO stock_skus (sku, variant_id)
        SELECT ", unhex!(sqlite, "value ->> 0"), ", value ->> 1 FROM json_each(?)"),
};

/// Reads both SKU tables in one statement, so that a concurrent rename cannot hide a SKU.
const SELECT_BINDINGS_OF_SKUS: Sql = Sql {
    mysql: concat!("SELECT COALESCE(p.sku, f.sku) AS asked, COALESCE(p.sku, r.sku) AS sku,
            COALESCE(p.variant_id, r.variant_id) AS variant_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted VARCHAR(256) CHARACTER SET ascii PATH '$[0]')) AS listed
        LEFT JOIN stock_skus AS p FORCE INDEX (PRIMARY) ON p.sku = ", unhex!(utf8, "wanted"), "
        LEFT JOIN stock_former_skus AS f FORCE INDEX (PRIMARY) ON f.sku = ", unhex!(utf8, "wanted"), "
        LEFT JOIN stock_skus AS r FORCE INDEX (stock_skus_variant) ON r.variant_id = f.variant_id
        WHERE p.sku IS NOT NULL OR r.sku IS NOT NULL"),
    sqlite: concat!("SELECT COALESCE(p.sku, f.sku) AS asked, COALESCE(p.sku, r.sku) AS sku,
            COALESCE(p.variant_id, r.variant_id) AS variant_id
        FROM json_each(?)
        LEFT JOIN stock_skus AS p ON p.sku = ", unhex!(sqlite, "value ->> 0"), "
        LEFT JOIN stock_former_skus AS f ON f.sku = ", unhex!(sqlite, "value ->> 0"), "
        LEFT JOIN stock_skus AS r ON r.variant_id = f.variant_id
        WHERE p.sku IS NOT NULL OR r.sku IS NOT NULL"),
};

const SELECT_BINDINGS_OF_VARIANTS: Sql = Sql {
    mysql: "SELECT sku, variant_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted BIGINT PATH '$[0]')) AS listed
        STRAIGHT_JOIN stock_skus FORCE INDEX (stock_skus_variant) ON variant_id = wanted",
    sqlite: "SELECT sku, variant_id FROM json_each(?) CROSS JOIN stock_skus ON variant_id = value ->> 0",
};

#[cfg(feature = "service")]
const SELECT_RECORD_EXCEPT_SKUS_LIKE: Sql = Sql::portable(
    "SELECT r.id FROM product_stocks AS r LEFT JOIN stock_skus AS s ON s.variant_id = r.variant_id
    WHERE s.sku IS NULL OR s.sku NOT LIKE ? LIMIT 1",
);

const RENAME_SKU: Sql =
    Sql::portable("UPDATE stock_skus SET sku = ? WHERE sku = ? AND variant_id = ?");

const INSERT_FORMER_SKU: Sql =
    Sql::portable("INSERT INTO stock_former_skus (sku, variant_id) VALUES (?, ?)");

const DELETE_FORMER_SKU: Sql =
    Sql::portable("DELETE FROM stock_former_skus WHERE sku = ? AND variant_id = ?");

const SELECT_ANY_FORMER_SKU: Sql = Sql {
    mysql: concat!("SELECT variant_id
        FROM JSON_TABLE(?, '$[*]' COLUMNS (wanted VARCHAR(256) CHARACTER SET ascii PATH '$[0]')) AS listed
        STRAIGHT_JOIN stock_former_skus FORCE INDEX (PRIMARY) ON sku = ", unhex!(utf8, "wanted"), " LIMIT 1"),
    sqlite: concat!("SELECT variant_id
        FROM json_each(?) CROSS JOIN stock_former_skus ON sku = ", unhex!(sqlite, "value ->> 0"), " LIMIT 1"),
};

impl Store {
    /// Whether any record lacks a SKU that matches this SQL pattern.
    #[cfg(feature = "service")]
    pub(crate) async fn has_records_except_skus_like(
        &self,
        pattern: &str,
    ) -> Result<bool, StoreError> {
        if self.schema_version().await? == 0 {
            return Ok(false);
        }
        let select = Statement::new(&SELECT_RECORD_EXCEPT_SKUS_LIKE, [pattern.into()]);
        match self.query_rows(select, Row::row_id).await {
            // The tables are older than SKUs.
            Err(StoreError::MissingTable(_)) => Ok(true),
            found => Ok(!found?.is_empty()),
        }
    }

    /// Maps each known SKU, whether current or former, to its variant's current binding.
    pub(crate) async fn bindings_of_skus(
        &self,
        skus: &[Sku],
    ) -> Result<HashMap<Sku, SkuBinding>, StoreError> {
        if skus.is_empty() {
            return Ok(HashMap::new());
        }
        let read = |skus| self.read_bindings_of_skus(skus);
        let found = self.shared.variants_of_skus.run(skus, read).await?;
        let own = skus.iter().filter_map(|sku| found.get_key_value(sku));
        Ok(own
            .map(|(sku, binding)| (sku.clone(), binding.clone()))
            .collect())
    }

    async fn read_bindings_of_skus(
        &self,
        skus: Vec<Sku>,
    ) -> Result<HashMap<Sku, SkuBinding>, StoreError> {
        let skus = sorted_distinct(skus.iter())
            .into_iter()
            .map(|sku| [Hex(sku.as_str())]);
        let statement = Statement::new(&SELECT_BINDINGS_OF_SKUS, []).bind_rows_as_json(skus);
        let read = |row: &Row| {
            let asked = Sku::new(&row.string("asked")?).map_err(damaged_sku_error)?;
            Ok((asked, parse_binding(row)?))
        };
        Ok(self
            .query_rows(statement, read)
            .await?
            .into_iter()
            .collect())
    }

    /// The bindings of those variants that have one.
    pub(crate) async fn bindings_of_variants(
        &self,
        variant_ids: &[Id],
    ) -> Result<Vec<SkuBinding>, StoreError> {
        if variant_ids.is_empty() {
            return Ok(Vec::new());
        }
        let read = |variant_ids: Vec<Id>| async move {
            let statement = select_by_variants(variant_ids.iter().map(|id| id.get()));
            let found = self.query_rows(statement, parse_binding).await?.into_iter();
            Ok(found.map(|binding| (binding.variant_id, binding)).collect())
        };
        let found = self.shared.skus_of_variants.run(variant_ids, read).await?;
        let own = variant_ids.iter().filter_map(|id| found.get(id));
        Ok(own.cloned().collect())
    }

    /// Gives a variant a new SKU. Fails with [`StoreError::Conflict`] if `present` is outdated, or
    /// another variant has or had that SKU.
    pub(crate) async fn rename_variant_sku(
        &self,
        present: &SkuBinding,
        to: &Sku,
    ) -> Result<(), StoreError> {
        let mut transaction = self.begin().await?;
        let Err(error) = transaction.rename_variant_sku(present, to).await else {
            return transaction.commit().await;
        };
        transaction.rollback().await;
        if error.is_unique_violation() {
            return Err(ConflictCause::CreatedMeanwhile.into());
        }
        Err(error)
    }
}

impl Transaction {
    async fn rename_variant_sku(
        &mut self,
        present: &SkuBinding,
        to: &Sku,
    ) -> Result<(), StoreError> {
        let from = present.sku.as_str();
        let variant_id = present.variant_id.get();
        let rename = Statement::new(&RENAME_SKU, [to.as_str().into(), from.into()]);
        self.execute_all([
            rename.bind(variant_id).expect_rows_written(1),
            Statement::new(&INSERT_FORMER_SKU, [from.into(), variant_id.into()]),
            // Remove the new SKU from the list of SKUs that the variant had earlier. It is in that
            // list if a rename is undone, as in A to B to A.
            Statement::new(&DELETE_FORMER_SKU, [to.as_str().into(), variant_id.into()]),
        ])
        .await?;
        self.reject_former_skus(&[to]).await
    }

    /// Fails with [`StoreError::Conflict`] if any of these SKUs, which this transaction has just
    /// written, is also a former SKU.
    pub(super) async fn reject_former_skus(&mut self, skus: &[&Sku]) -> Result<(), StoreError> {
        if skus.is_empty() {
            return Ok(());
        }
        let skus = skus.iter().map(|sku| [Hex(sku.as_str())]);
        let statement = Statement::new(&SELECT_ANY_FORMER_SKU, []).bind_rows_as_json(skus);
        if self.query_rows(statement, |_| Ok(())).await?.is_empty() {
            return Ok(());
        }
        Err(ConflictCause::CreatedMeanwhile.into())
    }
}

/// A statement that finds the bindings of these variants.
pub(super) fn select_by_variants(variant_ids: impl Iterator<Item = u64>) -> Statement<'static> {
    let variant_ids = sorted_distinct(variant_ids.map(|id| [id]));
    Statement::new(&SELECT_BINDINGS_OF_VARIANTS, []).bind_rows_as_json(variant_ids)
}

/// A statement that inserts these bindings, if there are any.
pub(super) fn insert_statement(bindings: &[SkuBinding]) -> Option<Statement<'static>> {
    let rows = bindings
        .iter()
        .map(|binding| (Hex(binding.sku.as_str()), binding.variant_id.get()));
    (!bindings.is_empty()).then(|| Statement::new(&INSERT_SKUS, []).bind_rows_as_json(rows))
}

/// The column `sku` of a row. `None` for NULL.
pub(super) fn parse_sku(row: &Row) -> Result<Option<Sku>, StoreError> {
    let sku = row
        .optional_string("sku")?
        .as_deref()
        .map(Sku::new)
        .transpose();
    sku.map_err(damaged_sku_error)
}

pub(super) fn parse_binding(row: &Row) -> Result<SkuBinding, StoreError> {
    Ok(SkuBinding {
        sku: Sku::new(&row.string("sku")?).map_err(damaged_sku_error)?,
        variant_id: Id::new(row.unsigned("variant_id")?).map_err(damaged_sku_error)?,
    })
}

fn damaged_sku_error(error: impl std::fmt::Display) -> StoreError {
    StoreError::Damaged {
        reason: format!("stock_skus: {error}"),
    }
}
