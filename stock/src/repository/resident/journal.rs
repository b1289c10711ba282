//! Carries the journal of release cbd55d1 into the database, when the repository is opened.
//!
//! That release carried out all operations in Redis, and wrote them to the database from a journal.
//! Its requests keep their ids and their order here, so each is written once, even if several
//! instances start together or one is killed. A request is written only while its rows still have
//! its epochs, because a later epoch may have sold its units again. All others join the refused
//! orders, which `stock reconcile` lists.

mod entry;

use std::collections::{HashMap, HashSet};

use redis::{Script, cmd};

use self::entry::Accepted;
use super::order::Place;
use super::redis::{Entry, REFUSED, REQUESTS, ResidentRedis};
use crate::domain::record::{RowWrite, StockRecord};
use crate::domain::unit_of_work::UnitOfWork;
use crate::error::RepositoryError;
use crate::store::{Store, StoreError, Transaction};

/// The start of all keys.
const PREFIX: &str = "product_stock:resident";

/// How many entries of a stream share a transaction.
const ENTRIES: usize = 16;

/// Empties the journal, and removes the keys that belong to it.
pub(super) async fn carry_over(
    redis: &ResidentRedis,
    store: &Store,
) -> Result<(), RepositoryError> {
    let key = |name: &str| format!("{PREFIX}:{name}");
    // These two commands are all that a Redis without a journal has to permit.
    let waiting: u64 = redis.ask(cmd("XLEN").arg(key("journal"))).await?;
    let counted: Option<String> = redis
        .ask(cmd("HGET").arg(key("state")).arg("backlog"))
        .await?;
    if waiting == 0 && counted.is_none() {
        return Ok(());
    }
    let records: Vec<String> = redis.ask(cmd("SMEMBERS").arg(key("records"))).await?;
    // An instance of that release stops selling these records, and loads them again after a rollback.
    for records in records.chunks(1_000) {
        let mut closing = redis::pipe();
        for record in records {
            closing.hdel(key(record), "run_id").ignore();
            closing.unlink(key(&format!("{record}:holds"))).ignore();
        }
        redis
            .run(async |commands, _| closing.exec_async(commands).await)
            .await?;
    }
    // That release moved entries that contradicted the database into a stream for each record.
    let diverged: Vec<String> = redis.ask(cmd("HKEYS").arg(key("diverged"))).await?;
    let kept = diverged.iter().filter_map(|name| name.rsplit_once(':'));
    let kept = kept.map(|(record, _epoch)| key(&format!("{record}:kept")));
    let streams: Vec<_> = kept.chain([key("journal")]).collect();
    for stream in &streams {
        empty_stream(redis, store, stream).await?;
    }
    let generation: Option<i64> = redis
        .ask(cmd("HGET").arg(key("state")).arg("generation"))
        .await?;
    let generation = generation.unwrap_or(0);
    let requests = [generation - 1, generation].map(|number| key(&format!("requests:{number}")));
    for hash in &requests {
        remember_requests(redis, hash).await?;
    }
    let others = ["records", "diverged", "state"].map(key);
    redis.ask(cmd("UNLINK").arg(&requests).arg(&others)).await
}

/// Copies the request ids of a hash, so that a client's repeat gets its first answer.
async fn remember_requests(redis: &ResidentRedis, hash: &str) -> Result<(), RepositoryError> {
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
        if !places.is_empty() {
            redis.ask::<()>(&add).await?;
        }
        if next == 0 {
            return Ok(());
        }
        scan = next;
    }
}

async fn empty_stream(
    redis: &ResidentRedis,
    store: &Store,
    stream: &str,
) -> Result<(), RepositoryError> {
    let remove = Script::new(include_str!("journal/remove.lua"));
    let mut oldest = cmd("XRANGE");
    oldest.arg(stream).arg(&["-", "+", "COUNT"]).arg(ENTRIES);
    loop {
        let entries: Vec<Entry> = redis.ask(&oldest).await?;
        if entries.is_empty() {
            return Ok(());
        }
        let mut refused = HashMap::new();
        let mut accepted = Vec::new();
        for (place, fields) in &entries {
            let mut refusals = Vec::new();
            match entry::parse(place, fields) {
                Some(requests) => accepted.extend(requests),
                None => refusals.push(entry::unreadable(place, fields)),
            }
            refused.insert(place.clone(), refusals);
        }
        let (records, refusals) = write(store, &accepted).await?;
        for (request, reason) in refusals {
            tracing::error!(
                request_id = %request.request.request_id,
                reason,
                "an accepted request of the journal cannot be written; see `stock reconcile`"
            );
            let of_entry = refused.entry(request.place.clone()).or_default();
            of_entry.push(request.refused(reason));
        }
        redis.sync(&records, &[]).await?;
        let mut call = remove.key(stream);
        call.key(REFUSED)
            .arg(serde_json::json!(refused).to_string());
        redis
            .run(async |commands, _| call.invoke_async::<()>(commands).await)
            .await?;
        tracing::info!(
            requests = accepted.len(),
            "a part of the journal of an earlier release is carried over"
        );
    }
}

/// The records after the requests that the database has now, and the other requests with the reason.
type Written<'a> = (Vec<StockRecord>, Vec<(&'a Accepted, String)>);

async fn write<'a>(store: &Store, accepted: &'a [Accepted]) -> Result<Written<'a>, StoreError> {
    if accepted.is_empty() {
        return Ok(Written::default());
    }
    let mut transaction = store.begin().await?;
    match apply(&mut transaction, accepted).await {
        Ok(written) => transaction.commit().await.map(|()| written),
        Err(error) => {
            transaction.rollback().await;
            Err(error)
        }
    }
}

async fn apply<'a>(
    transaction: &mut Transaction,
    accepted: &'a [Accepted],
) -> Result<Written<'a>, StoreError> {
    let requests = || accepted.iter().map(|accepted| &accepted.request);
    let mut keys: Vec<_> = requests().flat_map(|request| request.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let rows = transaction.lock_rows(&keys).await?;
    let ids: Vec<_> = requests().map(|it| it.request_id.clone()).collect();
    let logged = transaction.find_requests(&ids).await?;
    let known: HashSet<_> = logged.iter().map(|it| it.request_id.clone()).collect();

    let mut work = UnitOfWork::default();
    work.put_known(logged);
    for row in &rows {
        work.put_row(*row, None);
    }
    let needed = work.needed_holds(requests());
    if !needed.is_empty() {
        for hold in transaction.find_holds(&needed).await? {
            work.put_hold(hold);
        }
    }

    let epochs: HashSet<_> = rows
        .iter()
        .filter_map(|row| Some((row.record.key, row.resident_epoch?)))
        .collect();
    let (mut records, mut refused) = Written::default();
    for one in accepted {
        let is_current = one.epochs.iter().all(|epoch| epochs.contains(epoch));
        if !is_current && !known.contains(&one.request.request_id) {
            let reason = "its record was loaded again or released before the request was written";
            refused.push((one, reason.to_owned()));
            continue;
        }
        match work.apply(&one.request) {
            Ok(answer) => records.extend(answer.records),
            Err(rejection) => refused.push((one, rejection.to_string())),
        }
    }
    let mut writes = work.into_writes();
    if writes.rows.is_empty() {
        // Another instance's commit is visible a moment before it is on disk. This one follows it.
        let unchanged = rows.first().map(|row| RowWrite::new(row, *row));
        writes.rows.extend(unchanged);
    }
    transaction.put(&writes).await?;
    Ok((records, refused))
}
