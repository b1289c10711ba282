//! The state: clients, nodes, and messages between them.

use std::array;

use redlock::FencingToken;

/// Nodes of a lock.
pub(crate) const NODES: usize = 3;
/// The most attempts of one client.
pub(crate) const ATTEMPTS: usize = 2;
/// The number of ticks until a key may expire by its clock. A lease is valid for less.
pub(crate) const LEASE: u8 = 2;
/// The most holders of a lock on one node. Three attempts in all cannot lead to more readers.
pub(crate) const HOLDERS: usize = 3;

/// When keys expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    /// At any moment.
    AnyMoment,
    /// When their lease is over by the clock.
    Leases,
}

/// A rule that is removed from the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flaw {
    /// The client uses the largest granted token without recording it.
    NoWriteBack,
    /// Nodes record a token for any client, even if it does not hold the lock.
    RaisesUnheld,
    /// A write-back also counts on nodes whose grant the client did not hear. They may have granted
    /// a larger token.
    RaisesUnheard,
    /// The validity counts from the last answer, instead of from before the first request.
    CountsFromAnswer,
    /// A reader joins a lock that a writer holds.
    JoinsWriters,
    /// A reader that leaves deletes the key, although it has other readers.
    LeavesForAll,
    /// A reader joins although a writer waits.
    OvertakesWriters,
}

/// The model: `C` clients and three nodes.
#[derive(Clone, Debug)]
pub(crate) struct Protocol<const C: usize> {
    pub(crate) timing: Timing,
    pub(crate) flaw: Option<Flaw>,
    /// The most attempts of all clients together.
    pub(crate) attempts: u8,
    /// The tokens that clients may propose.
    pub(crate) proposals: Vec<u8>,
    /// The possible first values of counters. Zero means no counter.
    pub(crate) counters: Vec<u8>,
    /// How often a node may crash.
    pub(crate) crashes: u8,
    /// The number of readers among the clients.
    pub(crate) readers: usize,
    /// Whether new readers wait behind waiting writers.
    pub(crate) marks: bool,
    /// Whether nodes count tokens. Without tokens there are fewer states, and exclusion does not
    /// depend on them.
    pub(crate) tokens: bool,
}

impl<const C: usize> Protocol<C> {
    pub(crate) fn new(timing: Timing) -> Self {
        let (proposals, counters) = (vec![1], vec![0, 1]);
        let (readers, marks, tokens) = (0, false, true);
        Self {
            timing,
            flaw: None,
            attempts: 3,
            proposals,
            counters,
            crashes: 1,
            readers,
            marks,
            tokens,
        }
    }

    pub(crate) fn readers(self, readers: usize) -> Self {
        Self { readers, ..self }
    }

    pub(crate) fn marks(self) -> Self {
        Self {
            marks: true,
            ..self
        }
    }

    pub(crate) fn without_tokens(self) -> Self {
        Self {
            tokens: false,
            counters: vec![1],
            ..self
        }
    }

    pub(crate) fn attempts(self, attempts: u8) -> Self {
        Self { attempts, ..self }
    }

    pub(crate) fn crashes(self, crashes: u8) -> Self {
        Self { crashes, ..self }
    }

    pub(crate) fn with(self, flaw: Flaw) -> Self {
        Self {
            flaw: Some(flaw),
            ..self
        }
    }

    pub(crate) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }
}

/// A state of the model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Moment<const C: usize> {
    pub(crate) clients: [Client; C],
    pub(crate) nodes: [Node<C>; NODES],
    /// Tokens of completed acquisitions, by writers and by readers, one bit each.
    pub(crate) completed: [u32; 2],
    /// Whether a writer has the same token as another client. Readers that ask at the same time
    /// may share one.
    pub(crate) repeated: bool,
    /// Whether a token was not larger than one that was complete before its attempt started.
    pub(crate) disordered: bool,
    /// Whether a reader got the lock before a writer that was already waiting.
    pub(crate) overtaken: bool,
    pub(crate) crashes: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Client {
    /// Whether it shares the lock with other readers.
    pub(crate) reads: bool,
    /// The number of attempts, including the present one.
    pub(crate) attempts: u8,
    pub(crate) phase: Phase,
    /// Ticks since the attempt started.
    pub(crate) age: u8,
    /// The largest token that was complete at the start of the attempt.
    pub(crate) floor: u8,
    /// Whether a writer was waiting at the start of the attempt, and still is.
    pub(crate) is_behind: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Phase {
    Idle,
    /// Its acquires are in flight.
    Asking,
    /// Its write-back is in flight.
    Writing {
        token: u8,
    },
    /// It holds the lock.
    Holding {
        by_write_back: bool,
        after_crash: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Node<const C: usize> {
    /// The writer that holds the lock, or the readers. Empty places come last.
    pub(crate) locks: [Option<Lock>; HOLDERS],
    /// The fencing counter. Zero means none.
    pub(crate) counter: u8,
    /// Whether a waiting writer has set its mark.
    pub(crate) is_wanted: bool,
    /// The messages to and from each client.
    pub(crate) links: [Link; C],
}

/// A holder of the key on one node: the client and its attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Lock {
    pub(crate) client: u8,
    pub(crate) attempt: u8,
    /// Ticks since it was set.
    pub(crate) age: u8,
    pub(crate) reads: bool,
}

impl Lock {
    /// A key whose owner does not need it any more.
    fn abandoned(self) -> Self {
        Self {
            client: u8::MAX,
            attempt: u8::MAX,
            age: 0,
            ..self
        }
    }

    pub(crate) fn is_abandoned(self) -> bool {
        self.client == u8::MAX
    }

    pub(crate) fn is_of(self, client: usize, attempt: usize) -> bool {
        (usize::from(self.client), usize::from(self.attempt)) == (client, attempt)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Link {
    /// Requests in flight, by attempt.
    pub(crate) requests: [Requests; ATTEMPTS],
    /// The answer in flight. Answers that no client waits for are dropped.
    pub(crate) reply: Option<Answer>,
    /// The answer that the client got in its present round.
    pub(crate) heard: Option<Answer>,
}

/// The messages of one attempt. Zero means none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Requests {
    /// An acquire, with its proposal.
    pub(crate) acquire: u8,
    /// A raise, with its token.
    pub(crate) raise: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Answer {
    Granted(u8),
    Done,
    /// Another client holds the key, or the asking client does not.
    Refused,
    Failed,
}

impl<const C: usize> Node<C> {
    pub(crate) fn lock_of(&self, client: usize, attempt: usize) -> Option<Lock> {
        self.locks
            .into_iter()
            .flatten()
            .find(|lock| lock.is_of(client, attempt))
    }

    /// Adds a holder.
    pub(crate) fn grant(&mut self, lock: Lock) {
        *self
            .locks
            .iter_mut()
            .find(|place| place.is_none())
            .expect("a place is left") = Some(lock);
    }

    /// Keeps only some holders.
    pub(crate) fn retain(&mut self, stays: impl Fn(&Lock) -> bool) {
        self.locks = self.locks.map(|lock| lock.filter(&stays));
    }

    /// Sorts the holders. Several abandoned ones count as one.
    fn tidy(&mut self) {
        let sort =
            |locks: &mut [Option<Lock>]| locks.sort_unstable_by_key(|lock| (lock.is_none(), *lock));
        sort(&mut self.locks);
        for place in 1..HOLDERS {
            if self.locks[place - 1] == self.locks[place]
                && self.locks[place].is_some_and(Lock::is_abandoned)
            {
                self.locks[place - 1] = None;
            }
        }
        sort(&mut self.locks);
    }
}

impl<const C: usize> Moment<C> {
    /// The first state, with these counters. The first clients are readers.
    pub(crate) fn first(counters: [u8; NODES], readers: usize) -> Self {
        let idle = |reads| Client {
            reads,
            attempts: 0,
            phase: Phase::Idle,
            age: 0,
            floor: 0,
            is_behind: false,
        };
        let node = |counter| Node {
            locks: [None; HOLDERS],
            counter,
            is_wanted: false,
            links: [Link::default(); C],
        };
        Self {
            clients: array::from_fn(|client| idle(client < readers)),
            nodes: counters.map(node),
            completed: [0; 2],
            repeated: false,
            disordered: false,
            overtaken: false,
            crashes: 0,
        }
    }

    /// Whether `lock` belongs to an attempt that is in flight or holds the lock.
    pub(crate) fn is_live(&self, lock: Lock) -> bool {
        if lock.is_abandoned() {
            return false;
        }
        let client = &self.clients[usize::from(lock.client)];
        client.attempts == lock.attempt + 1 && client.phase != Phase::Idle
    }

    fn valid_leases(&self) -> impl Iterator<Item = &Client> {
        let valid =
            |client: &&Client| matches!(client.phase, Phase::Holding { .. }) && client.age < LEASE;
        self.clients.iter().filter(valid)
    }

    /// Whether a writer has a valid lease beside another one.
    pub(crate) fn is_crowded(&self) -> bool {
        self.valid_leases().count() > 1 && self.valid_leases().any(|client| !client.reads)
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.valid_leases().filter(|client| client.reads).count() > 1
    }

    /// For each holder: whether it needed a write-back, and whether it acquired after a crash.
    pub(crate) fn holders(&self) -> impl Iterator<Item = (bool, bool)> {
        self.clients.iter().filter_map(|client| match client.phase {
            Phase::Holding {
                by_write_back,
                after_crash,
            } => Some((by_write_back, after_crash)),
            _ => None,
        })
    }

    /// Combines equivalent states: the order of clients and nodes does not matter, and neither do
    /// the owners of abandoned keys.
    pub(crate) fn nameless(mut self) -> Self {
        for node in 0..NODES {
            self.drop_idle_raises(node);
            let at = &self.nodes[node];
            let raise = |lock: Lock| {
                at.links[usize::from(lock.client)].requests[usize::from(lock.attempt)].raise
            };
            let is_done =
                |lock: Lock| !lock.is_abandoned() && !self.is_live(lock) && raise(lock) == 0;
            let named = |lock: Lock| {
                if is_done(lock) {
                    lock.abandoned()
                } else {
                    lock
                }
            };
            let locks = at.locks.map(|lock| lock.map(named));
            self.nodes[node].locks = locks;
        }
        let mut order: [usize; C] = array::from_fn(|client| client);
        order.sort_by_key(|client| self.clients[*client]);
        let mut place = [0; C];
        for (new, old) in (0_u8..).zip(order) {
            place[old] = new;
        }
        self.clients = order.map(|old| self.clients[old]);
        for node in &mut self.nodes {
            node.links = order.map(|old| node.links[old]);
            for lock in node
                .locks
                .iter_mut()
                .flatten()
                .filter(|lock| !lock.is_abandoned())
            {
                lock.client = place[usize::from(lock.client)];
            }
            node.tidy();
        }
        self.nodes.sort_unstable();
        self
    }

    /// A write-back for an attempt that is over does nothing if its key is gone.
    fn drop_idle_raises(&mut self, node: usize) {
        let at = self.nodes[node];
        for (client, of) in self.clients.iter().enumerate() {
            let live = (of.phase != Phase::Idle).then(|| usize::from(of.attempts) - 1);
            for (attempt, requests) in self.nodes[node].links[client]
                .requests
                .iter_mut()
                .enumerate()
            {
                let is_held = at.lock_of(client, attempt).is_some();
                if live != Some(attempt) && !is_held && requests.acquire == 0 {
                    requests.raise = 0;
                }
            }
        }
    }
}

/// Converts a small number to a token.
pub(crate) fn token(number: u8) -> FencingToken {
    FencingToken::new(number.into()).expect("it is small")
}

/// Converts a token to its small number.
pub(crate) fn number(token: FencingToken) -> u8 {
    u8::try_from(token.get()).expect("it is small")
}

/// Converts a stored counter to its token. Zero means no counter.
pub(crate) fn counter(stored: u8) -> Option<FencingToken> {
    (stored != 0).then(|| token(stored))
}
