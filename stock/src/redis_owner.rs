//! Decides which database may use a shared Redis.
//!
//! Redis names its owner by a *token*, a random number in the database, and the owner's instances
//! renew a lease. A copy has the same token, and a server's name changes in a failover, so neither
//! identifies a database. Instead, an instance stores a new token if it starts in a new *place*,
//! which means on another machine, or with the database on another server or in another file:
//!
//! - If an instance of the owner finds it in its database, it stores a fresh token and hands Redis
//!   over to that one, which all instances of that database then find. It does not take the token
//!   that it found, because that may have come with a dump of the other database.
//! - If they do not find it, they use another database, and the new instance is refused.
//! - If none is running, the lease ends, and the new instance takes over without their records.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use redis::aio::MultiplexedConnection;
use redis::{ErrorKind, RedisError, RedisResult, Script};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::error_chain::chain;
use crate::redis::connection::{CACHE_OWNER_KEY, GENERATION_KEY, MARK_KEY, ORDERS_STREAM_KEY};
use crate::store::{Store, StoreError};

static CLAIM_SCRIPT: LazyLock<Script> =
    LazyLock::new(|| Script::new(include_str!("redis_owner/claim.lua")));

const LEASE_TTL: Duration = Duration::from_secs(5);

/// Long enough for the lease of a stopped owner to end.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(6);

const ACQUIRE_INTERVAL: Duration = Duration::from_millis(100);

/// Keeps a slow database from using up the lease.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(2);

/// What an instance wants a Redis for. The script uses these names.
///
/// Resident records have an owner of their own, so that another shop's cache cannot stop sales.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Cache,
    /// Takes over waiting orders only if the database is where it was.
    Resident,
    /// Takes over waiting orders in any case.
    Reconciliation,
}

/// One instance's claim to a Redis, on behalf of its database.
#[derive(Debug)]
pub(crate) struct Ownership {
    store: Arc<Store>,
    purpose: Purpose,
    /// The channel to which the instances of a cache listen. Empty for other purposes.
    channel: String,
    /// The token that Redis last accepted, or 0.
    accepted: AtomicU64,
    tokens: Mutex<KnownTokens>,
}

#[derive(Debug, Default)]
struct KnownTokens {
    /// The token to claim with, or 0 before the first claim.
    own: u64,
    /// Whether the database's token is known to belong to this database, and not to its original.
    is_placed: bool,
    /// An owner that was not the database's token. Tokens never repeat, so the database can only
    /// get this one from a dump of the owner.
    foreign: Option<u64>,
    /// Where the database was when this instance last used one of its hosts, or 0 before the first
    /// claim.
    location: u64,
}

impl Ownership {
    pub(crate) fn new(store: Arc<Store>, purpose: Purpose) -> Self {
        Self {
            store,
            purpose,
            channel: String::new(),
            accepted: AtomicU64::new(0),
            tokens: Mutex::default(),
        }
    }

    /// The claim of a cache whose instances listen to this channel.
    pub(crate) fn of_cache(store: Arc<Store>, channel: String) -> Self {
        Self {
            channel,
            ..Self::new(store, Purpose::Cache)
        }
    }

    /// What the owner key must contain while this instance reads or writes records.
    pub(crate) fn token(&self) -> u64 {
        self.accepted.load(Ordering::SeqCst)
    }

    /// Whether a claim takes over waiting orders that may belong to another database.
    pub(crate) fn takes_any_orders(&self) -> bool {
        self.purpose == Purpose::Reconciliation
    }

    /// The error for a refused claim.
    pub(crate) fn refusal(&self) -> RedisError {
        let mut reason =
            "another database is using it; check DATABASE_URL, and give each database its own REDIS_DB".to_owned();
        if self.purpose == Purpose::Resident {
            reason += ". If this is the same shop on a new server, and its orders are waiting in \
                Redis, write them with `stock reconcile`";
        }
        (
            ErrorKind::InvalidClientConfig,
            "this Redis is taken",
            reason,
        )
            .into()
    }

    /// Like [`renew`](Self::renew), but waits for a handover or for the end of a lease.
    pub(crate) async fn acquire(&self, redis: &mut MultiplexedConnection) -> RedisResult<bool> {
        let until = Instant::now() + ACQUIRE_TIMEOUT;
        while !self.renew(redis).await? {
            if Instant::now() > until {
                return Ok(false);
            }
            sleep(ACQUIRE_INTERVAL).await;
        }
        Ok(true)
    }

    /// Returns whether this database owns the Redis, and extends the lease if it does.
    pub(crate) async fn renew(&self, redis: &mut MultiplexedConnection) -> RedisResult<bool> {
        let mut known = self.tokens.lock().await;
        if known.own == 0 {
            // If the database cannot store a token, only instances in one place can share Redis.
            let stored = self.stored_token(&mut known).await;
            known.own = stored.unwrap_or_else(|| self.store.place());
        }
        let (mut owner, is_contested) = self.claim(&mut known, redis).await?;
        if is_contested && let Some(stored) = self.stored_token(&mut known).await {
            if stored != owner {
                known.foreign = Some(owner);
            }
            let next = if owner == known.own && stored != owner {
                self.token_for_handover(owner, stored).await
            } else {
                Some(stored)
            };
            if let Some(next) = next.filter(|next| *next != known.own) {
                known.own = next;
                (owner, _) = self.claim(&mut known, redis).await?;
            }
        }
        Ok(owner == known.own)
    }

    /// Stores a new token, to which the next claim hands Redis over. That shuts out the instances
    /// of any copy that has the present one.
    pub(crate) async fn replace_token(&self) -> Result<(), StoreError> {
        let token = self.store.replace_redis_token().await?;
        self.tokens.lock().await.own = token;
        Ok(())
    }

    /// Returns the token to which the owner hands over, after it has found another one in its
    /// database.
    async fn token_for_handover(&self, owner: u64, found: u64) -> Option<u64> {
        match timeout(TOKEN_TIMEOUT, self.store.store_redis_token_after(owner)).await {
            Ok(Ok(fresh)) => Some(fresh),
            // A replica has the token of its primary.
            Ok(Err(StoreError::ReadOnly(_))) => Some(found),
            _ => None,
        }
    }

    async fn stored_token(&self, known: &mut KnownTokens) -> Option<u64> {
        let read = async {
            if known.is_placed {
                self.store.redis_token_except(known.foreign).await
            } else {
                self.store.redis_token_for_this_place().await
            }
        };
        let token = timeout(TOKEN_TIMEOUT, read)
            .await
            .ok()?
            .inspect_err(|error| {
                tracing::debug!(error = %chain(error), "cannot read or store the token for Redis");
            });
        known.is_placed |= token.is_ok();
        token.ok()
    }

    async fn claim(
        &self,
        known: &mut KnownTokens,
        redis: &mut MultiplexedConnection,
    ) -> RedisResult<(u64, bool)> {
        let (owner_key, data_key) = match self.purpose {
            Purpose::Cache => (CACHE_OWNER_KEY, GENERATION_KEY),
            _ => ("product_stock:owner:resident", ORDERS_STREAM_KEY),
        };
        let has_host = self.store.has_chosen_host();
        if has_host || known.location == 0 {
            known.location = self.store.location();
        }
        // An instance that cannot read or store a token could never hand over, so it takes no
        // lease.
        let ttl = if known.is_placed && has_host {
            LEASE_TTL
        } else {
            Duration::ZERO
        };
        let token = known.own;
        let mut call = CLAIM_SCRIPT.key(owner_key);
        call.key(format!("{owner_key}:lease"))
            .key(format!("{owner_key}:location"))
            .key(data_key)
            .key(MARK_KEY);
        call.arg(token).arg(self.token()).arg(known.location);
        call.arg(format!("{:?}", self.purpose))
            .arg(ttl.as_millis().to_string())
            .arg(&self.channel);
        let (owner, is_contested) = call.invoke_async(redis).await?;
        if owner == token {
            self.accepted.store(token, Ordering::SeqCst);
        }
        Ok((owner, is_contested))
    }
}
