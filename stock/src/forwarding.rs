//! Sends the requests for busy records to the *writer*: the one instance that the lock nodes have
//! elected.
//!
//! ```text
//! buyer ─► instance B ─┐  many requests in one message
//! buyer ─► instance C ─┼──► instance A, the writer ──► one transaction ──► database
//! buyer ─► instance A ─┘
//! ```
//!
//! - `sender`: decides where a job runs. `busy` tracks busy records; `election` finds the writer
//! - `distance`: makes a writer that is far from the database give way
//! - `fence`: keeps an unresponsive writer from committing forwarded requests late
//! - `peer`, `connection`: the messages to the writer
//! - `receiver`: the writer's side
//! - `wire`: the format of messages
//! - `member`, `identity`, `advertise`: who an instance is, and where it listens

pub(crate) mod advertise;
mod busy;
mod connection;
mod distance;
mod election;
mod fence;
mod identity;
mod member;
mod peer;
mod receiver;
mod sender;
mod wire;

use std::sync::Arc;

use tokio_util::task::AbortOnDropHandle;

use self::advertise::ListenerInfo;
use self::election::{Election, Writer};
use self::member::Member;
pub(crate) use self::receiver::Receiver;
use self::sender::Sender;
pub(crate) use self::wire::{HELLO_PATH, INTERNAL_PATH_PREFIX, JOBS_PATH, MAX_MESSAGE_BYTES};
use crate::domain::operation::StockKey;
use crate::instance::{Instance, LockSource, Mode};
use crate::settings::RepositoryKind;

/// The sender and the receiver of one instance, with the election that they share.
#[derive(Debug)]
pub(crate) struct Forwarding {
    pub(crate) receiver: Receiver,
    sender: Arc<Sender>,
    election: Arc<Election>,
    member: Arc<Member>,
    _background: AbortOnDropHandle<()>,
}

impl Forwarding {
    /// Attaches a sender to the instance's router, and starts registration and elections in the
    /// background. Returns `None` if the repository is not `redlock`, if the instance shares no
    /// lock nodes with other instances, or if no key pair can be generated.
    pub(crate) fn start(instance: &Instance, advertised: ListenerInfo) -> Option<Self> {
        let config = instance.config();
        let shares_lock_nodes = match config.locks {
            LockSource::Servers(_) => true,
            LockSource::Caller(_) => config.mode == Mode::Demo,
            LockSource::None | LockSource::InProcess => false,
        };
        if config.repository != RepositoryKind::Redlock || !shares_lock_nodes {
            return None;
        }
        let router = instance.router();
        let member = Arc::new(Member::new(instance.store().clone(), &advertised)?);
        let election = Arc::new(Election::new());
        let sender = Sender::new(
            router.local.clone(),
            member.clone(),
            election.clone(),
            config.request_timeout,
        );
        let sender = Arc::new(sender);
        router.attach_sender(Arc::<Sender>::downgrade(&sender));
        let background = tokio::spawn({
            let member = member.clone();
            let election = election.clone();
            let redlock = instance.locks().redlock.clone();
            let config = config.clone();
            async move {
                let elections = election.run(member.clone(), redlock);
                tokio::join!(member.stay_registered(advertised, config), elections);
            }
        });
        Some(Self {
            receiver: Receiver::new(member.clone(), election.clone(), router.local.clone()),
            sender,
            election,
            member,
            _background: AbortOnDropHandle::new(background),
        })
    }

    /// Steps down as the writer because the instance is shutting down. The instance can still
    /// forward requests to the next writer.
    pub(crate) fn step_down_for_shutdown(&self) {
        self.member.mark_leaving();
        self.election.resign();
    }

    pub(crate) fn is_writer(&self) -> bool {
        self.election.is_writer()
    }

    /// The address of the writer, if that is another instance and it responds.
    pub(crate) fn other_writer_address(&self) -> Option<String> {
        match self.election.writer() {
            Writer::Other(peer) if peer.is_responding() => Some(peer.address().to_owned()),
            _ => None,
        }
    }

    /// The records whose requests go to the writer, the busiest first.
    pub(crate) fn busy_records(&self) -> Vec<StockKey> {
        self.sender.busy_records()
    }
}
