//! The subscribers to releases on one node.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use super::SharedState;
use crate::node::Subscriber;

/// All keys that a subscriber waits for, and the subscriber.
type Waiter = (Arc<[String]>, Subscriber);

/// The subscribers of one node, and the channels that its connection is subscribed to.
#[derive(Default)]
pub(super) struct Subscriptions {
    by_key: HashMap<String, Vec<Waiter>>,
    /// The keys whose channels this connection is subscribed to.
    active: BTreeSet<String>,
    /// The keys whose subscribers have changed since we last updated the server. Each of them
    /// either has a subscriber or is in `active`, which keeps this set bounded while the server is
    /// down.
    changed: BTreeSet<String>,
}

impl Subscriptions {
    pub(super) fn add(&mut self, keys: &Arc<[String]>, subscriber: &Subscriber) {
        for key in keys.iter() {
            self.by_key
                .entry(key.clone())
                .or_default()
                .push((Arc::clone(keys), subscriber.clone()));
        }
        self.changed.extend(keys.iter().cloned());
    }

    fn remove(&mut self, keys: &[String], subscriber: &Subscriber) {
        for key in keys {
            let Some(subscribers) = self.by_key.get_mut(key) else {
                continue;
            };
            subscribers.retain(|(_, other)| !Arc::ptr_eq(other, subscriber));
            if subscribers.is_empty() {
                self.by_key.remove(key);
                if self.active.contains(key) {
                    self.changed.insert(key.clone());
                } else {
                    self.changed.remove(key);
                }
            }
        }
    }

    /// Forgets the active subscriptions, because a new connection has none.
    pub(super) fn forget_active_subscriptions(&mut self) {
        self.active.clear();
        self.changed = self.by_key.keys().cloned().collect();
    }

    /// Returns the keys to subscribe to now, and those to unsubscribe from.
    pub(super) fn take_changes(&mut self) -> (Vec<String>, Vec<String>) {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let changed =
            changed.filter(|key| self.by_key.contains_key(key) != self.active.contains(key));
        let (new, old): (Vec<_>, Vec<_>) = changed.partition(|key| self.by_key.contains_key(key));
        self.active.extend(new.iter().cloned());
        for key in &old {
            self.active.remove(key);
        }
        (new, old)
    }

    pub(super) fn subscribers(&self, key: &str) -> Vec<Subscriber> {
        self.by_key
            .get(key)
            .into_iter()
            .flatten()
            .map(|(_, subscriber)| subscriber.clone())
            .collect()
    }

    /// Whether the server counts this connection as a subscriber of `keys` only because of waiters
    /// for exactly these keys. A waiter for more keys counts like another process, because leases
    /// on `keys` cannot be handed over to it.
    pub(super) fn is_subscribed_to_exactly(&self, keys: &[String]) -> bool {
        let active = || keys.iter().filter(|key| self.active.contains(*key));
        let subscribers = || active().filter_map(|key| self.by_key.get(key)).flatten();
        active().next().is_some() && subscribers().all(|(wanted, _)| **wanted == *keys)
    }
}

pub(super) struct UnsubscribeOnDrop {
    pub(super) state: Arc<SharedState>,
    pub(super) keys: Arc<[String]>,
    pub(super) subscriber: Subscriber,
}

impl Drop for UnsubscribeOnDrop {
    fn drop(&mut self) {
        self.state
            .subscriptions
            .lock()
            .remove(&self.keys, &self.subscriber);
        self.state.resubscribe.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys<const N: usize>(keys: [&str; N]) -> Arc<[String]> {
        keys.map(str::to_owned).into()
    }

    #[test]
    fn only_the_first_waiter_of_a_key_subscribes_and_only_the_last_unsubscribes() {
        let mut subscriptions = Subscriptions::default();
        let (first, second): (Subscriber, Subscriber) = (Arc::new(|_| ()), Arc::new(|_| ()));
        subscriptions.add(&keys(["a"]), &first);
        subscriptions.add(&keys(["a"]), &second);
        assert_eq!(subscriptions.take_changes(), (vec!["a".to_owned()], vec![]));
        subscriptions.remove(&keys(["a"]), &first);
        assert_eq!(subscriptions.take_changes(), (vec![], vec![]));
        subscriptions.remove(&keys(["a"]), &second);
        assert_eq!(subscriptions.take_changes(), (vec![], vec!["a".to_owned()]));
    }

    #[test]
    fn subscriptions_added_and_removed_while_disconnected_leave_no_entries() {
        let mut subscriptions = Subscriptions::default();
        let subscriber: Subscriber = Arc::new(|_| ());
        for number in 0..1_000 {
            let keys = keys([&format!("order:{number}")]);
            subscriptions.add(&keys, &subscriber);
            subscriptions.remove(&keys, &subscriber);
        }
        assert_eq!(subscriptions.by_key.len() + subscriptions.changed.len(), 0);
    }

    #[test]
    fn a_local_waiter_for_more_keys_counts_as_a_subscriber_of_another_process() {
        let (mut subscriptions, subscriber): (_, Subscriber) =
            (Subscriptions::default(), Arc::new(|_| ()));
        assert!(
            !subscriptions.is_subscribed_to_exactly(&keys(["a"])),
            "no subscription"
        );
        subscriptions.add(&keys(["a"]), &subscriber);
        subscriptions.take_changes();
        assert!(subscriptions.is_subscribed_to_exactly(&keys(["a"])));
        subscriptions.add(&keys(["a", "b"]), &subscriber);
        subscriptions.take_changes();
        assert!(!subscriptions.is_subscribed_to_exactly(&keys(["a"])));
    }
}
