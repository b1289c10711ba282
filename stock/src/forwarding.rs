//! Sends the requests for a record to its *writer*: the instance that has the lease of the record.
//!
//! ```text
//! buyer ─► instance B ─┐  many requests in one message
//! buyer ─► instance C ─┼──► instance A, which has the lease ──► one transaction ──► database
//! buyer ─► instance A ─┘
//! ```
//!
//! - `sender`: where a job runs, and what happens if its writer is silent
//! - `heat`: which record a basket follows
//! - `peer`, `connection`: the messages to one instance
//! - `receiver`: the writer's side
//! - `wire`: the format of messages
//! - `identity`, `advertise`: who an instance is, and where it listens

pub(crate) mod advertise;
mod connection;
mod heat;
mod identity;
mod peer;
mod receiver;
mod sender;
mod wire;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio_util::task::AbortOnDropHandle;

use self::advertise::Advertised;
use self::identity::Identity;
pub(crate) use self::receiver::Receiver;
use self::sender::Sender;
pub(crate) use self::sender::Writer;
pub(crate) use self::wire::{HELLO, JOBS, MAX_MESSAGE, PREFIX};
use crate::instance::{Instance, LockSource, Mode};
use crate::repository::StockRepository;
use crate::settings::RepositoryKind;
use crate::store::Store;

/// The pause between two renewals of this instance's row. A restored database lacks the row until then.
const RENEWAL: Duration = Duration::from_secs(30);

/// The pause after a registration has failed.
const RETRY: Duration = Duration::from_secs(1);

/// Both sides of forwarding in one instance.
#[derive(Debug)]
pub(crate) struct Forwarding {
    /// The cache, in front of the sender.
    pub(crate) repository: Arc<dyn StockRepository>,
    pub(crate) receiver: Receiver,
    sender: Arc<Sender>,
    member: Arc<Member>,
    _registration: AbortOnDropHandle<()>,
}

/// This instance, as the other instances know it.
#[derive(Debug)]
struct Member {
    identity: Identity,
    store: Arc<Store>,
    /// Whether it sends orders over TLS only.
    needs_tls: bool,
    is_registered: AtomicBool,
    is_leaving: AtomicBool,
}

impl Forwarding {
    /// Registers the instance in the background. `None` if it shares no leases with other instances, or has no key.
    pub(crate) fn start(instance: &Instance, advertised: Advertised) -> Option<Self> {
        let config = instance.config();
        let shares_leases = match config.locks {
            LockSource::Servers(_) => true,
            LockSource::Caller(_) => config.mode == Mode::Demo,
            LockSource::None | LockSource::InProcess => false,
        };
        if config.repository != RepositoryKind::Redlock || !shares_leases {
            return None;
        }
        let cache = instance.cache()?;
        let member = Arc::new(Member {
            identity: Identity::new()?,
            store: instance.store().clone(),
            needs_tls: advertised.certificate.is_some(),
            is_registered: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
        });
        let registration = tokio::spawn(member.clone().stay_registered(advertised));
        let sender = Arc::new(Sender::new(
            member.clone(),
            instance.uncached(),
            config.request_timeout,
        ));
        Some(Self {
            repository: Arc::new(cache.over(sender.clone())),
            receiver: Receiver::new(member.clone(), instance.repository().clone()),
            sender,
            member,
            _registration: AbortOnDropHandle::new(registration),
        })
    }

    /// Stops being a writer, because the instance shuts down. Its leases end with their turns.
    pub(crate) fn leave(&self) {
        self.member.is_leaving.store(true, Ordering::Relaxed);
    }

    /// The other instances to which requests were forwarded in the last second.
    pub(crate) fn writers(&self) -> Vec<Writer> {
        self.sender.writers()
    }
}

impl Member {
    fn is_registered(&self) -> bool {
        self.is_registered.load(Ordering::Relaxed)
    }

    fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// The owner of its next lease. That of an instance that leaves attracts no requests.
    fn owner(&self) -> Arc<str> {
        if self.is_leaving() {
            "stock-leaving".into()
        } else {
            self.identity.owner.clone()
        }
    }

    async fn stay_registered(self: Arc<Self>, advertised: Advertised) {
        let mut has_failed = false;
        loop {
            match self.register(&advertised).await {
                Ok(()) => {
                    self.is_registered.store(true, Ordering::Relaxed);
                    has_failed = false;
                }
                Err(error) if !has_failed => {
                    tracing::warn!(
                        "cannot tell other instances the address of this one: {error:#}"
                    );
                    has_failed = true;
                }
                Err(_) => {}
            }
            tokio::time::sleep(if has_failed { RETRY } else { RENEWAL }).await;
        }
    }

    async fn register(&self, advertised: &Advertised) -> anyhow::Result<()> {
        let endpoint = advertised.endpoint(self.store.url()).await?;
        let name = self.identity.name();
        Ok(self.store.register_instance(name, &endpoint).await?)
    }
}
