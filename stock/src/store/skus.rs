//! The table `stock_skus`: the present SKU of each variant.

mod former;

use std::collections::HashMap;

use super::db::row::Row;
use super::db::statement::{Hex, Sql, Statement, sorted_distinct, unhex};
use super::{Store, StoreError};
use crate::domain::operation::Id;
use crate::domain::sku::Sku;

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

/// A SKU and its variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) sku: Sku,
    pub(crate) variant_id: Id,
}

impl Store {
    /// Maps each known SKU, whether current or former, to its variant's current binding.
    pub(crate) async fn bindings_of_skus(
        &self,
        skus: &[Sku],
    ) -> Result<HashMap<Sku, Binding>, StoreError> {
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
    ) -> Result<HashMap<Sku, Binding>, StoreError> {
        let skus = sorted_distinct(skus.iter())
            .into_iter()
            .map(|sku| [Hex(sku.as_str())]);
        let statement = Statement::new(&SELECT_BINDINGS_OF_SKUS, []).bind_rows(skus);
        let read = |row: &Row| {
            let asked = Sku::new(&row.string("asked")?).map_err(damaged_sku_row)?;
            Ok((asked, parse_binding(row)?))
        };
        Ok(self.find(statement, read).await?.into_iter().collect())
    }

    /// The bindings of those variants that have one.
    pub(crate) async fn bindings_of_variants(
        &self,
        variant_ids: &[Id],
    ) -> Result<Vec<Binding>, StoreError> {
        if variant_ids.is_empty() {
            return Ok(Vec::new());
        }
        let read = |variant_ids: Vec<Id>| async move {
            let variant_ids = sorted_distinct(variant_ids.iter().map(|id| [id.get()]));
            let statement = Statement::new(&SELECT_BINDINGS_OF_VARIANTS, []).bind_rows(variant_ids);
            let found = self.find(statement, parse_binding).await?.into_iter();
            Ok(found.map(|binding| (binding.variant_id, binding)).collect())
        };
        let found = self.shared.skus_of_variants.run(variant_ids, read).await?;
        let own = variant_ids.iter().filter_map(|id| found.get(id));
        Ok(own.cloned().collect())
    }
}

/// A statement that inserts these bindings, if there are any.
pub(super) fn insert(bindings: &[Binding]) -> Option<Statement<'static>> {
    let rows = bindings
        .iter()
        .map(|binding| (Hex(binding.sku.as_str()), binding.variant_id.get()));
    (!bindings.is_empty()).then(|| Statement::new(&INSERT_SKUS, []).bind_rows(rows))
}

/// The column `sku` of a row. `None` for NULL.
pub(super) fn parse_sku(row: &Row) -> Result<Option<Sku>, StoreError> {
    let sku = row
        .optional_string("sku")?
        .as_deref()
        .map(Sku::new)
        .transpose();
    sku.map_err(damaged_sku_row)
}

pub(super) fn parse_binding(row: &Row) -> Result<Binding, StoreError> {
    Ok(Binding {
        sku: Sku::new(&row.string("sku")?).map_err(damaged_sku_row)?,
        variant_id: Id::new(row.unsigned("variant_id")?).map_err(damaged_sku_row)?,
    })
}

fn damaged_sku_row(error: impl std::fmt::Display) -> StoreError {
    StoreError::Damaged {
        reason: format!("stock_skus: {error}"),
    }
}
