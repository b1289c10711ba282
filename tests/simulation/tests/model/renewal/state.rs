//! The state: clients, their renewals, nodes, and the messages between them.

use crate::state::LEASE;

pub(super) const CLIENTS: usize = 2;
/// The most renewals that a model can allow.
pub(super) const RENEWALS: usize = 3;

/// A state of the model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Moment<const N: usize> {
    pub(super) clients: [Client; CLIENTS],
    /// The renewals of both clients, in the order in which they began. They may overlap.
    pub(super) renewals: [Option<Renewal>; RENEWALS],
    pub(super) nodes: [Node; N],
    pub(super) restarts: u8,
    /// What the last step did, if a property asks for it.
    pub(super) event: Option<Event>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) phase: Phase,
    /// Ticks since the start of the round from which the validity counts.
    pub(super) age: u8,
    /// The token of the completed acquisition. Zero means none.
    pub(super) token: u8,
    /// The token that the other client had when this attempt started.
    pub(super) floor: u8,
    /// Whether the other client has acquired the lock during this lease. Only properties read it.
    pub(super) is_displaced: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    #[default]
    Idle,
    /// The acquires are in flight.
    Asking,
    /// The write-back is in flight.
    Writing {
        token: u8,
    },
    Holding,
    /// The client has given up, released the lock, or lost it.
    Over,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Renewal {
    pub(super) client: usize,
    /// Ticks since the extensions were sent. `None` once the client no longer counts the answers.
    pub(super) age: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Node {
    pub(super) key: Option<Key>,
    /// The fencing counter. Zero means none.
    pub(super) counter: u8,
    /// Ticks until the restart guard lets the node grant locks again.
    pub(super) quarantine: u8,
    /// The message of each client's acquisition.
    pub(super) acquisitions: [Option<Acquiring>; CLIENTS],
    /// The message of each renewal.
    pub(super) renewals: [Option<Renewing>; RENEWALS],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) client: usize,
    /// Ticks since the key was set or extended.
    pub(super) age: u8,
    /// Whether a heal has set the key.
    pub(super) is_healed: bool,
}

/// A message of an acquisition. A refusal is left out, because it has the effect of a lost answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Acquiring {
    Acquire,
    Granted {
        token: u8,
    },
    Raise {
        token: u8,
    },
    Recorded,
    /// The node was in the quorum of the acquisition. Only `Flaw::QuorumOverGranted` needs this.
    Counted,
}

/// A message of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum Renewing {
    Extend,
    Extended { is_healed: bool },
    NotHeld,
    Heal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Event {
    /// A renewal has succeeded. If the model has a clock, the renewal has also moved the deadline.
    Renewed,
    /// A renewal has succeeded, and had no quorum without a healed node.
    RenewedThroughHeal,
    /// A renewal has succeeded although the other client had acquired the lock.
    RenewedDisplaced,
    Healed,
    HealedInQuarantine,
    /// A heal has found the key of the other client.
    HealRefused,
}

impl<const N: usize> Moment<N> {
    pub(super) fn first() -> Self {
        Self {
            clients: [Client::default(); CLIENTS],
            renewals: [None; RENEWALS],
            nodes: [Node::default(); N],
            restarts: 0,
            event: None,
        }
    }

    /// Returns a renewal that has begun.
    pub(super) fn renewal(&self, renewal: usize) -> Renewal {
        self.renewals[renewal].expect("the renewal has begun")
    }

    /// Returns the numbers of the renewals of `client`.
    pub(super) fn renewals_of(&self, client: usize) -> impl Iterator<Item = usize> + use<N> {
        let renewals = self.renewals;
        (0..RENEWALS).filter(move |number| renewals[*number].is_some_and(|it| it.client == client))
    }

    /// Ends the attempt or the lease of `client`. Its acquires and heals stay in flight.
    ///
    /// Its keys go at once. A key that stayed could only refuse the other client, which has the
    /// effect of a lost request.
    pub(super) fn end(&mut self, client: usize) {
        let ended = &mut self.clients[client];
        ended.phase = Phase::Over;
        ended.age = 0;
        ended.is_displaced = false;
        for node in &mut self.nodes {
            node.key.take_if(|key| key.client == client);
            node.acquisitions[client].take_if(|message| *message != Acquiring::Acquire);
        }
        for renewal in self.renewals_of(client) {
            self.renewals[renewal] = Some(Renewal { client, age: None });
            for node in &mut self.nodes {
                node.renewals[renewal].take_if(|message| *message != Renewing::Heal);
            }
        }
    }
}

impl Client {
    /// Whether the client asks for the lock or holds it.
    pub(super) fn is_active(&self) -> bool {
        !matches!(self.phase, Phase::Idle | Phase::Over)
    }

    pub(super) fn has_valid_lease(&self) -> bool {
        self.phase == Phase::Holding && self.age < LEASE
    }
}

impl Node {
    pub(super) fn holds(&self, client: usize) -> bool {
        self.key.is_some_and(|key| key.client == client)
    }
}

/// Returns the client that is not `client`.
pub(super) fn other(client: usize) -> usize {
    1 - client
}
