//! The table `stock_former_skus`: the SKUs that variants had before they were renamed.
//!
//! No unique key spans both SKU tables. So a writer first puts its SKU into `stock_skus`, which
//! makes it wait for any rename that is removing that SKU. Only then does it look for the SKU in
//! `stock_former_skus`.

use super::Binding;
use crate::domain::sku::Sku;
use crate::store::conflict::Cause;
use crate::store::db::statement::{Hex, Sql, Statement, unhex};
use crate::store::{Store, StoreError, Transaction};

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
    /// Gives a variant a new SKU. Fails with [`StoreError::Conflict`] if `present` is outdated, or
    /// another variant has or had that SKU.
    pub(crate) async fn rename(&self, present: &Binding, to: &Sku) -> Result<(), StoreError> {
        let mut transaction = self.begin().await?;
        let Err(error) = transaction.rename(present, to).await else {
            return transaction.commit().await;
        };
        transaction.rollback().await;
        if error.is_unique_violation() {
            return Err(Cause::CreatedMeanwhile.into());
        }
        Err(error)
    }
}

impl Transaction {
    async fn rename(&mut self, present: &Binding, to: &Sku) -> Result<(), StoreError> {
        let from = present.sku.as_str();
        let variant_id = present.variant_id.get();
        let rename = Statement::new(&RENAME_SKU, [to.as_str().into(), from.into()]);
        self.execute_all([
            rename.bind(variant_id).must_write(1),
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
    pub(in crate::store) async fn reject_former_skus(
        &mut self,
        skus: &[&Sku],
    ) -> Result<(), StoreError> {
        if skus.is_empty() {
            return Ok(());
        }
        let skus = skus.iter().map(|sku| [Hex(sku.as_str())]);
        let statement = Statement::new(&SELECT_ANY_FORMER_SKU, []).bind_rows(skus);
        if self.find(statement, |_| Ok(())).await?.is_empty() {
            return Ok(());
        }
        Err(Cause::CreatedMeanwhile.into())
    }
}
