//! The steps that are possible in a state. A lost request is one that never takes its step.

use stateright::{Model, Property};

use super::settings::{Flaw, Renewals};
use super::state::{Acquiring, CLIENTS, Moment, Phase, RENEWALS, Renewing};
use crate::state::{LEASE, Timing};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A client sends its acquires.
    Start { client: usize },
    /// A client wins its acquisition or write-back with the answers of some nodes, one bit each.
    Win { client: usize, nodes: u8 },
    /// A holder sends the extensions of a renewal.
    Renew { client: usize, renewal: usize },
    /// A renewal succeeds.
    Confirm { renewal: usize },
    /// A client gives up, releases the lock, or learns that no quorum holds its lease.
    End { client: usize },
    /// A request reaches its node. The key there may have disappeared just before.
    Deliver {
        node: usize,
        request: Request,
        is_key_gone: bool,
    },
    /// A node restarts without its key.
    Restart { node: usize },
    /// Time passes.
    Tick,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Acquire { client: usize },
    Raise { client: usize, token: u8 },
    Extend { renewal: usize },
    Heal { renewal: usize },
}

impl<const N: usize> Model for Renewals<N> {
    type State = Moment<N>;
    type Action = Step;

    fn init_states(&self) -> Vec<Moment<N>> {
        vec![Moment::first()]
    }

    fn actions(&self, state: &Moment<N>, steps: &mut Vec<Step>) {
        for client in 0..CLIENTS {
            self.client_steps(state, client, steps);
        }
        for node in 0..N {
            // Equal nodes are neighbours, and their steps lead to the same states.
            if node == 0 || state.nodes[node] != state.nodes[node - 1] {
                self.node_steps(state, node, steps);
            }
        }
        if self.timing == Timing::Leases {
            steps.push(Step::Tick);
        }
    }

    fn next_state(&self, last: &Moment<N>, step: Step) -> Option<Moment<N>> {
        let mut next = last.clone();
        next.event = None;
        match step {
            Step::Start { client } => next.start(client),
            Step::Win { client, nodes } => self.win(&mut next, client, nodes),
            Step::Renew { client, renewal } => next.renew(client, renewal),
            Step::Confirm { renewal } => self.confirm(&mut next, renewal),
            Step::End { client } => next.end(client),
            Step::Deliver {
                node,
                request,
                is_key_gone,
            } => {
                if is_key_gone {
                    next.nodes[node].key = None;
                }
                self.deliver(&mut next, node, request);
            }
            Step::Restart { node } => self.restart(&mut next, node),
            Step::Tick => self.tick(&mut next),
        }
        // The order of the nodes does not matter. So a node's number may change within a trace.
        next.nodes.sort_unstable();
        (next != *last).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = self.promises();
        properties.extend(self.cases());
        properties
    }
}

impl<const N: usize> Renewals<N> {
    fn client_steps(&self, state: &Moment<N>, client: usize, steps: &mut Vec<Step>) {
        match state.clients[client].phase {
            // The clients are alike, so client 0 is the one that starts first.
            Phase::Idle if client == 0 || state.clients[0].phase != Phase::Idle => {
                steps.push(Step::Start { client });
            }
            Phase::Idle | Phase::Over => {}
            Phase::Asking | Phase::Writing { .. } => {
                let quorums = (0..1 << N).filter(|nodes| state.may_win(client, *nodes));
                steps.extend(quorums.map(|nodes| Step::Win { client, nodes }));
            }
            Phase::Holding => {
                let unused = (0..self.renewals).find(|number| state.renewals[*number].is_none());
                steps.extend(unused.map(|renewal| Step::Renew { client, renewal }));
                let won = state
                    .renewals_of(client)
                    .filter(|number| self.may_confirm(state, *number));
                steps.extend(won.map(|renewal| Step::Confirm { renewal }));
            }
        }
        if state.clients[client].is_active() {
            steps.push(Step::End { client });
        }
    }

    fn node_steps(&self, state: &Moment<N>, node: usize, steps: &mut Vec<Step>) {
        let at = &state.nodes[node];
        let acquiring = (0..CLIENTS).filter_map(|client| match at.acquisitions[client]? {
            Acquiring::Acquire => Some(Request::Acquire { client }),
            Acquiring::Raise { token } => Some(Request::Raise { client, token }),
            _ => None,
        });
        let renewing = (0..RENEWALS).filter_map(|renewal| match at.renewals[renewal]? {
            Renewing::Extend => Some(Request::Extend { renewal }),
            Renewing::Heal => Some(Request::Heal { renewal }),
            _ => None,
        });
        let may_go = at
            .key
            .is_some_and(|key| self.timing == Timing::AnyMoment || key.age >= LEASE);
        for request in acquiring.chain(renewing) {
            let deliver = |is_key_gone| Step::Deliver {
                node,
                request,
                is_key_gone,
            };
            steps.push(deliver(false));
            if may_go {
                steps.push(deliver(true));
            }
        }
        // A restart of a node without a key only makes the node refuse acquires.
        if state.restarts < self.restarts && at.key.is_some() {
            steps.push(Step::Restart { node });
        }
    }

    fn tick(&self, next: &mut Moment<N>) {
        let grow = |age: &mut u8| *age = (*age + 1).min(LEASE);
        for node in &mut next.nodes {
            node.quarantine = node.quarantine.saturating_sub(1);
            if let Some(key) = &mut node.key {
                grow(&mut key.age);
            }
        }
        let renewals = next.renewals.iter_mut().flatten();
        renewals
            .filter_map(|renewal| renewal.age.as_mut())
            .for_each(grow);
        for client in 0..CLIENTS {
            let of = &mut next.clients[client];
            if of.is_active() {
                grow(&mut of.age);
            }
            let lingers = of.phase == Phase::Holding && self.has(Flaw::RenewsAfterDeadline);
            if of.age == LEASE && !lingers {
                next.end(client);
            }
        }
    }
}
