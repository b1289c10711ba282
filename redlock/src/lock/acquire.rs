//! Acquires a lock: repeats attempts, with pauses, until one succeeds or the time is over.

use std::sync::Arc;
use std::time::Duration;

use tracing::Instrument;

use super::Patience;
use super::attempt::{Acquisition, Failure, Plan};
use super::backoff::{Backoff, Notices};
use super::guard::Guard;
use super::mark::Mark;
use crate::clock::Moment;
use crate::error::LockError;
use crate::metrics;
use crate::protocol::fencing::{MAX_FENCE_FLOOR, TokenRange};
use crate::protocol::limits::{Access, LockOptions};
use crate::protocol::resource::Resource;
use crate::queue::{Ticket, Turn};
use crate::shared::Shared;

pub(super) async fn acquire(
    shared: Arc<Shared>,
    resource: Resource,
    options: LockOptions,
    patience: Patience,
) -> Result<Guard, LockError> {
    // The keys must outlive a process that ends early.
    let ttl = options.ttl.max(options.at_least);
    let (options, floor) = (LockOptions { ttl, ..options }, options.floor);
    shared
        .nodes
        .limits
        .check(ttl)
        .map_err(|problem| LockError::InvalidTtl { ttl, problem })?;
    let keys = resource.keys(&shared.prefix)?;
    if floor > MAX_FENCE_FLOOR {
        return Err(LockError::InvalidFenceFloor { floor });
    }
    if options.max_hold == Some(Duration::ZERO) {
        return Err(LockError::InvalidMaxHold);
    }
    let name = resource.to_string();
    let span = tracing::debug_span!("lock", resource = name, ?ttl);
    let start = shared.nodes.clock.now();
    let acquisition = Acquisition {
        shared: &shared,
        name: &name,
        keys: &keys,
        options,
    };
    let acquiring = async {
        let Patience::Wait(wait) = patience else {
            let lease = acquisition
                .attempt(Plan::ONCE)
                .await
                .map_err(|failure| failure.error)?;
            shared.queue.hold(&lease);
            return Ok(Guard::new(&shared, lease));
        };
        let ticket = Ticket::new(
            &shared.queue,
            &keys,
            options,
            wait.map(|wait| start.after(wait)),
        );
        Waiting {
            acquisition,
            ticket,
            start,
        }
        .run()
        .await
    };
    let guard = acquiring.instrument(span).await?;
    metrics::time(
        "redlock_wait_seconds",
        None,
        shared.nodes.clock.now().since(start),
    );
    Ok(guard)
}

/// A task that waits in the queue.
struct Waiting<'a> {
    acquisition: Acquisition<'a>,
    ticket: Ticket<'a>,
    start: Moment,
}

impl Waiting<'_> {
    /// Tries whenever it is this task's turn, until it gets the lock or no retry can succeed.
    async fn run(&self) -> Result<Guard, LockError> {
        let Acquisition {
            shared,
            name,
            keys,
            options,
        } = self.acquisition;
        let mut backoff = Backoff::new();
        let (mut last, mut mark) = (None, None);
        while let Some(turn) = self.ticket.turn(last.is_none()).await {
            let (has_followers, is_contended) = match turn {
                Turn::Ask {
                    has_followers,
                    is_contended,
                } => (has_followers, is_contended),
                Turn::Take(lease) => {
                    let guard = Guard::new(shared, lease);
                    // The work gets at least half of the time.
                    if guard.validity() <= options.ttl / 2
                        && guard.extend(options.ttl).await.is_err()
                    {
                        continue;
                    }
                    guard.taken();
                    tracing::debug!(token = %guard.fence(), "handed over");
                    self.ticket.won(&guard);
                    return Ok(guard);
                }
            };
            let plan = Plan {
                tokens: TokenRange::size(has_followers && options.access == Access::Exclusive),
                left: self.ticket.left(),
                is_contended,
                is_only: false,
            };
            let Failure {
                error,
                was_split,
                is_hopeless,
                by_readers,
                holder,
            } = match self.acquisition.attempt(plan).await {
                Ok(lease) => {
                    self.ticket.won(&lease);
                    return Ok(Guard::new(shared, lease));
                }
                Err(failure) => failure,
            };
            tracing::debug!(%error, "attempt failed");
            if by_readers {
                mark.get_or_insert_with(|| Mark::new(shared, keys)).set();
            }
            self.ticket.failed(&error);
            if is_hopeless {
                return Err(error);
            }
            if self.ticket.left().is_some_and(|left| left.is_zero()) {
                return Err(self.timed_out(error));
            }
            let free_in = match error {
                LockError::Contended { retry_after, .. } => Some(retry_after),
                _ => None,
            };
            if free_in.is_some() {
                self.ticket.subscribe();
            }
            last = Some(error);
            if was_split {
                // Several clients won some nodes, and none has the lock. So no release notice will come: retry soon.
                backoff = Backoff::new();
            }
            let now = shared.nodes.clock.now();
            backoff.saw(holder, now);
            let pause = backoff.next(free_in, self.notices(), now, &shared.nodes.rng);
            self.ticket.pause(pause).await;
        }
        Err(self.timed_out(last.unwrap_or_else(|| self.ticket.blocked(name))))
    }

    fn notices(&self) -> Notices {
        if !self.acquisition.shared.nodes.publish() {
            Notices::Missing
        } else if self.ticket.is_subscribed() {
            Notices::Subscribed
        } else {
            Notices::Expected
        }
    }

    fn timed_out(&self, last: LockError) -> LockError {
        let Acquisition { shared, name, .. } = self.acquisition;
        let waited = shared.nodes.clock.now().since(self.start);
        LockError::TimedOut {
            resource: name.to_owned(),
            waited,
            last: Box::new(last),
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if let Some(lease) = self.ticket.leave() {
            // The lease was handed over at this moment. Dropping the guard passes it on or releases it.
            drop(Guard::new(self.acquisition.shared, lease));
        }
    }
}
