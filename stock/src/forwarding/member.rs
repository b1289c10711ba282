//! Registers this instance in the database, where other instances look it up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use redlock::internals::Mutex;
use tokio::sync::{Notify, SetOnce};

use super::advertise::ListenerInfo;
use super::distance::Distance;
use super::identity::Identity;
use crate::instance::Config;
use crate::store::Store;

/// How often this instance renews its row in the database.
const REGISTRATION_INTERVAL: Duration = Duration::from_secs(30);

/// How long to wait before retrying a failed registration.
const REGISTRATION_RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Member {
    pub(super) identity: Identity,
    pub(super) store: Arc<Store>,
    /// Whether this instance forwards requests over TLS only.
    pub(super) needs_tls: bool,
    /// Set once the database has this instance's row. Until then other instances neither reach
    /// this instance nor accept its requests.
    pub(super) registered: SetOnce<()>,
    pub(super) distance: Mutex<Distance>,
    renewal: Notify,
    is_leaving: AtomicBool,
}

impl Member {
    /// Creates a member with a new key pair. Returns `None` if the system's random number generator
    /// fails.
    pub(super) fn new(store: Arc<Store>, advertised: &ListenerInfo) -> Option<Self> {
        Some(Self {
            identity: Identity::new()?,
            store,
            needs_tls: advertised.certificate.is_some(),
            registered: SetOnce::new(),
            distance: Mutex::default(),
            renewal: Notify::new(),
            is_leaving: AtomicBool::new(false),
        })
    }

    /// Marks the instance as shutting down.
    pub(super) fn mark_leaving(&self) {
        self.is_leaving.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// Wakes the registration task, so that it renews this instance's row immediately.
    pub(super) fn register_again_now(&self) {
        self.renewal.notify_one();
    }

    /// Registers this instance in the database, and renews its row periodically. Never returns.
    pub(super) async fn stay_registered(&self, advertised: ListenerInfo, config: Config) {
        let mut has_failed = false;
        loop {
            match self.register(&advertised, &config).await {
                Ok(()) => {
                    let _ = self.registered.set(());
                    has_failed = false;
                }
                Err(error) if !has_failed => {
                    tracing::warn!(
                        "cannot register this instance's address for other instances: {error:#}"
                    );
                    has_failed = true;
                }
                Err(_) => {}
            }
            let pause = if has_failed {
                REGISTRATION_RETRY_DELAY
            } else {
                REGISTRATION_INTERVAL
            };
            let _ = tokio::time::timeout(pause, self.renewal.notified()).await;
        }
    }

    async fn register(&self, advertised: &ListenerInfo, config: &Config) -> anyhow::Result<()> {
        let endpoint = advertised.endpoint_to_advertise(config).await?;
        let name = self.identity.public_key_hex();
        Ok(self.store.register_instance(name, &endpoint).await?)
    }
}
