//! Combines the events of lock clients into sections: the requested keys, the lease, and its
//! duration.

use std::collections::BTreeMap;

use crate::client::Event;
use crate::clock::Nanos;

/// An event and its client.
#[derive(Debug, Clone)]
pub(crate) struct Heard {
    /// The client, with the number of its process. A restarted client counts its sections from the
    /// beginning.
    pub(crate) client: String,
    /// Whether it uses this crate, and so has tokens.
    pub(crate) ours: bool,
    pub(crate) event: Event,
}

impl Heard {
    /// The time at which the section was entered, if it was.
    pub(crate) fn entered_at(&self) -> Option<Nanos> {
        match self.event {
            Event::Entered { at, .. } => Some(at),
            _ => None,
        }
    }
}

/// A lease, as its holder reported it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Section {
    pub(crate) client: String,
    pub(crate) ours: bool,
    pub(crate) number: u64,
    pub(crate) keys: Vec<String>,
    /// Whether it shared the keys with other readers.
    pub(crate) reads: bool,
    pub(crate) asked: Nanos,
    pub(crate) entered: Nanos,
    pub(crate) token: Option<u64>,
    /// The last moment at which the lease was certainly valid: its release, or the end that it
    /// last reported.
    pub(crate) until: Nanos,
    /// Whether its holder still worked at the end of the lease.
    pub(crate) overstayed: bool,
    /// The number of accepted and of refused writes.
    pub(crate) accepted: u64,
    pub(crate) refused: u64,
}

impl Section {
    /// The name in messages.
    pub(crate) fn name(&self) -> String {
        format!("{}/{}", self.client, self.number)
    }
}

/// All sections that were entered, and the reasons for the others.
#[derive(Debug, Default)]
pub(crate) struct Locks {
    pub(crate) sections: Vec<Section>,
    /// The number of failed requests, by reason.
    pub(crate) reasons: BTreeMap<String, u64>,
    /// Sections of writers that waited for their full time while other clients had the lock.
    pub(crate) passed_over: Vec<String>,
}

/// The reason if the time was over although the nodes voted.
pub(crate) const PASSED_OVER: &str = "timed out: contended";

impl Locks {
    pub(super) fn from_heard(heard: Vec<Heard>) -> Self {
        let mut open: BTreeMap<(String, u64), (Nanos, Vec<String>, bool)> = BTreeMap::new();
        let mut passed_over = Vec::new();
        let mut inside: BTreeMap<(String, u64), Section> = BTreeMap::new();
        let mut reasons: BTreeMap<String, u64> = BTreeMap::new();
        for Heard {
            client,
            ours,
            event,
        } in heard
        {
            match event {
                Event::Asked {
                    at,
                    section,
                    keys,
                    reads,
                } => {
                    open.insert((client, section), (at, keys, reads));
                }
                Event::Entered {
                    at,
                    section: number,
                    token,
                    until,
                } => {
                    let Some((asked, keys, reads)) = open.remove(&(client.clone(), number)) else {
                        continue;
                    };
                    let name = (client.clone(), number);
                    let (accepted, refused) = (0, 0);
                    let (entered, overstayed) = (at, false);
                    let section = Section {
                        client,
                        ours,
                        number,
                        keys,
                        reads,
                        asked,
                        entered,
                        token,
                        until,
                        overstayed,
                        accepted,
                        refused,
                    };
                    inside.insert(name, section);
                }
                Event::Still { section, until, .. } => {
                    inside
                        .entry((client, section))
                        .and_modify(|section| section.until = section.until.max(until));
                }
                Event::Wrote {
                    section, accepted, ..
                } => {
                    inside.entry((client, section)).and_modify(|section| {
                        section.accepted += u64::from(accepted);
                        section.refused += u64::from(!accepted);
                    });
                }
                Event::Left { at, section } => {
                    inside.entry((client, section)).and_modify(|section| {
                        section.overstayed = at > section.until;
                        section.until = section.until.min(at);
                    });
                }
                Event::Refused { section, why, .. } => {
                    let name = format!("{client}/{section}");
                    let writes = open
                        .remove(&(client, section))
                        .is_some_and(|(.., reads)| !reads);
                    passed_over.extend((writes && why == PASSED_OVER).then_some(name));
                    *reasons.entry(why).or_default() += 1;
                }
            }
        }
        let mut sections: Vec<_> = inside.into_values().collect();
        sections.sort_by_key(|section| section.entered);
        Self {
            sections,
            reasons,
            passed_over,
        }
    }
}
