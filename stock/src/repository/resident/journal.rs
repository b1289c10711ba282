//! Carries the journal of the first release into the database, when the repository is opened.
//!
//! That release applied all operations in Redis, and wrote them to the database from a journal.
//! Its requests keep their ids and their order here, so each is written once, even if several
//! instances start together or one is killed. A request is written only while its rows still have
//! its epochs, because a later epoch may have sold its units again. All others join the rejected
//! orders, which `stock reconcile` lists.

mod database;
mod entry;

use std::collections::HashMap;

use redis::{Script, cmd};

use self::entry::{Accepted, Refused};
use super::order::Place;
use super::redis::{Entry, REFUSED, REQUESTS, ResidentRedis};
use crate::repository::error::RepositoryError;
use crate::store::Store;

/// The most entries that are read at once.
const ENTRIES: usize = 64;

/// A transaction takes no further entry once it has so many requests.
const REQUESTS_AT_ONCE: usize = 2_000;

/// The rejected requests of each entry that leaves a stream, by the id of the entry.
type Settled = HashMap<String, Vec<Refused>>;

fn key(name: &str) -> String {
    format!("product_stock:resident:{name}")
}

/// Empties the journal, and removes the keys that belong to it.
pub(super) async fn carry_over(
    redis: &ResidentRedis,
    store: &Store,
) -> Result<(), RepositoryError> {
    // Only the first version of this crate wrote a journal, so there usually is none. Look for one
    // with just `XLEN` and `HGET`, so that the Redis user needs no permission for the commands that
    // empty it.
    let waiting: u64 = redis.ask(cmd("XLEN").arg(key("journal"))).await?;
    let counted: Option<String> = redis
        .ask(cmd("HGET").arg(key("state")).arg("backlog"))
        .await?;
    if waiting == 0 && counted.is_none() {
        return Ok(());
    }
    tracing::info!(
        entries = waiting,
        "moving the journal of an earlier release from Redis to the database"
    );
    close_records(redis).await?;
    write_journal(redis, store).await?;
    list_diverged(redis).await?;
    let generation: Option<i64> = redis
        .ask(cmd("HGET").arg(key("state")).arg("generation"))
        .await?;
    let generation = generation.unwrap_or(0);
    for number in [generation, generation - 1] {
        move_request_ids(redis, &key(&format!("requests:{number}"))).await?;
    }
    let rest = ["records", "state"].map(key);
    redis.ask(cmd("UNLINK").arg(&rest)).await
}

/// Ends the sales of an instance of that release. After a rollback it loads the records again.
async fn close_records(redis: &ResidentRedis) -> Result<(), RepositoryError> {
    let records: Vec<String> = redis.ask(cmd("SMEMBERS").arg(key("records"))).await?;
    for records in records.chunks(1_000) {
        let mut closing = redis::pipe();
        for record in records {
            closing.hdel(key(record), &["run_id", "sequence"]).ignore();
            closing.unlink(key(&format!("{record}:holds"))).ignore();
        }
        redis
            .run(async |commands, _| closing.exec_async(commands).await)
            .await?;
    }
    Ok(())
}

async fn write_journal(redis: &ResidentRedis, store: &Store) -> Result<(), RepositoryError> {
    let journal = key("journal");
    loop {
        let (accepted, mut settled) = oldest(redis, &journal).await?;
        if settled.is_empty() {
            return Ok(());
        }
        let (records, refused) = database::write(store, &accepted).await?;
        for (request, reason) in refused {
            let of_entry = settled.entry(request.place.clone()).or_default();
            of_entry.push(request.refused(reason));
        }
        redis.sync(&records, &[]).await?;
        remove(redis, &journal, &settled).await?;
    }
}

/// Lists the records that contradicted the database under that release, and the requests that it
/// kept of them for an operator's decision. It has written their changes of other records.
async fn list_diverged(redis: &ResidentRedis) -> Result<(), RepositoryError> {
    let diverged: HashMap<String, String> = redis.ask(cmd("HGETALL").arg(key("diverged"))).await?;
    for (name, why) in &diverged {
        let record = name.rsplit_once(':').map_or("", |(record, _epoch)| record);
        let reason = format!("the record {record} contradicted the database: {why}");
        let kept = key(&format!("{record}:kept"));
        loop {
            let (accepted, mut settled) = oldest(redis, &kept).await?;
            if settled.is_empty() {
                break;
            }
            for request in accepted.into_iter().filter_map(|it| it.part_of(record)) {
                let of_entry = settled.entry(request.place.clone()).or_default();
                of_entry.push(request.refused(reason.clone()));
            }
            remove(redis, &kept, &settled).await?;
        }
        // Also add the record itself to the list of rejections that `stock reconcile` shows. The
        // record contradicted the database, so an operator must check it even if Redis has kept
        // none of its requests.
        let mut list = cmd("XADD");
        list.arg(REFUSED).arg(&["*", "reason", &reason]);
        redis.ask::<()>(&list).await?;
        redis
            .ask::<()>(cmd("HDEL").arg(key("diverged")).arg(name))
            .await?;
    }
    Ok(())
}

/// The accepted requests of the oldest entries of a stream. Damaged entries are rejected already.
async fn oldest(
    redis: &ResidentRedis,
    stream: &str,
) -> Result<(Vec<Accepted>, Settled), RepositoryError> {
    let mut range = cmd("XRANGE");
    range.arg(stream).arg(&["-", "+", "COUNT"]).arg(ENTRIES);
    let mut accepted = Vec::new();
    let mut settled = Settled::new();
    for (place, fields) in redis.ask::<Vec<Entry>>(&range).await? {
        let mut refused = Vec::new();
        match entry::parse(&place, &fields) {
            Some(requests) => accepted.extend(requests),
            None => refused.push(entry::unreadable(&place, &fields)),
        }
        settled.insert(place, refused);
        if accepted.len() >= REQUESTS_AT_ONCE {
            break;
        }
    }
    Ok((accepted, settled))
}

/// Removes entries from a stream, and lists their rejected requests.
async fn remove(
    redis: &ResidentRedis,
    stream: &str,
    settled: &Settled,
) -> Result<(), RepositoryError> {
    for [request_id, _, reason] in settled.values().flatten() {
        tracing::error!(
            request_id,
            reason,
            "cannot write an accepted request from the journal to the database; \
             run `stock reconcile` for details"
        );
    }
    let script = Script::new(include_str!("journal/remove.lua"));
    let mut call = script.key(stream);
    call.key(REFUSED)
        .arg(serde_json::json!(settled).to_string());
    redis
        .run(async |commands, _| call.invoke_async(commands).await)
        .await
}

/// Moves the request ids of a hash, so that a client's retry gets its first response.
async fn move_request_ids(redis: &ResidentRedis, hash: &str) -> Result<(), RepositoryError> {
    let mut scan = 0;
    loop {
        let (next, places): (u64, HashMap<String, String>) = redis
            .ask(cmd("HSCAN").arg(hash).arg(scan).arg("COUNT").arg(1_000))
            .await?;
        let mut add = cmd("ZADD");
        add.arg(REQUESTS);
        for (id, place) in &places {
            let milliseconds = Place::parse(place).map_or(0, |place| place.milliseconds);
            add.arg(milliseconds).arg(id);
        }
        // If Redis rejects the ids, for example because it is out of memory, drop the remaining
        // ones so that the instance can still start. A retry with a dropped id is not written
        // twice, because the database's log has the id too.
        let is_rejected = !places.is_empty() && redis.ask::<()>(&add).await.is_err();
        if next == 0 || is_rejected {
            return redis.ask(cmd("UNLINK").arg(hash)).await;
        }
        scan = next;
    }
}
