use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::OnceLock;

use crate::mutex::Mutex;

/// The number of slots. Two keys with the same slot evict each other.
const SLOT_COUNT: usize = 4096;

/// A fixed-size table that keeps the latest value for a few thousand keys. Any value may be
/// evicted, so the cache is only used for optimisations.
pub(crate) struct KeyCache<V> {
    /// Each slot stores its key's hash, so that a value cannot leak to other keys: one very large
    /// token would make their proposals too large. The table is allocated for the first value, so
    /// an unused cache needs neither hashing nor locking.
    slots: OnceLock<Mutex<Slots<V>>>,
}

type Slots<V> = Vec<Option<(u64, V)>>;

impl<V> Default for KeyCache<V> {
    fn default() -> Self {
        Self {
            slots: OnceLock::new(),
        }
    }
}

impl<V: Copy> KeyCache<V> {
    /// The value for `key`, if it is still there.
    pub(crate) fn get(&self, key: &(impl Hash + ?Sized)) -> Option<V> {
        let slots = self.slots.get()?;
        let hash = hash(key);
        let (found, value) = slots.lock()[slot_index(hash)]?;
        (found == hash).then_some(value)
    }

    /// Replaces the value for `key` with the result of `update`, which may be called twice. If
    /// `update` returns `None`, nothing changes.
    pub(crate) fn update(
        &self,
        key: &(impl Hash + ?Sized),
        update: impl Fn(Option<V>) -> Option<V>,
    ) {
        if self.slots.get().is_none() && update(None).is_none() {
            return;
        }
        let hash = hash(key);
        let slots = self
            .slots
            .get_or_init(|| Mutex::new(vec![None; SLOT_COUNT]));
        let slot = &mut slots.lock()[slot_index(hash)];
        let old = slot.filter(|(found, _)| *found == hash);
        if let Some(value) = update(old.map(|(_, value)| value)) {
            *slot = Some((hash, value));
        }
    }
}

/// Hashes `key` the same way in every process, so that simulations can be replayed.
fn hash(key: &(impl Hash + ?Sized)) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(key)
}

fn slot_index(hash: u64) -> usize {
    usize::try_from(hash % SLOT_COUNT as u64).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_cache_keeps_the_newest_values_within_its_size_limit() {
        let cache = KeyCache::default();
        for number in 0..100_000 {
            cache.update(&number.to_string(), |_| Some(number));
        }
        assert_eq!(cache.get("99999"), Some(99_999));
        assert_eq!(cache.get("0"), None, "a later key has its slot");
        assert_eq!(cache.slots.get().unwrap().lock().len(), SLOT_COUNT);
    }

    #[test]
    fn the_key_cache_never_returns_the_value_of_another_key() {
        let cache = KeyCache::default();
        (0..1_000).for_each(|key| cache.update(&format!("set {key}"), |_| Some(u64::MAX)));
        assert!((0..1_000).all(|key| cache.get(&format!("other {key}")).is_none()));
    }

    #[test]
    fn a_key_cache_update_receives_the_old_value() {
        let cache = KeyCache::default();
        cache.update("key", |old| old.or(Some(1)));
        cache.update("key", |old| old.map(|old| old + 1));
        assert_eq!(cache.get("key"), Some(2));
        cache.update("key", |_| None);
        assert_eq!(cache.get("key"), Some(2), "no change");
    }
}
