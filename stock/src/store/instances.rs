//! The table `stock_instances`: the addresses of the instances that accept forwarded requests.

use super::db::row::Row;
use super::db::statement::{Sql, Statement};
use super::{Store, StoreError};

const SELECT_INSTANCE: Sql =
    Sql::portable("SELECT address, certificate FROM stock_instances WHERE public_key = ?");

const UPSERT_INSTANCE: Sql = Sql {
    mysql: "INSERT INTO stock_instances (public_key, address, certificate, renewed_at) VALUES (?, ?, ?, UTC_TIMESTAMP(6))
        ON DUPLICATE KEY UPDATE address = VALUES(address), renewed_at = UTC_TIMESTAMP(6)",
    sqlite: "REPLACE INTO stock_instances (public_key, address, certificate, renewed_at)
        VALUES (?, ?, ?, strftime('%Y-%m-%d %H:%M:%f', 'now'))",
};

const DELETE_STALE_INSTANCES: Sql = Sql {
    mysql: "DELETE FROM stock_instances WHERE renewed_at < UTC_TIMESTAMP(6) - INTERVAL 10 MINUTE",
    sqlite: "DELETE FROM stock_instances WHERE renewed_at < strftime('%Y-%m-%d %H:%M:%f', 'now', '-10 minutes')",
};

/// How an instance is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    /// `HOST:PORT`.
    pub(crate) address: String,
    /// The fingerprint of its TLS certificate. `None` for plain HTTP.
    pub(crate) certificate: Option<String>,
}

impl Store {
    /// The endpoint of the instance with this public key, if it is registered.
    pub(crate) async fn find_instance_endpoint(
        &self,
        public_key: &str,
    ) -> Result<Option<Endpoint>, StoreError> {
        let statement = Statement::new(&SELECT_INSTANCE, [public_key.into()]);
        Ok(self.query_rows(statement, parse_endpoint).await?.pop())
    }

    /// Adds or renews the row of an instance, and deletes those that were not renewed for ten
    /// minutes.
    pub(crate) async fn register_instance(
        &self,
        public_key: &str,
        endpoint: &Endpoint,
    ) -> Result<(), StoreError> {
        let renew = Statement::new(&UPSERT_INSTANCE, [public_key.into()])
            .bind(endpoint.address.as_str())
            .bind(endpoint.certificate.as_deref());
        self.execute_in_transaction(renew).await?;
        self.execute_in_transaction(Statement::new(&DELETE_STALE_INSTANCES, []))
            .await
            .map(drop)
    }
}

fn parse_endpoint(row: &Row) -> Result<Endpoint, StoreError> {
    Ok(Endpoint {
        address: row.string("address")?,
        certificate: row.optional_string("certificate")?,
    })
}
