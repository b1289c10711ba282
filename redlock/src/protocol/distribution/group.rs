//! The workers that have the same names: who is a member, who has settled, and their quotas.
//!
//! Each member holds a shared lease on the name of the group.
//!
//! NOTE: workers of different versions must find each other, so neither the name of a group nor the
//! label of a member may ever change.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use sha1_smol::Sha1;

use super::pace::Pace;
use crate::clock::Moment;
use crate::protocol::lock_value::owner_of;
use crate::protocol::quorum::quorum;

/// Returns the name of the group that distributes these sorted `names`.
pub(crate) fn group_name(names: &[String]) -> String {
    let mut hash = Sha1::new();
    for name in names {
        hash.update(format!("{}:{name}", name.len()).as_bytes());
    }
    format!("redlock:group:{}", hash.digest())
}

/// The owner of a member's lease. Older members have smaller labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Label {
    pub(crate) place: u64,
    /// Tells apart workers that join at the same time.
    pub(crate) random: u64,
}

impl Label {
    fn of_lease(value: &[u8]) -> Option<Self> {
        let owner = owner_of(value);
        let (place, random) = owner.split_once(' ')?;
        Some(Self {
            place: place.parse().ok()?,
            random: random.parse().ok()?,
        })
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.place, self.random)
    }
}

/// The members that a quorum of nodes lists.
pub(crate) struct Members(BTreeMap<Label, Membership>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Membership {
    expires: Moment,
    /// The value of the lease, which changes when the member joins again.
    value: Vec<u8>,
}

impl Members {
    /// Counts the `leases` that `node_count` nodes have listed at `now`, each with its value and
    /// its remaining time.
    pub(crate) fn count<'a>(
        leases: impl IntoIterator<Item = (&'a [u8], Duration)>,
        node_count: usize,
        now: Moment,
    ) -> Self {
        let mut listed = BTreeMap::<_, (usize, Duration)>::new();
        for (value, remaining) in leases {
            let (nodes, longest) = listed.entry(value).or_default();
            *nodes += 1;
            *longest = remaining.max(*longest);
        }
        let mut members = BTreeMap::new();
        for (value, (nodes, remaining)) in listed {
            let membership = Membership {
                expires: now.after(remaining),
                value: value.to_vec(),
            };
            if nodes >= quorum(node_count)
                && let Some(label) = Label::of_lease(value)
                && members.get(&label).is_none_or(|other| *other < membership)
            {
                members.insert(label, membership);
            }
        }
        Self(members)
    }

    pub(crate) fn contains(&self, label: Label) -> bool {
        self.0.contains_key(&label)
    }

    /// Returns the place behind all members.
    pub(crate) fn next_place(&self) -> u64 {
        let last = self.0.keys().next_back();
        last.map_or(0, |label| label.place.saturating_add(1))
    }
}

/// How many names a member should have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Quota {
    /// It takes free names until it has this many, its part among all members.
    pub(super) take: usize,
    /// It gives up names beyond this many, its part among the settled members.
    pub(super) keep: usize,
}

/// What has happened to the settled members since the last look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    None,
    /// A member has settled, or has joined again.
    Joined,
    Left,
}

/// The group, as one member has seen it over time.
pub(crate) struct Group {
    pace: Pace,
    /// The expiry that each member must reach to have settled. A worker in a crash loop never
    /// does.
    settles_at: BTreeMap<Label, Moment>,
    /// The settled members, with the values of their leases.
    settled: BTreeMap<Label, Vec<u8>>,
}

impl Group {
    pub(crate) fn new(pace: Pace) -> Self {
        Self {
            pace,
            settles_at: BTreeMap::new(),
            settled: BTreeMap::new(),
        }
    }

    /// Takes in the present `members`.
    pub(crate) fn update(&mut self, Members(members): Members) -> Change {
        self.settles_at
            .retain(|label, _| members.contains_key(label));
        let mut settled = BTreeMap::new();
        for (label, Membership { expires, value }) in members {
            let first_seen = expires.after(self.pace.settling());
            let settles_at = *self.settles_at.entry(label).or_insert(first_seen);
            if expires >= settles_at {
                settled.insert(label, value);
            }
        }
        let before = std::mem::replace(&mut self.settled, settled);
        if before == self.settled {
            Change::None
        } else if before.keys().all(|label| self.settled.contains_key(label)) {
            Change::Joined
        } else {
            Change::Left
        }
    }

    /// Returns the quota of the member `me`, if there are this many `names`.
    pub(crate) fn quota(&self, me: Label, names: usize) -> Quota {
        Quota {
            take: part(names, me, self.settles_at.keys()),
            keep: part(names, me, self.settled.keys()),
        }
    }
}

/// Divides `names` among `me` and the `members`. The oldest get the remainder, so that a join or a
/// leave moves the fewest names, and a newcomer never unseats a leader.
fn part<'a>(names: usize, me: Label, members: impl Iterator<Item = &'a Label> + Clone) -> usize {
    let older = members.clone().filter(|label| **label < me).count();
    let count = 1 + members.filter(|label| **label != me).count();
    names / count + usize::from(older < names % count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::Clock;
    use crate::protocol::lock_value::new_lock_value;

    const SECOND: Duration = Duration::from_secs(1);

    fn label(place: u64) -> Label {
        Label { place, random: 7 }
    }

    fn lease(place: u64, attempt: u8) -> String {
        new_lock_value(&label(place).to_string(), [attempt; 20])
    }

    #[test]
    fn the_name_of_a_group_and_the_label_of_a_member_never_change() {
        // printf '8:orders:08:orders:1' | sha1sum
        assert_eq!(
            group_name(&["orders:0", "orders:1"].map(String::from)),
            "redlock:group:f3872b2ba9f7b98710cbfac17e57b7832d67f592"
        );
        assert_eq!(label(3).to_string(), "3 7");
    }

    #[test]
    fn only_labels_that_a_quorum_lists_are_members() {
        let stranger = new_lock_value("host:1", [0; 20]);
        let (on_two, on_one) = (lease(4, 0), lease(9, 0));
        let values = [&on_two, &on_one, &stranger, &on_two, &stranger];
        let leases = values.map(|value| (value.as_bytes(), SECOND));
        let members = Members::count(leases, 3, Clock::System.now());
        assert!(members.0.keys().eq([&label(4)]));
        assert_eq!(members.next_place(), 5);
    }

    #[test]
    fn parts_add_up_differ_by_at_most_one_and_never_grow_with_a_newcomer() {
        for names in 1..40 {
            let mut before = Vec::new();
            for count in 1..20 {
                let labels: Vec<_> = (0..count).map(label).collect();
                let parts = labels.iter().map(|me| part(names, *me, labels.iter()));
                let parts: Vec<_> = parts.collect();
                assert_eq!(parts.iter().sum::<usize>(), names);
                assert!(parts.iter().all(|part| parts[0] - part <= 1), "{parts:?}");
                assert!(parts.iter().zip(&before).all(|(new, old)| new <= old));
                before = parts;
            }
        }
    }

    #[test]
    fn a_member_counts_for_giving_up_names_once_it_has_renewed_for_half_a_ttl() {
        let now = Clock::System.now();
        let mut group = Group::new(Pace { ttl: 10 * SECOND });
        let mut see = |leases: &[(&String, u32)]| {
            let leases = leases
                .iter()
                .map(|(value, expires)| (value.as_bytes(), *expires * SECOND));
            let change = group.update(Members::count(leases, 1, now));
            let Quota { take, keep } = group.quota(label(0), 12);
            (change, take, keep)
        };
        let (first, again) = (lease(1, 1), lease(1, 0));
        assert_eq!(see(&[(&first, 10)]), (Change::None, 6, 12));
        assert_eq!(see(&[(&first, 14)]), (Change::None, 6, 12));
        assert_eq!(see(&[(&first, 15)]), (Change::Joined, 6, 6));
        assert_eq!(see(&[(&first, 18)]), (Change::None, 6, 6));
        assert_eq!(see(&[(&first, 18), (&again, 20)]), (Change::Joined, 6, 6));
        assert_eq!(see(&[]), (Change::Left, 12, 12));
    }
}
