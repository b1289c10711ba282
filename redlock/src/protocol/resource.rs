//! The resource that is locked, and the claim with which one attempt locks it.
//!
//! Names are checked before any I/O, so a bad name costs nothing and leaves nothing behind.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use smallvec::SmallVec;

use crate::protocol::fencing::{COUNTER_KEY_PREFIX, companion_key, counter_key};
use crate::protocol::limits::DEFAULT_REMEMBER_TOKENS;
use crate::protocol::lock_value::{SHARED_LOCK_PREFIX, SHARED_PREFIX_ESCAPE};
use crate::protocol::truncation::{MAX_NAME_BYTES_IN_MESSAGES, truncate_for_message};
use crate::protocol::waiters::{LIST_KEY_PREFIX, Place};

pub(crate) const MAX_NAME_BYTES: usize = 1024;
/// The number of keys is limited because a single script touches them all, and the node serves no
/// other client while it runs.
pub(crate) const MAX_KEYS_PER_RESOURCE: usize = 1024;
/// The key that holds the longest `max_ttl` of any client.
pub(crate) const MAX_TTL_KEY: &str = "redlock:max_ttl";
/// The prefixes of the crate's other internal keys: fencing counters, the marks of writers that
/// wait for a shared lock, the lists of waiters, and the markers of shards.
const RESERVED_KEY_PREFIXES: [&str; 4] = [
    COUNTER_KEY_PREFIX,
    "redlock:wanted:",
    LIST_KEY_PREFIX,
    "redlock:marker:{",
];
/// The maximum number of reader claims on one lock key.
///
/// NOTE: `lock.lua` has its own copy of this value and of the next one.
pub(crate) const MAX_READERS: usize = 256;
/// The holder that a node reports when it rejects a reader because the key already lists
/// [`MAX_READERS`] claims.
pub(crate) const READERS_FULL_MARKER: &str = "redlock:shared:full";

/// Returns an error message if `key` is one of the crate's internal keys, which a lock would
/// overwrite.
pub(crate) fn reserved_key_error(key: &str) -> Option<String> {
    let is_own = key == MAX_TTL_KEY
        || RESERVED_KEY_PREFIXES
            .iter()
            .any(|start| key.starts_with(start));
    is_own.then(|| {
        let [fence, wanted, waiters, marker] = RESERVED_KEY_PREFIXES;
        format!(
            "`{MAX_TTL_KEY}`, `{fence}…`, `{wanted}…`, `{waiters}…` and `{marker}…` hold \
             fencing tokens and other internal data, and cannot be locked"
        )
    })
}

/// A name that cannot be locked, and why.
#[derive(Debug)]
pub(crate) struct InvalidName {
    /// The name, shortened.
    pub(crate) name: String,
    /// What is wrong with it, and what is allowed.
    pub(crate) reason: String,
}

/// The thing you lock: either one name, or several that are locked all together or not at all.
///
/// Order and duplicates do not matter. `["a", "b"]`, `["b", "a"]` and `["a", "b", "a"]` are all the
/// same resource, so two callers cannot deadlock by listing names in a different order. Each name
/// must be 1 to 1,024 bytes long, which is checked when you request the lock.
///
/// ```
/// use redlock::Resource;
///
/// assert_eq!(Resource::from(["sku:2", "sku:1"]), Resource::from(vec!["sku:1", "sku:2"]));
/// let basket: Resource = [2, 1].iter().map(|id| format!("sku:{id}")).collect();
/// assert_eq!(basket.names(), ["sku:1", "sku:2"]);
/// assert_eq!(Resource::from("order:42").to_string(), "order:42");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Resource {
    names: Names,
}

/// A list of names or keys. Most resources have just one, which is stored without allocating a
/// list.
type Names = SmallVec<String, 1>;

impl Resource {
    fn new(mut names: Names) -> Self {
        names.sort_unstable();
        names.dedup();
        Self { names }
    }

    /// Recovers the resource from its lock `keys` by stripping a prefix of `prefix_len` bytes.
    pub(crate) fn from_prefixed_keys(keys: &[String], prefix_len: usize) -> Self {
        Self::new(
            keys.iter()
                .map(|key| key[prefix_len..].to_owned())
                .collect(),
        )
    }

    /// Returns the names, sorted and without duplicates.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Validates the names, and returns their lock keys, each with `prefix` prepended.
    pub(crate) fn validated_lock_keys(&self, prefix: &str) -> Result<Arc<[String]>, InvalidName> {
        let reject = |name: &str, reason: String| InvalidName {
            name: truncate_for_message(name),
            reason,
        };
        if self.names.is_empty() {
            return Err(reject("", "a resource needs at least one name".into()));
        }
        if self.names.len() > MAX_KEYS_PER_RESOURCE {
            let reason = format!(
                "{} names, at most {MAX_KEYS_PER_RESOURCE} are allowed",
                self.names.len()
            );
            return Err(reject(&self.names[0], reason));
        }
        let has_invalid_length = |name: &&String| name.is_empty() || name.len() > MAX_NAME_BYTES;
        if let Some(name) = self.names.iter().find(has_invalid_length) {
            let reason = format!("{} bytes long, expected 1 to {MAX_NAME_BYTES}", name.len());
            return Err(reject(name, reason));
        }
        let keys: Arc<[String]> = self
            .names
            .iter()
            .map(|name| [prefix, name].concat())
            .collect();
        for (name, key) in self.names.iter().zip(&*keys) {
            if let Some(reason) = reserved_key_error(key) {
                return Err(reject(name, reason));
            }
        }
        Ok(keys)
    }

    /// Formats the names for errors and logs.
    pub(crate) fn label(&self) -> Cow<'_, str> {
        match &*self.names {
            [name] if name.len() <= MAX_NAME_BYTES_IN_MESSAGES => name.into(),
            names => truncate_for_message(&names.join(", ")).into(),
        }
    }
}

impl std::fmt::Display for Resource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.label())
    }
}

impl From<&str> for Resource {
    fn from(name: &str) -> Self {
        Self::new([name.to_owned()].into())
    }
}

impl From<String> for Resource {
    fn from(name: String) -> Self {
        Self::new([name].into())
    }
}

impl From<&String> for Resource {
    fn from(name: &String) -> Self {
        Self::from(name.as_str())
    }
}

impl<S: Into<String>, const N: usize> From<[S; N]> for Resource {
    fn from(names: [S; N]) -> Self {
        Self::new(names.into_iter().map(Into::into).collect())
    }
}

impl<S: Into<String>> From<Vec<S>> for Resource {
    fn from(names: Vec<S>) -> Self {
        Self::new(names.into_iter().map(Into::into).collect())
    }
}

impl<S: AsRef<str>> From<&[S]> for Resource {
    fn from(names: &[S]) -> Self {
        names.iter().collect()
    }
}

impl<S: AsRef<str>, const N: usize> From<&[S; N]> for Resource {
    fn from(names: &[S; N]) -> Self {
        names.iter().collect()
    }
}

impl<S: AsRef<str>> From<&Vec<S>> for Resource {
    fn from(names: &Vec<S>) -> Self {
        names.iter().collect()
    }
}

impl From<&Self> for Resource {
    fn from(resource: &Self) -> Self {
        resource.clone()
    }
}

impl<S: AsRef<str>> FromIterator<S> for Resource {
    fn from_iter<I: IntoIterator<Item = S>>(names: I) -> Self {
        Self::new(
            names
                .into_iter()
                .map(|name| name.as_ref().to_owned())
                .collect(),
        )
    }
}

/// The keys that one attempt tries to lock, and the value they will hold if it succeeds.
///
/// Each attempt uses its own value, so a late grant for an old attempt can neither block nor
/// release a new one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    keys: Arc<[String]>,
    counters: Names,
    value: Box<str>,
    remember: Duration,
    /// The keys of waiting writers' marks. Empty unless this is a reader's claim.
    marks: Box<[String]>,
    place: Option<Place>,
}

impl Claim {
    /// Creates a claim that sets `keys` (including their prefix) to `value`. If the value starts
    /// with `redlock:shared`, a tab is prepended so that no client mistakes it for a list of
    /// readers.
    pub fn new(keys: Arc<[String]>, value: impl Into<Box<str>>) -> Self {
        let counters = keys.iter().map(|key| counter_key(key)).collect();
        let mut value = value.into();
        if value.starts_with(SHARED_LOCK_PREFIX) {
            value = [SHARED_PREFIX_ESCAPE, &value].concat().into();
        }
        Self {
            keys,
            counters,
            value,
            remember: DEFAULT_REMEMBER_TOKENS,
            marks: Box::default(),
            place: None,
        }
    }

    /// Turns this into a reader's claim, which holds the keys together with other readers.
    pub fn shared(self) -> Self {
        // Replace line breaks in the value, because the lock key stores its readers as lines.
        Self {
            marks: waiting_writer_keys(&self.keys),
            value: self.value.replace('\n', " ").into(),
            ..self
        }
    }

    /// Returns whether this is a reader's claim.
    pub fn is_shared(&self) -> bool {
        !self.marks.is_empty()
    }

    /// Returns the keys that waiting writers set as marks, one per lock key. A node rejects new
    /// readers while such a mark exists. The list is empty unless this is a reader's claim.
    pub fn marks(&self) -> &[String] {
        &self.marks
    }

    /// Gives the claim a `place` in the lists of waiters. Its acquire then waits for its turn, and
    /// its release calls the next waiter.
    #[must_use]
    pub fn with_place(self, place: Option<Place>) -> Self {
        Self { place, ..self }
    }

    /// Returns the claim's place in the lists of waiters, or `None` if it ignores them.
    pub fn place(&self) -> Option<Place> {
        self.place
    }

    /// Sets how long the fencing counters live after their last use. The default is 24 hours.
    #[must_use]
    pub fn remembered_for(self, remember: Duration) -> Self {
        Self { remember, ..self }
    }

    /// Returns how long the fencing counters live after each request that uses them. A node may
    /// drop a counter sooner if it keeps a number for all names that is at least as large.
    pub fn remember(&self) -> Duration {
        self.remember
    }

    /// Returns the lock keys, including their prefix.
    pub fn keys(&self) -> &Arc<[String]> {
        &self.keys
    }

    /// Returns the keys of the fencing counters, one per lock key and in the same order.
    pub fn counters(&self) -> &[String] {
        &self.counters
    }

    /// Returns the value that every key must hold for the claim to be valid.
    pub fn value(&self) -> &str {
        &self.value
    }
}

/// The keys that a writer sets while it waits for the readers of `keys`.
pub(crate) fn waiting_writer_keys<T: FromIterator<String>>(keys: &[String]) -> T {
    keys.iter()
        .map(|key| companion_key("wanted", key))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejection(resource: impl Into<Resource>, prefix: &str) -> String {
        resource
            .into()
            .validated_lock_keys(prefix)
            .unwrap_err()
            .reason
    }

    #[test]
    fn lock_name_lists_with_the_same_concatenation_get_different_keys() {
        let one = Resource::from(["ab", "c"]).validated_lock_keys("").unwrap();
        let other = Resource::from(["a", "bc"]).validated_lock_keys("").unwrap();
        assert_ne!(one, other);
    }

    #[test]
    fn an_oversized_lock_name_is_rejected_and_truncated_for_display() {
        let message = rejection("é".repeat(5 << 20), "");
        assert!(message.contains("10485760 bytes"), "{message}");
        assert!(truncate_for_message(&"é".repeat(5 << 20)).len() < 100);
        let label = Resource::from("€".repeat(22)).to_string();
        assert_eq!(label, format!("{}… (66 bytes)", "€".repeat(21)));
    }

    #[test]
    fn a_resource_has_at_most_1024_names_of_at_most_1024_bytes() {
        let names = |count: u32| Resource::from_iter((0..count).map(|name| name.to_string()));
        assert!(names(1024).validated_lock_keys("").is_ok());
        assert!(rejection(names(1025), "").contains("1025 names"));
        assert!(
            Resource::from("x".repeat(1024))
                .validated_lock_keys("prefix:")
                .is_ok()
        );
        assert!(rejection("x".repeat(1025), "").contains("1025 bytes"));
    }

    #[test]
    fn an_empty_lock_name_or_an_empty_list_of_names_is_rejected() {
        assert!(rejection("", "").contains("0 bytes"));
        assert!(rejection(Vec::<String>::new(), "").contains("at least one name"));
        assert!(rejection(["a", ""], "").contains("0 bytes"));
    }

    #[test]
    fn a_lock_name_that_collides_with_an_internal_key_is_rejected() {
        for own in ["fence:{x}", "wanted:x", "waiters:{x}", "max_ttl"] {
            assert!(
                rejection(format!("redlock:{own}"), "").contains("fencing tokens"),
                "{own}"
            );
            assert!(
                rejection(own, "redlock:").contains("fencing tokens"),
                "{own}"
            );
            assert!(Resource::from(own).validated_lock_keys("").is_ok(), "{own}");
        }
        assert!(
            Resource::from("max_ttl_of_orders")
                .validated_lock_keys("redlock:")
                .is_ok()
        );
    }
}
