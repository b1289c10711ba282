//! The in-process cache level. Along with each record, it tracks the minimum version that may be
//! cached.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quick_cache::unsync::Cache;
use redlock::internals::Mutex;

use super::Settings;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRecord;

/// The records in this process.
#[derive(Debug)]
pub(super) struct LocalLevel {
    entries: Mutex<Cache<StockKey, Entry>>,
    /// Incremented whenever the subscription to other instances starts or stops, and whenever the
    /// cache is cleared. Records that were cached before the latest reset are ignored.
    reset_count: AtomicU64,
    /// Incremented whenever the cache is cleared.
    clear_count: AtomicU64,
    /// Whether this instance is receiving cache updates from other instances.
    is_subscribed: AtomicBool,
    ttl: Duration,
    /// The TTL of records while this instance is not receiving updates.
    short_ttl: Duration,
}

/// What this instance knows of a record.
#[derive(Debug, Clone, Copy)]
struct Entry {
    /// The largest version that this instance knows.
    min_version: u64,
    /// The record with that version.
    record: Option<StockRecord>,
    reset_count: u64,
    record_expires: Instant,
    /// When the minimum version expires too. It must expire, because a restored database may have
    /// only older versions.
    version_expires: Instant,
}

/// A snapshot of the cache's counters, taken before a read. The record that is read is used only if
/// the cache has not been reset since.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReadStamp {
    reset_count: u64,
    is_subscribed: bool,
}

impl LocalLevel {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            entries: Mutex::new(Cache::new(
                usize::try_from(settings.capacity).unwrap_or(usize::MAX),
            )),
            reset_count: AtomicU64::new(0),
            clear_count: AtomicU64::new(0),
            is_subscribed: AtomicBool::new(false),
            ttl: settings.ttl,
            short_ttl: settings.ttl_without_redis,
        }
    }

    /// Returns a stamp for a read or a change that starts now.
    pub(super) fn new_read_stamp(&self) -> ReadStamp {
        // NOTE: read `reset_count` first, because a reset raises that counter last. A stamp with
        // the new `reset_count` then has the new `is_subscribed` too.
        let reset_count = self.reset_count.load(Ordering::SeqCst);
        ReadStamp {
            reset_count,
            is_subscribed: self.is_subscribed(),
        }
    }

    /// Whether this instance has been receiving updates since the stamp, and was not cleared.
    pub(super) fn is_current(&self, stamp: ReadStamp) -> bool {
        stamp.is_subscribed && stamp.reset_count == self.reset_count.load(Ordering::SeqCst)
    }

    /// Returns the cached record, unless it has expired or predates the latest reset.
    pub(super) fn get(&self, key: StockKey) -> Option<StockRecord> {
        let entry = self.entry(key)?;
        let is_valid = entry.reset_count == self.reset_count.load(Ordering::SeqCst)
            && Instant::now() < entry.record_expires;
        entry.record.filter(|_| is_valid)
    }

    /// The largest version of the record that this instance knows, or 0.
    pub(super) fn min_version(&self, key: StockKey) -> u64 {
        self.entry(key).map_or(0, |entry| entry.min_version)
    }

    /// Caches a record, unless a newer version is known.
    pub(super) fn put_unless_outdated(&self, record: StockRecord, stamp: ReadStamp) {
        let now = Instant::now();
        let record_expires = now
            + if stamp.is_subscribed {
                self.ttl
            } else {
                self.short_ttl
            };
        let mut entries = self.entries.lock();
        let min_version =
            unexpired_entry(&entries, record.key, now).map_or(0, |entry| entry.min_version);
        if record.version >= min_version {
            let entry = Entry {
                min_version: record.version,
                record: Some(record),
                reset_count: stamp.reset_count,
                record_expires,
                version_expires: now + self.ttl,
            };
            entries.insert(record.key, entry);
        }
    }

    /// Raises the minimum version of a record, and drops the cached record if it is older.
    ///
    /// For example, another instance announces version 7 while a slow query here has read
    /// version 6. The minimum keeps version 6 out of the cache when the query returns.
    pub(super) fn raise_min_version(&self, key: StockKey, version: u64) {
        let now = Instant::now();
        let mut entries = self.entries.lock();
        if unexpired_entry(&entries, key, now).map_or(0, |entry| entry.min_version) < version {
            let entry = Entry {
                min_version: version,
                record: None,
                reset_count: 0,
                record_expires: now,
                version_expires: now + self.ttl,
            };
            entries.insert(key, entry);
        }
    }

    fn entry(&self, key: StockKey) -> Option<Entry> {
        unexpired_entry(&self.entries.lock(), key, Instant::now())
    }

    /// Records whether this instance is receiving updates from other instances. If that changes,
    /// updates may have been missed, so all records are dropped.
    pub(super) fn set_subscribed(&self, is_subscribed: bool) {
        if self.is_subscribed.swap(is_subscribed, Ordering::SeqCst) != is_subscribed {
            self.reset_count.fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.is_subscribed.load(Ordering::SeqCst)
    }

    pub(super) fn clear_count(&self) -> u64 {
        self.clear_count.load(Ordering::SeqCst)
    }

    /// Drops all records. Their minimum versions stay, so that reads do not go back in time.
    pub(super) fn clear(&self) {
        self.clear_count.fetch_add(1, Ordering::SeqCst);
        self.reset_count.fetch_add(1, Ordering::SeqCst);
    }

    /// Drops the minimum versions, which a database that has lost changes may not reach.
    pub(super) fn forget_versions(&self) {
        self.entries.lock().clear();
    }
}

fn unexpired_entry(entries: &Cache<StockKey, Entry>, key: StockKey, now: Instant) -> Option<Entry> {
    entries
        .get(&key)
        .copied()
        .filter(|entry| now < entry.version_expires)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::levels::StockLevels;
    use crate::domain::operation::Id;

    fn key() -> StockKey {
        StockKey::new(1, 0).unwrap()
    }

    fn record(version: u64) -> StockRecord {
        let levels = StockLevels::new(version, 0, 0).unwrap();
        StockRecord {
            id: 1,
            product_id: Id::new(1).unwrap(),
            key: key(),
            levels,
            version,
        }
    }

    fn local() -> LocalLevel {
        let local = LocalLevel::new(&Settings::default());
        local.set_subscribed(true);
        local
    }

    #[test]
    fn the_local_cache_never_replaces_a_record_with_an_older_version() {
        let local = local();
        local.put_unless_outdated(record(3), local.new_read_stamp());
        local.put_unless_outdated(record(2), local.new_read_stamp());
        assert_eq!(local.get(key()), Some(record(3)));
        local.put_unless_outdated(record(4), local.new_read_stamp());
        assert_eq!(local.get(key()), Some(record(4)));
    }

    #[test]
    fn an_invalidation_keeps_older_versions_out_of_the_local_cache() {
        let local = local();
        let stamp = local.new_read_stamp();
        local.put_unless_outdated(record(3), stamp);
        local.raise_min_version(key(), 5);
        assert_eq!(local.get(key()), None);
        // Offer a record that was read before the hint about version 5 arrived. The cache must not
        // keep it.
        local.put_unless_outdated(record(4), stamp);
        assert_eq!(local.get(key()), None);
        assert_eq!(local.min_version(key()), 5);
        local.put_unless_outdated(record(5), local.new_read_stamp());
        local.raise_min_version(key(), 5);
        assert_eq!(
            local.get(key()),
            Some(record(5)),
            "a hint of what is here changes nothing"
        );
    }

    #[test]
    fn the_local_cache_drops_records_read_before_a_subscription_outage() {
        let local = local();
        let before = local.new_read_stamp();
        local.put_unless_outdated(record(3), before);
        local.set_subscribed(false);
        assert_eq!(local.get(key()), None);
        local.set_subscribed(true);
        assert_eq!(local.get(key()), None);
        local.put_unless_outdated(record(3), before);
        assert_eq!(local.get(key()), None, "its reader had begun before");
        local.put_unless_outdated(record(2), local.new_read_stamp());
        assert_eq!(local.get(key()), None, "what was heard of versions is kept");
        local.put_unless_outdated(record(3), local.new_read_stamp());
        assert_eq!(local.get(key()), Some(record(3)));
    }

    #[test]
    fn without_invalidation_messages_the_local_cache_keeps_records_only_briefly() {
        let settings = Settings {
            ttl_without_redis: Duration::ZERO,
            ..Settings::default()
        };
        let local = LocalLevel::new(&settings);
        local.put_unless_outdated(record(3), local.new_read_stamp());
        assert_eq!(local.get(key()), None);
        assert_eq!(local.min_version(key()), 3);
        let local = LocalLevel::new(&Settings::default());
        local.put_unless_outdated(record(3), local.new_read_stamp());
        assert_eq!(local.get(key()), Some(record(3)));
    }

    #[test]
    fn a_cleared_local_cache_accepts_older_versions_only_after_a_loss() {
        let local = local();
        let before = local.new_read_stamp();
        local.put_unless_outdated(record(9), before);
        local.clear();
        assert_eq!((local.get(key()), local.min_version(key())), (None, 9));
        local.put_unless_outdated(record(9), before);
        assert_eq!(local.get(key()), None, "its reader had begun before");
        local.forget_versions();
        local.put_unless_outdated(record(2), local.new_read_stamp());
        assert_eq!(local.get(key()), Some(record(2)));
    }

    #[test]
    fn the_minimum_version_in_the_local_cache_expires_despite_constant_reads() {
        let local = LocalLevel::new(&Settings {
            ttl: Duration::from_millis(200),
            ..Settings::default()
        });
        local.raise_min_version(key(), 9);
        let began = Instant::now();
        while local.get(key()).is_none() {
            assert!(
                began.elapsed() < Duration::from_secs(20),
                "it is never cached"
            );
            local.put_unless_outdated(record(5), local.new_read_stamp());
        }
    }
}
