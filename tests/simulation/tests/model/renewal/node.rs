//! What a node does. The operations follow the functions of the same names in `lock.lua`.

use redlock::internals::{granted_token, raised_counter};

use super::settings::{Flaw, Renewals};
use super::state::{Acquiring, Event, Key, Moment, Node, Phase, Renewing, other};
use super::steps::Request;
use crate::state::{LEASE, counter, number, token};

/// The token that every client proposes.
const PROPOSAL: u8 = 1;

impl<const N: usize> Renewals<N> {
    pub(super) fn deliver(&self, next: &mut Moment<N>, node: usize, request: Request) {
        match request {
            Request::Acquire { client } => self.acquire(next, node, client),
            Request::Raise { client, token } => raise(&mut next.nodes[node], client, token),
            Request::Extend { renewal } => self.extend(next, node, renewal),
            Request::Heal { renewal } => self.heal(next, node, renewal),
        }
    }

    pub(super) fn restart(&self, next: &mut Moment<N>, node: usize) {
        next.restarts += 1;
        next.nodes[node].key = None;
        if !self.has(Flaw::NoRestartGuard) {
            next.nodes[node].quarantine = LEASE;
        }
    }

    fn acquire(&self, next: &mut Moment<N>, node: usize, client: usize) {
        let sender = next.clients[client];
        let at = &mut next.nodes[node];
        at.acquisitions[client] = None;
        if at.key.is_some() || at.quarantine > 0 {
            return;
        }
        if self.tokens {
            let top = granted_token(counter(at.counter), token(PROPOSAL), 1);
            at.counter = number(top.expect("it is small"));
        }
        at.key = sender.is_active().then_some(new_key(client));
        if sender.phase == Phase::Asking {
            at.acquisitions[client] = Some(Acquiring::Granted { token: at.counter });
        }
    }

    fn extend(&self, next: &mut Moment<N>, node: usize, renewal: usize) {
        let client = next.renewal(renewal).client;
        let at = &mut next.nodes[node];
        if self.has(Flaw::ExtensionSetsMissingKey) {
            at.key.get_or_insert(new_key(client));
        }
        let answer = match &mut at.key {
            Some(key) if key.client == client || self.has(Flaw::ExtendsAnyValue) => {
                key.age = 0;
                Renewing::Extended {
                    is_healed: key.is_healed,
                }
            }
            _ => Renewing::NotHeld,
        };
        next.nodes[node].renewals[renewal] = self.after_answer(next.renewal(renewal), answer);
    }

    fn heal(&self, next: &mut Moment<N>, node: usize, renewal: usize) {
        let client = next.renewal(renewal).client;
        let sender = next.clients[client];
        let at = &mut next.nodes[node];
        at.renewals[renewal] = None;
        let outlasts_guard = at.quarantine == 0 || at.quarantine + sender.age <= LEASE;
        if !outlasts_guard && !self.has(Flaw::HealsRestartedNodeAtOnce) {
            return;
        }
        if at.holds(other(client)) && !self.has(Flaw::HealOverwrites) {
            next.event = Some(Event::HealRefused);
            return;
        }
        if self.has(Flaw::HealLowersCounter) {
            at.counter = sender.token;
        } else {
            record(at, sender.token);
        }
        // A heal does not prolong a key that the node already has.
        if sender.is_active() && !at.holds(client) {
            at.key = Some(Key {
                is_healed: true,
                ..new_key(client)
            });
            next.event = Some(if at.quarantine > 0 {
                Event::HealedInQuarantine
            } else {
                Event::Healed
            });
        }
    }
}

fn raise(node: &mut Node, client: usize, token: u8) {
    node.acquisitions[client] = None;
    if node.holds(client) {
        record(node, token);
        node.acquisitions[client] = Some(Acquiring::Recorded);
    }
}

fn record(node: &mut Node, wanted: u8) {
    node.counter = number(raised_counter(counter(node.counter), token(wanted)));
}

fn new_key(client: usize) -> Key {
    Key {
        client,
        age: 0,
        is_healed: false,
    }
}
