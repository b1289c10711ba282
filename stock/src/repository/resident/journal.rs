//! Moves the first release's journal from Redis into the database when the repository is opened.
//!
//! That release applied all operations in Redis, and wrote them to the database from a journal. Its
//! requests keep their ids and their order here, so each is written once, even if several instances
//! start together or one is killed. A request is written only if its rows are still in the epochs
//! in which it was accepted, because a later epoch may have sold its units again. All other
//! requests are added to the rejected orders, which `stock reconcile` lists.

mod database;
mod entry;

use std::collections::HashMap;

use redis::{Script, cmd};

use self::entry::{AcceptedRequest, RejectedRequest};
use super::order::StreamId;
use super::redis::{REJECTED_ORDERS_KEY, REQUEST_IDS_KEY, ResidentRedis, StreamEntry};
use crate::repository::error::RepositoryError;
use crate::store::Store;

/// The maximum number of stream entries that one `XRANGE` reads.
const MAX_ENTRIES_PER_READ: usize = 64;

/// No more entries are added to a transaction once it has this many requests.
const MAX_REQUESTS_PER_TRANSACTION: usize = 2_000;

/// Maps the id of each entry that is to be removed from a stream to the entry's rejected requests.
type RejectionsByEntry = HashMap<String, Vec<RejectedRequest>>;

fn resident_key(name: &str) -> String {
    format!("product_stock:resident:{name}")
}

/// Empties the journal, and removes the keys that belong to it.
pub(super) async fn migrate_to_database(
    redis: &ResidentRedis,
    store: &Store,
) -> Result<(), RepositoryError> {
    // Only the first version of this crate wrote a journal, so there usually is none. Look for one
    // with just `XLEN` and `HGET`, so that the Redis user needs no permission for the commands that
    // empty it.
    let waiting: u64 = redis
        .query(cmd("XLEN").arg(resident_key("journal")))
        .await?;
    let counted: Option<String> = redis
        .query(cmd("HGET").arg(resident_key("state")).arg("backlog"))
        .await?;
    if waiting == 0 && counted.is_none() {
        return Ok(());
    }
    tracing::info!(
        entries = waiting,
        "moving the journal of an earlier release from Redis to the database"
    );
    stop_sales_of_first_release(redis).await?;
    drain_journal_into_database(redis, store).await?;
    report_diverged_records(redis).await?;
    let generation: Option<i64> = redis
        .query(cmd("HGET").arg(resident_key("state")).arg("generation"))
        .await?;
    let generation = generation.unwrap_or(0);
    for number in [generation, generation - 1] {
        migrate_request_ids(redis, &resident_key(&format!("requests:{number}"))).await?;
    }
    let rest = ["records", "state"].map(resident_key);
    redis.query(cmd("UNLINK").arg(&rest)).await
}

/// Closes the journal's records before it is drained. An instance that was left running by mistake
/// can then no longer confirm an order, which would be lost with the journal.
async fn stop_sales_of_first_release(redis: &ResidentRedis) -> Result<(), RepositoryError> {
    let records: Vec<String> = redis
        .query(cmd("SMEMBERS").arg(resident_key("records")))
        .await?;
    for records in records.chunks(1_000) {
        let mut closing = redis::pipe();
        for record in records {
            closing
                .hdel(resident_key(record), &["run_id", "sequence"])
                .ignore();
            closing
                .unlink(resident_key(&format!("{record}:holds")))
                .ignore();
        }
        redis
            .with_connection(async |commands, _| closing.exec_async(commands).await)
            .await?;
    }
    Ok(())
}

async fn drain_journal_into_database(
    redis: &ResidentRedis,
    store: &Store,
) -> Result<(), RepositoryError> {
    let journal = resident_key("journal");
    loop {
        let (accepted, mut rejections) = read_oldest_entries(redis, &journal).await?;
        if rejections.is_empty() {
            return Ok(());
        }
        let (records, rejected) = database::write_requests(store, &accepted).await?;
        for (request, reason) in rejected {
            let of_entry = rejections.entry(request.entry_id.clone()).or_default();
            of_entry.push(request.to_rejected(reason));
        }
        redis.update_rows_and_remove_orders(&records, &[]).await?;
        remove_entries_and_store_rejections(redis, &journal, &rejections).await?;
    }
}

/// Adds to the rejected orders each record that the first release found to contradict the database,
/// along with the requests for it that were kept for an operator to decide. That release has
/// already written those requests' changes to other records.
async fn report_diverged_records(redis: &ResidentRedis) -> Result<(), RepositoryError> {
    let diverged: HashMap<String, String> = redis
        .query(cmd("HGETALL").arg(resident_key("diverged")))
        .await?;
    for (name, why) in &diverged {
        let record = name.rsplit_once(':').map_or("", |(record, _epoch)| record);
        let reason = format!("the record {record} contradicted the database: {why}");
        let kept = resident_key(&format!("{record}:kept"));
        loop {
            let (accepted, mut rejections) = read_oldest_entries(redis, &kept).await?;
            if rejections.is_empty() {
                break;
            }
            for request in accepted
                .into_iter()
                .filter_map(|request| request.restrict_to_record(record))
            {
                let of_entry = rejections.entry(request.entry_id.clone()).or_default();
                of_entry.push(request.to_rejected(reason.clone()));
            }
            remove_entries_and_store_rejections(redis, &kept, &rejections).await?;
        }
        // Also add the record itself to the list of rejections that `stock reconcile` shows. The
        // record contradicted the database, so an operator must check it even if Redis has kept
        // none of its requests.
        let mut list = cmd("XADD");
        list.arg(REJECTED_ORDERS_KEY).arg(&["*", "reason", &reason]);
        redis.query::<()>(&list).await?;
        redis
            .query::<()>(cmd("HDEL").arg(resident_key("diverged")).arg(name))
            .await?;
    }
    Ok(())
}

/// Reads the accepted requests from the oldest entries of a stream. Damaged entries are returned as
/// rejections.
async fn read_oldest_entries(
    redis: &ResidentRedis,
    stream: &str,
) -> Result<(Vec<AcceptedRequest>, RejectionsByEntry), RepositoryError> {
    let mut range = cmd("XRANGE");
    range
        .arg(stream)
        .arg(&["-", "+", "COUNT"])
        .arg(MAX_ENTRIES_PER_READ);
    let mut accepted = Vec::new();
    let mut rejections = RejectionsByEntry::new();
    for (entry_id, fields) in redis.query::<Vec<StreamEntry>>(&range).await? {
        let mut rejected = Vec::new();
        match entry::parse_accepted_requests(&entry_id, &fields) {
            Some(requests) => accepted.extend(requests),
            None => rejected.push(entry::rejection_for_damaged_entry(&entry_id, &fields)),
        }
        rejections.insert(entry_id, rejected);
        if accepted.len() >= MAX_REQUESTS_PER_TRANSACTION {
            break;
        }
    }
    Ok((accepted, rejections))
}

/// Removes entries from a stream, and adds their rejected requests to the stream of rejected
/// orders.
async fn remove_entries_and_store_rejections(
    redis: &ResidentRedis,
    stream: &str,
    rejections: &RejectionsByEntry,
) -> Result<(), RepositoryError> {
    for [request_id, _, reason] in rejections.values().flatten() {
        tracing::error!(
            request_id,
            reason,
            "cannot write an accepted request from the journal to the database; \
             run `stock reconcile` for details"
        );
    }
    let script = Script::new(include_str!("journal/remove.lua"));
    let mut call = script.key(stream);
    call.key(REJECTED_ORDERS_KEY)
        .arg(serde_json::json!(rejections).to_string());
    redis
        .with_connection(async |commands, _| call.invoke_async(commands).await)
        .await
}

/// Moves request ids from one of the first release's hashes into the current set, so that a
/// client's retry gets the original response.
async fn migrate_request_ids(redis: &ResidentRedis, hash: &str) -> Result<(), RepositoryError> {
    let mut scan = 0;
    loop {
        let (next, stream_ids): (u64, HashMap<String, String>) = redis
            .query(cmd("HSCAN").arg(hash).arg(scan).arg("COUNT").arg(1_000))
            .await?;
        let mut add = cmd("ZADD");
        add.arg(REQUEST_IDS_KEY);
        for (id, stream_id) in &stream_ids {
            let milliseconds =
                StreamId::parse(stream_id).map_or(0, |stream_id| stream_id.milliseconds);
            add.arg(milliseconds).arg(id);
        }
        // If Redis rejects the ids, for example because it is out of memory, drop the remaining
        // ones so that the instance can still start. A retry with a dropped id is not written
        // twice, because the database's log has the id too.
        let is_rejected = !stream_ids.is_empty() && redis.query::<()>(&add).await.is_err();
        if next == 0 || is_rejected {
            return redis.query(cmd("UNLINK").arg(hash)).await;
        }
        scan = next;
    }
}
