//! The token with which a database [claims a shared Redis](crate::redis_owner).

mod location;

use super::db::pool::Pool;
use super::db::url::host_label;
use super::facts::digest;
use super::{DatabaseUrl, Store, StoreError};
use crate::domain::operation::MAX_INTEGER;

const REDIS_TOKEN_FACT: &str = "redis_token";

/// The [place](Store::place) of the instance that stored the token.
const REDIS_TOKEN_PLACE_FACT: &str = "redis_token_place";

impl Store {
    /// A digest of where the database is. Two containers can have different files at one path.
    pub(crate) fn location(&self) -> u64 {
        let text = match (&self.url, &self.reads) {
            (DatabaseUrl::MySql(url), Pool::MySql(server)) => location::of_server(
                server.server_name().as_deref(),
                &host_label(&url.options),
                url.options.get_database(),
            ),
            (DatabaseUrl::Sqlite(file), _) => location::of_file(&file.path),
            _ => String::new(),
        };
        digest(&[&text])
    }

    /// A digest of where this instance runs, and of where it has found the database.
    pub(crate) fn place(&self) -> u64 {
        digest(&[
            &redlock::internals::host_name(),
            &self.location().to_string(),
        ])
    }

    /// Returns the token for Redis. Replaces one from another place, because this database may be a
    /// copy. A needless replacement costs only a handover.
    pub(crate) async fn redis_token_for_this_place(&self) -> Result<u64, StoreError> {
        let place = self.place();
        if self.fact(REDIS_TOKEN_PLACE_FACT).await? == Some(place) {
            return self.redis_token_except(None).await;
        }
        let token = self.replace_redis_token().await?;
        self.set_fact(REDIS_TOKEN_PLACE_FACT, place).await?;
        Ok(token)
    }

    /// Returns the token for Redis, after replacing one that is missing or `unwanted`.
    pub(crate) async fn redis_token_except(
        &self,
        unwanted: Option<u64>,
    ) -> Result<u64, StoreError> {
        match self.fact(REDIS_TOKEN_FACT).await? {
            Some(token) if Some(token) != unwanted => Ok(token),
            _ => self.replace_redis_token().await,
        }
    }

    /// Stores the successor of a token. It is derived from that token, so that instances which hand
    /// Redis over at the same moment agree on it.
    pub(crate) async fn store_redis_token_after(&self, token: u64) -> Result<u64, StoreError> {
        let next = digest(&[&token.to_string()]) + 1;
        self.set_fact(REDIS_TOKEN_FACT, next).await?;
        Ok(next)
    }

    pub(crate) async fn replace_redis_token(&self) -> Result<u64, StoreError> {
        let token = rand::random_range(1..=MAX_INTEGER);
        self.set_fact(REDIS_TOKEN_FACT, token).await?;
        Ok(token)
    }
}
