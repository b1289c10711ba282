//! The Redis commands for resident records. The command that places orders is in `take`.
//!
//! NOTE: a server that has reached `maxmemory` must reject only new orders, or it could never be
//! emptied. So no command here uses MULTI, and every script except `take.lua` makes a deletion its
//! first write.

mod connection;
mod row;
mod take;

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use redis::aio::MultiplexedConnection;
use redis::{
    Cmd, ConnectionInfo, FromRedisValue, RedisError, RedisResult, Script, ToRedisArgs, Value,
};
use serde_json::{Value as Json, json};

pub(super) use self::row::RedisRecordState;
pub(super) use self::take::{NewOrder, TakeResult, UnitsToTake};

use self::connection::Connector;
use self::row::{RELEASING_RUN_ID, RESIDENCE_FIELDS};
use super::order::{PlacedOrder, StreamId};
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;
pub(super) use crate::redis::connection::ORDERS_STREAM_KEY;
use crate::redis::record::{self, CacheMessage, RECORD_FIELDS, cache_channel_name};
use crate::redis_owner::Ownership;
use crate::repository::error::RepositoryError;

/// The stream of orders that the database has rejected.
pub(super) const REJECTED_ORDERS_KEY: &str = "product_stock:resident:refused";

/// The sorted set of recent request ids, scored by time.
pub(super) const REQUEST_IDS_KEY: &str = "product_stock:resident:requests";

/// How long a record stays marked for release unless the mark is renewed. If the instance dies, the
/// record can be loaded again after this time.
pub(super) const RELEASE_MARK_TTL_MS: u64 = 2_000;

/// A client for the Redis server that holds the resident records.
#[derive(Debug)]
pub(super) struct ResidentRedis {
    connector: Connector,
    /// The maximum number of orders in the stream.
    pub(super) max_backlog: u64,
    /// Whether the server has rejected a command for lack of memory.
    was_full: AtomicBool,
}

/// An order that can leave the stream, with the reason if the database has rejected it.
pub(super) type WrittenOrRejectedOrder = (StreamId, Option<String>);

/// A summary of the unwritten orders in the stream.
#[derive(Debug)]
pub(super) struct PendingOrders {
    /// The stream id of the newest order.
    pub(super) newest: Option<StreamId>,
    /// The records that have orders in the stream.
    pub(super) keys: Vec<StockKey>,
    /// The records for which Redis has no count of pending units, because they are not resident or
    /// the count was lost.
    pub(super) uncounted: Vec<StockKey>,
}

/// An order that was acknowledged, and that the database has rejected later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedOrder {
    /// The id of its request.
    pub request_id: String,
    /// Its changes, as stored in the stream `product_stock:resident:refused`.
    pub order: String,
    /// The reason of the rejection.
    pub reason: String,
}

impl ResidentRedis {
    /// Creates the client, which connects on first use.
    pub(super) fn new(
        redis: ConnectionInfo,
        ownership: Option<Arc<Ownership>>,
        max_backlog: u64,
    ) -> Self {
        Self {
            connector: Connector::new(redis, ownership),
            max_backlog,
            was_full: AtomicBool::new(false),
        }
    }

    /// Runs commands. `work` gets the connection and the `run_id` of the server.
    pub(super) async fn with_connection<T>(
        &self,
        work: impl AsyncFnOnce(&mut MultiplexedConnection, &str) -> RedisResult<T>,
    ) -> Result<T, RepositoryError> {
        let mut connection = self
            .connector
            .get_or_connect()
            .await
            .map_err(unavailable_error)?;
        let outcome = work(&mut connection.link.commands, &connection.run_id).await;
        outcome.map_err(|error| {
            connection.mark_broken_if_needed(&error);
            self.was_full
                .fetch_or(is_out_of_memory(&error), Ordering::Relaxed);
            unavailable_error(error)
        })
    }

    pub(super) async fn query<T: FromRedisValue>(
        &self,
        command: &Cmd,
    ) -> Result<T, RepositoryError> {
        self.with_connection(async |commands, _| command.query_async(commands).await)
            .await
    }

    /// Runs a script.
    pub(super) async fn eval<T: FromRedisValue>(
        &self,
        script: &str,
        keys: impl ToRedisArgs,
        arguments: impl ToRedisArgs,
    ) -> Result<T, RepositoryError> {
        let script = Script::new(script);
        let mut call = script.key(keys);
        call.arg(arguments);
        self.with_connection(async |commands, _| call.invoke_async(commands).await)
            .await
    }

    /// Whether the server has rejected a command for lack of memory since the last call.
    pub(super) fn take_was_full(&self) -> bool {
        self.was_full.swap(false, Ordering::Relaxed)
    }

    /// Whether the server rejects orders now, for lack of memory.
    pub(super) async fn is_full(&self) -> bool {
        // Probe with a write that changes nothing: `XX` only updates existing members, and no
        // request has an empty id.
        let mut probe = redis::cmd("ZADD");
        probe.arg(REQUEST_IDS_KEY).arg(&["XX", "0", ""]);
        match self.query::<()>(&probe).await {
            Err(RepositoryError::ResidentUnavailable { source }) => is_out_of_memory(&source),
            _ => false,
        }
    }

    /// Reads the state of a record.
    pub(super) async fn read_record_state(
        &self,
        key: StockKey,
    ) -> Result<RedisRecordState, RepositoryError> {
        let mut command = redis::cmd("HMGET");
        command
            .arg(hash_key(key))
            .arg(&RESIDENCE_FIELDS)
            .arg(&RECORD_FIELDS);
        self.with_connection(async |commands, run_id| {
            Ok(RedisRecordState::parse(
                key,
                run_id,
                &command.query_async::<Vec<_>>(commands).await?,
            ))
        })
        .await
    }

    /// Reads the state of each record and the units of its orders in the stream, in one atomic
    /// step.
    pub(super) async fn read_rows_and_stream_units(
        &self,
        keys: &[StockKey],
    ) -> Result<Vec<(RedisRecordState, u64)>, RepositoryError> {
        let script = Script::new(include_str!("snapshot.lua"));
        let mut call = script.key(ORDERS_STREAM_KEY);
        call.key(hash_keys(keys))
            .arg(&RESIDENCE_FIELDS)
            .arg(&RECORD_FIELDS);
        self.with_connection(async |commands, run_id| {
            let (hashes, orders): (Vec<Vec<_>>, Vec<StreamEntry>) =
                call.invoke_async(commands).await?;
            let with_units = |(&key, fields): (_, Vec<_>)| {
                let row = RedisRecordState::parse(key, run_id, &fields);
                let share = format!("{} {}", hash_key(key), row.epoch.unwrap_or_default());
                let units = orders
                    .iter()
                    .filter_map(|(_, fields)| fields.get(&share)?.parse::<u64>().ok())
                    .sum();
                (row, units)
            };
            Ok(keys.iter().zip(hashes).map(with_units).collect())
        })
        .await
    }

    /// Finds out which of these records have unwritten orders in the stream.
    pub(super) async fn pending_orders(
        &self,
        keys: &[StockKey],
    ) -> Result<PendingOrders, RepositoryError> {
        let mut all = redis::pipe();
        all.cmd("XREVRANGE")
            .arg((ORDERS_STREAM_KEY, "+", "-", "COUNT", 1));
        for key in keys {
            all.cmd("HGET").arg(hash_key(*key)).arg("pending");
        }
        let responses: Vec<Value> = self
            .with_connection(async |commands, _| all.query_async(commands).await)
            .await?;
        let newest = responses
            .first()
            .and_then(|value| redis::from_redis_value_ref::<Vec<StreamEntry>>(value).ok());
        let mut pending = PendingOrders {
            newest: newest.and_then(|entries| StreamId::parse(&entries.first()?.0)),
            keys: Vec::new(),
            uncounted: Vec::new(),
        };
        for (key, units) in keys.iter().zip(&responses[1..]) {
            match redis::from_redis_value_ref::<u64>(units) {
                Ok(0) => {}
                Ok(_) => pending.keys.push(*key),
                Err(_) => pending.uncounted.push(*key),
            }
        }
        Ok(pending)
    }

    /// How many orders the stream contains.
    pub(super) async fn pending_order_count(&self) -> Result<u64, RepositoryError> {
        self.query(redis::cmd("XLEN").arg(ORDERS_STREAM_KEY)).await
    }

    /// The oldest orders of the stream.
    pub(super) async fn oldest_orders(
        &self,
        limit: usize,
    ) -> Result<Vec<PlacedOrder>, RepositoryError> {
        let entries = self
            .xrange((ORDERS_STREAM_KEY, "-", "+", "COUNT", limit))
            .await?;
        let order = |(stream_id, fields): &StreamEntry| {
            Some(PlacedOrder::parse(StreamId::parse(stream_id)?, fields))
        };
        Ok(entries.iter().filter_map(order).collect())
    }

    /// Whether the stream has an order with this id.
    pub(super) async fn has_order(&self, stream_id: StreamId) -> Result<bool, RepositoryError> {
        let stream_id = stream_id.to_string();
        Ok(!self
            .xrange((ORDERS_STREAM_KEY, &stream_id, &stream_id))
            .await?
            .is_empty())
    }

    /// The orders that the database has rejected.
    pub(super) async fn rejected_orders(&self) -> Result<Vec<RejectedOrder>, RepositoryError> {
        let entries = self.xrange((REJECTED_ORDERS_KEY, "-", "+")).await?;
        let read = |(_, mut fields): StreamEntry| {
            let mut field = |name| fields.remove(name).unwrap_or_default();
            RejectedOrder {
                request_id: field("request"),
                order: field("order"),
                reason: field("reason"),
            }
        };
        Ok(entries.into_iter().map(read).collect())
    }

    async fn xrange(
        &self,
        arguments: impl ToRedisArgs,
    ) -> Result<Vec<StreamEntry>, RepositoryError> {
        self.query(redis::cmd("XRANGE").arg(arguments)).await
    }

    /// Stores `rows` in Redis wherever its copy is older, and removes `orders`, which must be in
    /// stream order, from the stream. Also notifies the instances that cache these records.
    pub(super) async fn update_rows_and_remove_orders(
        &self,
        rows: &[StockRecord],
        orders: &[WrittenOrRejectedOrder],
    ) -> Result<(), RepositoryError> {
        let mut rows = rows.to_vec();
        rows.sort_unstable_by_key(|record| (record.key, Reverse(record.version)));
        rows.dedup_by_key(|record| record.key);
        let row = |record: &StockRecord| {
            // Send the numbers as text, because Lua would round large ids.
            let fields =
                record::fields(record).map(|(name, value)| [name.to_owned(), value.to_string()]);
            json!([hash_key(record.key), record.version, fields.as_flattened()])
        };
        let hint =
            |record: &StockRecord| CacheMessage::Changed(record.key, record.version).to_string();
        let reason = |(stream_id, reason): &WrittenOrRejectedOrder| {
            Some((stream_id.to_string(), reason.clone()?))
        };
        let arguments = (
            Json::from_iter(rows.iter().map(row)).to_string(),
            cache_channel_name(self.connector.db()),
            Json::from_iter(rows.iter().map(hint)).to_string(),
            json!(HashMap::<_, _>::from_iter(orders.iter().filter_map(reason))).to_string(),
            Vec::from_iter(orders.iter().map(|(stream_id, _)| stream_id.to_string())),
        );
        self.eval(
            include_str!("sync.lua"),
            (ORDERS_STREAM_KEY, REJECTED_ORDERS_KEY),
            arguments,
        )
        .await
    }

    /// Stores a record under a new epoch. Returns false if the epoch in Redis is no longer `seen`,
    /// or if the record is marked for release.
    pub(super) async fn store_under_new_epoch(
        &self,
        record: &StockRecord,
        epoch: u64,
        seen: Option<u64>,
    ) -> Result<bool, RepositoryError> {
        let script = Script::new(include_str!("load.lua"));
        let mut call = script.key(hash_key(record.key));
        call.arg(seen.map(|epoch| epoch.to_string()).unwrap_or_default());
        call.arg(RELEASING_RUN_ID);
        call.arg(("epoch", epoch, "pending", 0, &record::fields(record)[..]));
        self.with_connection(async |commands, run_id| {
            call.arg("run_id").arg(run_id).invoke_async(commands).await
        })
        .await
    }

    /// Marks records that are about to be released, or renews their marks. Returns their current
    /// epochs, which will never accept orders again.
    pub(super) async fn mark_for_release(
        &self,
        keys: &[StockKey],
    ) -> Result<HashMap<StockKey, u64>, RepositoryError> {
        let script = include_str!("close.lua");
        let epochs: Vec<Option<u64>> = self
            .eval(
                script,
                hash_keys(keys),
                (RELEASING_RUN_ID, RELEASE_MARK_TTL_MS),
            )
            .await?;
        let epochs = keys.iter().zip(epochs);
        Ok(epochs
            .filter_map(|(key, epoch)| Some((*key, epoch?)))
            .collect())
    }

    /// Removes the release marks of these records, and deletes each hash whose epoch is listed in
    /// `ended`. Orders stay in the stream.
    pub(super) async fn remove_release_marks(
        &self,
        keys: &[StockKey],
        ended: &HashMap<StockKey, u64>,
    ) -> Result<(), RepositoryError> {
        let epoch = |key| ended.get(key).map(u64::to_string).unwrap_or_default();
        let epochs: Vec<_> = keys.iter().map(epoch).collect();
        self.eval(
            include_str!("unmark.lua"),
            hash_keys(keys),
            (RELEASING_RUN_ID, epochs),
        )
        .await
    }
}

/// An entry of a stream.
pub(super) type StreamEntry = (String, HashMap<String, String>);

/// Returns the key of the Redis hash that stores a record.
fn hash_key(key: StockKey) -> String {
    format!(
        "product_stock:resident:{}:{}",
        key.variant_id, key.warehouse_id
    )
}

fn hash_keys(keys: &[StockKey]) -> Vec<String> {
    keys.iter().copied().map(hash_key).collect()
}

/// Searches the error's text, because Redis 6 puts the OOM code in the middle of a script's error.
fn is_out_of_memory(error: &RedisError) -> bool {
    error.to_string().contains("when used memory >")
}

pub(super) fn unavailable_error(error: RedisError) -> RepositoryError {
    RepositoryError::ResidentUnavailable { source: error }
}
