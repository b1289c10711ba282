//! The map from hash slots to servers, as reported by `CLUSTER SLOTS`.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use redis::{FromRedisValue as _, Value};

use crate::error::{Cause, NodeError};
use crate::node::redis::cluster::SLOT_COUNT;
use crate::node::redis::hosts::Address;
use crate::node::redis::shard::Tags;

const NO_SLOTS_MESSAGE: &str = "the server reports no slots, so it may have left the cluster";
pub(super) const NO_HOST_NAME_MESSAGE: &str = "a primary announces no host name; with \
    cluster-preferred-endpoint-type hostname, each server needs a cluster-announce-hostname";

/// The servers of a cluster, and their slots. At least one slot has a primary.
pub(super) struct SlotMap {
    /// Primaries and replicas.
    members: Vec<Address>,
    /// For each slot, the index of its primary in `members`.
    owners: Vec<Option<usize>>,
    ids: NodeIds,
    /// The tags that have been computed so far, by the entry in `owners`.
    tags: HashMap<Option<usize>, Arc<Tags>>,
}

/// The node ids of a cluster's servers. Some proxies do not report any.
#[derive(Default)]
pub(super) struct NodeIds {
    pub(super) primaries: HashSet<String>,
    pub(super) replicas: HashSet<String>,
}

impl SlotMap {
    /// Parses the `response` of the server at `sender`. Fails if it contains no primary's address,
    /// as happens after `CLUSTER RESET`.
    pub(super) fn parse(response: &Value, sender: &Address) -> Result<Self, NodeError> {
        let detail = match Self::parse_ranges(response, sender) {
            Some(slots) if slots.owners.iter().any(Option::is_some) => return Ok(slots),
            Some(slots) if !slots.ids.primaries.is_empty() => NO_HOST_NAME_MESSAGE,
            _ => NO_SLOTS_MESSAGE,
        };
        Err(NodeError::unsent(Cause::NotReady, detail))
    }

    fn parse_ranges(response: &Value, sender: &Address) -> Option<Self> {
        let mut slots = Self {
            members: Vec::new(),
            owners: vec![None; SLOT_COUNT.into()],
            ids: NodeIds::default(),
            tags: HashMap::new(),
        };
        for range in response.as_sequence()? {
            let [first, last, primary, replicas @ ..] = range.as_sequence()? else {
                return None;
            };
            let slot = |value| usize::from_redis_value_ref(value).ok();
            let owner =
                parse_address(primary, sender).map(|address| slots.find_or_add_member(address));
            slots
                .owners
                .get_mut(slot(first)?..=slot(last)?)?
                .fill(owner);
            for replica in replicas
                .iter()
                .filter_map(|replica| parse_address(replica, sender))
            {
                slots.find_or_add_member(replica);
            }
            slots.ids.primaries.extend(parse_id(primary));
            slots
                .ids
                .replicas
                .extend(replicas.iter().filter_map(parse_id));
        }
        Some(slots)
    }

    pub(super) fn ids(&self) -> &NodeIds {
        &self.ids
    }

    pub(super) fn members(&self) -> &[Address] {
        &self.members
    }

    pub(super) fn primaries(&self) -> Vec<Address> {
        let mut indexes: Vec<_> = self.owners.iter().flatten().collect();
        indexes.sort_unstable();
        indexes.dedup();
        indexes
            .iter()
            .map(|index| self.members[**index].clone())
            .collect()
    }

    pub(super) fn owner(&self, slot: u16) -> Option<&Address> {
        Some(&self.members[self.owners[usize::from(slot)]?])
    }

    pub(super) fn assign(&mut self, slot: u16, primary: Address) {
        self.owners[usize::from(slot)] = Some(self.find_or_add_member(primary));
        self.tags.clear();
    }

    /// Returns the tags of the shard that owns `slot`.
    pub(super) fn tags_of_owner(&mut self, slot: u16) -> Arc<Tags> {
        let owner_of = |slot: u16| self.owners[usize::from(slot)];
        let owner = owner_of(slot);
        let compute = || Tags::of_shard(|slot| owner_of(slot) == owner);
        Arc::clone(self.tags.entry(owner).or_insert_with(compute))
    }

    /// Returns the tags of `primary`, or `None` if it has no slots.
    pub(super) fn tags_of(&mut self, primary: &Address) -> Option<Arc<Tags>> {
        let slot = (0..SLOT_COUNT).find(|slot| self.owner(*slot) == Some(primary))?;
        Some(self.tags_of_owner(slot))
    }

    /// Returns the index of `address` among the members, and adds it if it is new.
    fn find_or_add_member(&mut self, address: Address) -> usize {
        let known = self.members.iter().position(|member| *member == address);
        known.unwrap_or_else(|| {
            self.members.push(address);
            self.members.len() - 1
        })
    }
}

fn parse_address(description: &Value, sender: &Address) -> Option<Address> {
    let [host, port, ..] = description.as_sequence()? else {
        return None;
    };
    let host = Option::<String>::from_redis_value_ref(host).ok()?;
    let port = u16::from_redis_value_ref(port).ok()?;
    announced_address(&host.unwrap_or_default(), port, sender)
}

fn parse_id(description: &Value) -> Option<String> {
    let id = String::from_redis_value_ref(description.as_sequence()?.get(2)?).ok()?;
    (!id.is_empty()).then_some(id)
}

/// Returns the address that `sender` means by `host` and `port`. An empty or unspecified host means
/// the sender's own, and `?` means that the host is unknown.
pub(super) fn announced_address(host: &str, port: u16, sender: &Address) -> Option<Address> {
    let host = match host.trim_matches(['[', ']']) {
        "?" => return None,
        "" | "0.0.0.0" | "::" => sender.host.clone(),
        host => host.to_owned(),
    };
    Some(Address { host, port })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(ranges: &[(i64, i64, Value)]) -> Option<SlotMap> {
        let range = |(first, last, host): &(i64, i64, Value)| {
            let primary = Value::Array(vec![host.clone(), Value::Int(7000)]);
            Value::Array(vec![Value::Int(*first), Value::Int(*last), primary])
        };
        let (host, port) = ("sender".to_owned(), 1);
        let response = Value::Array(ranges.iter().map(range).collect());
        SlotMap::parse(&response, &Address { host, port }).ok()
    }

    fn host(name: &str) -> Value {
        Value::BulkString(name.into())
    }

    #[test]
    fn a_cluster_slots_entry_without_a_host_uses_the_responding_host() {
        let ranges = [
            host("::1"),
            host(""),
            Value::Nil,
            host("0.0.0.0"),
            host("?"),
        ];
        let ranges: Vec<_> = (0..)
            .zip(ranges)
            .map(|(slot, it)| (slot, slot, it))
            .collect();
        let slots = parse(&ranges).unwrap();
        let owners = [0, 1, 2, 3, 4, 5].map(|slot| slots.owner(slot).map(ToString::to_string));
        let sender = Some("sender:7000");
        let expected = [Some("[::1]:7000"), sender, sender, sender, None, None];
        assert_eq!(owners.each_ref().map(Option::as_deref), expected);
    }

    #[test]
    fn a_cluster_slots_reply_that_is_empty_or_has_invalid_ranges_is_rejected() {
        assert!(parse(&[]).is_none());
        assert!(parse(&[(0, 16_384, host("a"))]).is_none());
        assert!(parse(&[(9, 2, host("a"))]).is_none());
    }
}
