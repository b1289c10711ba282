//! The possible steps of clients, nodes and the network.
//!
//! A release is not modelled as a message. After a client would send it, the key may disappear now,
//! later, or never. A real release can do no more.

use redlock::internals::{ChosenToken, Tally, VoteOutcome, granted_token, quorum, raised_counter};
use stateright::{Model, Property};

use crate::state::{
    ATTEMPTS, Answer, Client, Flaw, LEASE, Link, Lock, Moment, NODES, Phase, Protocol, Requests,
    Timing, counter, number, token,
};
use crate::{AFTER_CRASH, BY_WRITE_BACK, DISTINCT, EXCLUSIVE, ORDERED, OVERTAKEN, SHARED};

/// One step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A client sends its acquires.
    Start { client: usize, proposal: u8 },
    /// An acquire reaches its node. The key there may have expired just before.
    Acquire {
        node: usize,
        client: usize,
        attempt: usize,
        ended: bool,
    },
    /// A write-back reaches its node, in the same way.
    Raise {
        node: usize,
        client: usize,
        attempt: usize,
        ended: bool,
    },
    /// A client wins its round with the answers of some nodes, one bit each. The others are late.
    Win { client: usize, nodes: u8 },
    /// A round ends: by the node timeout, by too many refusals, or because its future is dropped.
    GiveUp { client: usize },
    /// A holder releases the lock.
    Release { client: usize },
    /// The mark of a waiting writer reaches a node.
    Want { node: usize },
    /// A node crashes and comes back with its data. Messages in flight are lost.
    Crash { node: usize },
    /// Time passes.
    Tick,
}

impl<const C: usize> Model for Protocol<C> {
    type State = Moment<C>;
    type Action = Step;

    fn init_states(&self) -> Vec<Moment<C>> {
        let mut states: Vec<Moment<C>> = Vec::new();
        for a in &self.counters {
            for b in &self.counters {
                for c in &self.counters {
                    let first = Moment::first([*a, *b, *c], self.readers).nameless();
                    if !states.contains(&first) {
                        states.push(first);
                    }
                }
            }
        }
        states
    }

    fn actions(&self, state: &Moment<C>, steps: &mut Vec<Step>) {
        if self.is_over(state) {
            return;
        }
        for client in 0..C {
            self.steps_of(state, client, steps);
        }
        for node in 0..NODES {
            let busy = |link: &Link| {
                link.requests != <[Requests; ATTEMPTS]>::default() || link.reply.is_some()
            };
            if state.crashes < self.crashes && state.nodes[node].links.iter().any(busy) {
                steps.push(Step::Crash { node });
            }
            let waits =
                |client: usize| !state.clients[client].reads && self.may_still_win(state, client);
            if self.marks && !state.nodes[node].is_wanted && (0..C).any(waits) {
                steps.push(Step::Want { node });
            }
        }
        if self.timing == Timing::Leases {
            steps.push(Step::Tick);
        }
    }

    fn next_state(&self, last: &Moment<C>, step: Step) -> Option<Moment<C>> {
        let mut next = last.clone();
        match step {
            Step::Start { client, proposal } => start(&mut next, client, proposal),
            Step::Acquire {
                node,
                client,
                attempt,
                ended,
            } => self.acquire(&mut next, (node, client, attempt), ended),
            Step::Raise {
                node,
                client,
                attempt,
                ended,
            } => self.raise(&mut next, (node, client, attempt), ended),
            Step::Win { client, nodes } => self.win(&mut next, client, nodes),
            Step::GiveUp { client } | Step::Release { client } => end(&mut next, client),
            Step::Want { node } => next.nodes[node].is_wanted = true,
            Step::Crash { node } => crash(&mut next, node),
            Step::Tick => tick(&mut next),
        }
        let next = next.nameless();
        (next != *last).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always(OVERTAKEN, |_, state: &Moment<C>| !state.overtaken),
            Property::sometimes(AFTER_CRASH, |_, state: &Moment<C>| {
                state.holders().any(|(_, after_crash)| after_crash)
            }),
        ];
        if self.tokens {
            properties.push(Property::always(DISTINCT, |_, state: &Moment<C>| {
                !state.repeated
            }));
            properties.push(Property::always(ORDERED, |_, state: &Moment<C>| {
                !state.disordered
            }));
            properties.push(Property::sometimes(
                BY_WRITE_BACK,
                |_, state: &Moment<C>| state.holders().any(|(by_write_back, _)| by_write_back),
            ));
        }
        if self.timing == Timing::Leases {
            properties.push(Property::always(EXCLUSIVE, |_, state: &Moment<C>| {
                !state.is_crowded()
            }));
            properties.push(Property::sometimes(SHARED, |_, state: &Moment<C>| {
                state.is_shared()
            }));
        }
        properties
    }
}

impl<const C: usize> Protocol<C> {
    fn may_start(&self, state: &Moment<C>, client: usize) -> bool {
        let made: u8 = state.clients.iter().map(|client| client.attempts).sum();
        made < self.attempts && usize::from(state.clients[client].attempts) < ATTEMPTS
    }

    /// Whether `client` is asking, or may ask again.
    fn may_still_win(&self, state: &Moment<C>, client: usize) -> bool {
        let asks = matches!(
            state.clients[client].phase,
            Phase::Asking | Phase::Writing { .. }
        );
        asks || self.may_start(state, client)
    }

    /// Whether no client can acquire the lock any more. Then the remaining messages do not matter.
    fn is_over(&self, state: &Moment<C>) -> bool {
        !(0..C).any(|client| self.may_still_win(state, client))
    }

    fn steps_of(&self, state: &Moment<C>, client: usize, steps: &mut Vec<Step>) {
        match state.clients[client].phase {
            Phase::Idle if self.may_start(state, client) => {
                steps.extend(
                    self.proposals
                        .iter()
                        .map(|&proposal| Step::Start { client, proposal }),
                );
            }
            Phase::Idle => {}
            Phase::Asking | Phase::Writing { .. } => {
                steps.push(Step::GiveUp { client });
                let heard = |nodes: u8| tally(state, client, nodes).outcome() == VoteOutcome::Won;
                let wins = (0..1 << NODES)
                    .filter(|nodes| answered(state, client, *nodes) && heard(*nodes));
                steps.extend(wins.map(|nodes| Step::Win { client, nodes }));
            }
            Phase::Holding { .. } => steps.push(Step::Release { client }),
        }
        for node in 0..NODES {
            let at = &state.nodes[node];
            let endings = |may_end| {
                if may_end {
                    &[false, true][..]
                } else {
                    &[false]
                }
            };
            for (attempt, requests) in at.links[client].requests.iter().enumerate() {
                if requests.acquire != 0 {
                    let endings = endings(self.may_be_free(state, node));
                    steps.extend(endings.iter().map(|&ended| Step::Acquire {
                        node,
                        client,
                        attempt,
                        ended,
                    }));
                }
                if requests.raise != 0 {
                    let endings = endings(
                        at.lock_of(client, attempt)
                            .is_some_and(|lock| self.may_end(state, lock)),
                    );
                    steps.extend(endings.iter().map(|&ended| Step::Raise {
                        node,
                        client,
                        attempt,
                        ended,
                    }));
                }
            }
        }
    }

    /// Whether the key on a node may be gone. It ends with its last holder.
    fn may_be_free(&self, state: &Moment<C>, node: usize) -> bool {
        let mut holders = state.nodes[node].locks.into_iter().flatten().peekable();
        if self.has(Flaw::LeavesForAll) {
            return holders.any(|lock| self.may_end(state, lock));
        }
        holders.peek().is_some() && holders.all(|lock| self.may_end(state, lock))
    }

    /// Whether a key may have expired, by its clock or because its owner has released it.
    fn may_end(&self, state: &Moment<C>, lock: Lock) -> bool {
        self.timing == Timing::AnyMoment || lock.age >= LEASE || !state.is_live(lock)
    }

    fn acquire(
        &self,
        next: &mut Moment<C>,
        (node, client, attempt): (usize, usize, usize),
        ended: bool,
    ) {
        let waiting =
            next.clients[client].phase == Phase::Asking && is_present(next, client, attempt);
        let reads = next.clients[client].reads;
        let at = &mut next.nodes[node];
        let proposal = std::mem::take(&mut at.links[client].requests[attempt].acquire);
        if ended {
            at.retain(|_| false);
        }
        let keeps_out = |lock: &Lock| !reads || !lock.reads && !self.has(Flaw::JoinsWriters);
        let is_held = at.locks.iter().flatten().any(keeps_out);
        let is_kept_back = reads && at.is_wanted && !self.has(Flaw::OvertakesWriters);
        let answer = if is_held || is_kept_back {
            Answer::Refused
        } else {
            let (client, attempt) = (
                u8::try_from(client).expect("small"),
                u8::try_from(attempt).expect("small"),
            );
            at.grant(Lock {
                client,
                attempt,
                age: 0,
                reads,
            });
            if self.tokens {
                at.counter = number(
                    granted_token(counter(at.counter), token(proposal), 1).expect("it is small"),
                );
            }
            Answer::Granted(at.counter)
        };
        if waiting {
            at.links[client].reply = Some(answer);
        }
    }

    fn raise(
        &self,
        next: &mut Moment<C>,
        (node, client, attempt): (usize, usize, usize),
        ended: bool,
    ) {
        let waiting = matches!(next.clients[client].phase, Phase::Writing { .. })
            && is_present(next, client, attempt);
        let at = &mut next.nodes[node];
        if ended {
            at.retain(|lock| !lock.is_of(client, attempt));
        }
        let wanted = std::mem::take(&mut at.links[client].requests[attempt].raise);
        let held = at.lock_of(client, attempt).is_some();
        let answer = if held || self.has(Flaw::RaisesUnheld) {
            at.counter = number(raised_counter(counter(at.counter), token(wanted)));
            Answer::Done
        } else {
            Answer::Refused
        };
        if waiting {
            at.links[client].reply = Some(answer);
        }
    }

    /// A client wins a round with the answers of `nodes`. This uses the crate's own functions.
    fn win(&self, next: &mut Moment<C>, client: usize, nodes: u8) {
        if let Phase::Writing { token } = next.clients[client].phase {
            return self.complete(next, client, token, true);
        }
        for (node, at) in next.nodes.iter_mut().enumerate() {
            let link = &mut at.links[client];
            let reply = link.reply.take();
            link.heard = reply.filter(|_| nodes & (1 << node) != 0);
        }
        self.settle(next, client);
    }

    /// A quorum has granted. The token is known, and may need a write-back.
    fn settle(&self, next: &mut Moment<C>, client: usize) {
        let tokens = next
            .nodes
            .iter()
            .filter_map(|node| match node.links[client].heard {
                Some(Answer::Granted(granted)) => Some(token(granted)),
                _ => None,
            });
        let settlement = ChosenToken::of(tokens).expect("a quorum has granted");
        let token = number(settlement.token);
        if !settlement.needs_write_back(quorum(NODES)) || self.has(Flaw::NoWriteBack) {
            return self.complete(next, client, token, false);
        }
        let attempt = usize::from(next.clients[client].attempts) - 1;
        next.clients[client].phase = Phase::Writing { token };
        for node in &mut next.nodes {
            let link = &mut node.links[client];
            match link.heard {
                Some(Answer::Granted(granted)) if granted == token => {
                    link.heard = Some(Answer::Done);
                }
                None if !self.has(Flaw::RaisesUnheard) => link.heard = Some(Answer::Failed),
                Some(Answer::Granted(_)) | None => {
                    link.requests[attempt].raise = token;
                    link.heard = None;
                }
                Some(_) => {}
            }
        }
    }

    fn complete(&self, next: &mut Moment<C>, client: usize, token: u8, by_write_back: bool) {
        let from_answer = self.has(Flaw::CountsFromAnswer);
        if next.clients[client].age >= LEASE && !from_answer {
            return end(next, client);
        }
        forget_answers(next, client);
        let after_crash = next.crashes > 0;
        let of = &mut next.clients[client];
        of.phase = Phase::Holding {
            by_write_back,
            after_crash,
        };
        if from_answer {
            of.age = 0;
        }
        let Client {
            reads,
            floor,
            is_behind,
            ..
        } = *of;
        if reads {
            next.overtaken |= is_behind;
        } else {
            // The writer removes its marks.
            next.nodes
                .iter_mut()
                .for_each(|node| node.is_wanted = false);
            next.clients
                .iter_mut()
                .for_each(|client| client.is_behind = false);
        }
        if self.tokens {
            let [written, read] = &mut next.completed;
            next.disordered |= token <= floor;
            next.repeated |= (*written | if reads { 0 } else { *read }) & (1 << token) != 0;
            *if reads { read } else { written } |= 1 << token;
        }
    }
}

/// Whether all of `nodes` have an answer in flight.
fn answered<const C: usize>(state: &Moment<C>, client: usize, nodes: u8) -> bool {
    (0..NODES)
        .all(|node| nodes & (1 << node) == 0 || state.nodes[node].links[client].reply.is_some())
}

/// The tally of `client` if it gets the answers of `nodes`.
fn tally<const C: usize>(state: &Moment<C>, client: usize, nodes: u8) -> Tally {
    let mut tally = Tally::new(NODES);
    for (node, at) in state.nodes.iter().enumerate() {
        let link = &at.links[client];
        match link
            .heard
            .or(link.reply.filter(|_| nodes & (1 << node) != 0))
        {
            Some(Answer::Granted(_) | Answer::Done) => tally.yes(),
            Some(Answer::Refused) => tally.no(),
            Some(Answer::Failed) => tally.failed(),
            None => {}
        }
    }
    tally
}

/// Whether `attempt` is the present one of the client.
fn is_present<const C: usize>(state: &Moment<C>, client: usize, attempt: usize) -> bool {
    usize::from(state.clients[client].attempts) == attempt + 1
}

fn start<const C: usize>(next: &mut Moment<C>, client: usize, proposal: u8) {
    let floor = u8::try_from(
        (next.completed[0] | next.completed[1])
            .checked_ilog2()
            .unwrap_or(0),
    )
    .expect("32 bits");
    let is_wanted = next.nodes.iter().filter(|node| node.is_wanted).count() >= quorum(NODES);
    let of = &mut next.clients[client];
    of.is_behind = of.reads && is_wanted;
    let attempt = usize::from(of.attempts);
    (of.phase, of.age, of.floor) = (Phase::Asking, 0, floor);
    of.attempts += 1;
    for node in &mut next.nodes {
        node.links[client].requests[attempt].acquire = proposal;
    }
}

/// Ends the attempt, with any result.
fn end<const C: usize>(next: &mut Moment<C>, client: usize) {
    forget_answers(next, client);
    let of = &mut next.clients[client];
    (of.phase, of.age, of.floor, of.is_behind) = (Phase::Idle, 0, 0, false);
}

/// Drops the answers to the client.
fn forget_answers<const C: usize>(next: &mut Moment<C>, client: usize) {
    for node in &mut next.nodes {
        let link = &mut node.links[client];
        (link.heard, link.reply) = (None, None);
    }
}

fn crash<const C: usize>(next: &mut Moment<C>, node: usize) {
    next.crashes += 1;
    let clients = next.clients;
    for (client, link) in clients.iter().zip(&mut next.nodes[node].links) {
        let waits =
            matches!(client.phase, Phase::Asking | Phase::Writing { .. }) && link.heard.is_none();
        let (heard, reply) = (link.heard, waits.then_some(Answer::Failed));
        *link = Link {
            requests: [Requests::default(); ATTEMPTS],
            reply,
            heard,
        };
    }
}

fn tick<const C: usize>(next: &mut Moment<C>) {
    for client in &mut next.clients {
        if client.phase != Phase::Idle {
            client.age = (client.age + 1).min(LEASE);
        }
    }
    for lock in next
        .nodes
        .iter_mut()
        .flat_map(|node| node.locks.iter_mut().flatten())
    {
        if !lock.is_abandoned() {
            lock.age = (lock.age + 1).min(LEASE);
        }
    }
}
