//! Fault-tolerant distributed locks over N independent Redis nodes.
//!
//! ```
//! use redlock::Redlock;
//!
//! #[tokio::main]
//! async fn main() -> anyhow::Result<()> {
//!     // One node is enough to try it. In production, list three or five.
//!     let redlock = Redlock::builder().nodes(["redis://localhost"]).build()?;
//! #   let redlock = Redlock::builder().node(redlock::SimNode::new("a")).build()?;
//!
//!     let guard = redlock.lock("order:42").await?; // the lock is renewed while the guard lives
//!     println!("locked, with the fencing token {}", guard.fence());
//!     guard.release().await?;
//!     Ok(())
//! }
//! ```
//!
//! # The algorithm
//!
//! The client locks a *resource* by setting its key on every *node* to a unique value, for a
//! limited time, the *ttl* (`SET key value NX PX ttl`). One request to all nodes is a *round*. The
//! lock is won when a *quorum* of nodes (⌊N/2⌋ + 1) grants it. Two quorums always share a node, so
//! no two clients can win. The won lock is a *lease*. Its
//! *validity* is the ttl, less the time since the client began to send, less the *drift* that
//! clocks may have. If no quorum is possible, the client deletes the keys again.
//!
//! A [`Guard`] owns the lease. While the guard lives, the lease is *renewed* after at most a third
//! of its ttl. A renewal needs a quorum of all N nodes that still hold the value. A lease that is
//! not renewed in time is lost: [`Lease::lost`] resolves, and [`LockRequest::run`] cancels the
//! work.
//!
//! Every lease has a *fencing token* ([`Lease::fence`]), larger than all earlier tokens of
//! the resource. Only the token stops a holder that was paused for longer than its lease: the
//! protected data stores the largest token it has seen, and rejects smaller ones.
//!
//! A restarted node may have forgotten a valid lease. It does not vote until the longest lease is
//! over: see [`RestartGuard`]. So fresh nodes grant no lock for about 11 s by default: `lock`
//! waits, and `try_lock` returns an error.
//!
//! [`safety`] states the guarantees, their assumptions, and what is not guaranteed.
//!
//! # Start here
//!
//! The [`guide`] shows how to use locks in a program, and [`operating`] how to run their servers.
//!
//! [`Redlock::builder`] configures, [`Redlock::lock`] and [`Redlock::try_lock`] acquire. Locks are
//! compatible with Redlock clients in other languages: their locks block ours, and ours theirs. See
//! [`Builder::key_prefix`]. Programs without async use [`LockRequest::blocking`].
//! [`Redlock::lock_any`] admits several clients at a time. [`Redlock::watch`] follows a leader, and
//! [`Redlock::list`] shows the locks that are held.
//!
//! Crate features: `redis` (default) for real servers, `cluster` and `sentinel` for their URLs,
//! `tls` for `rediss://` URLs, `tls-no-provider` for the same with your own crypto provider, `sim`
//! for in-process nodes, `metrics` for counters and histograms (names in the module `metrics`),
//! `cli` for the `redlock` command.

// Allow dead code unless both features are on, because real and simulated nodes each use parts that
// the other kind does not need.
#![cfg_attr(not(all(feature = "redis", feature = "sim")), allow(dead_code))]

// Import only from the same layer or a lower one. From top to bottom, the layers are: manager,
// lock, shared, queue, lease, round, node, error, protocol.
mod background;
mod clock;
mod error;
mod failpoint;
mod key_cache;
mod lease;
mod lock;
mod manager;
#[cfg(not(feature = "metrics"))]
mod metrics;
#[cfg(feature = "metrics")]
pub mod metrics;
pub mod node;
#[doc(hidden)]
pub mod protocol;
mod queue;
mod rng;
mod round;
mod shared;

// Include the manual's pages only under `cfg(doc)`, so that editing a page does not rebuild the
// crate.
/// What a lock promises, and why.
///
/// [command]: crate::command
/// [operating]: crate::operating
/// [reference]: crate::reference
#[cfg_attr(doc, doc = include_str!("../docs/safety.md"))]
pub mod safety {}

/// How to use locks in a program.
// Define the links before the page is included. The first definition of a link wins, so these
// replace the page's links to Markdown files.
/// [command]: crate::command
/// [operating]: crate::operating
/// [reference]: crate::reference
#[cfg_attr(doc, doc = include_str!("../docs/guide.md"))]
pub mod guide {}

/// How to set up and change the servers.
///
/// [guide]: crate::guide
/// [reference]: crate::reference
/// [safety]: crate::safety
#[cfg_attr(doc, doc = include_str!("../docs/operating.md"))]
pub mod operating {}

/// The `redlock` command: recipes, and the rules for jobs.
///
/// [operating]: crate::operating
/// [reference]: crate::reference
/// [safety]: crate::safety
#[cfg_attr(doc, doc = include_str!("../docs/command.md"))]
pub mod command {}

/// Options, flags and exit statuses, keys on the nodes, and metrics.
///
/// [command]: crate::command
/// [operating]: crate::operating#the-restart-guard
#[cfg_attr(doc, doc = include_str!("../docs/reference.md"))]
pub mod reference {}

pub use error::{
    Cause, ConfigError, ExtendError, ListError, LockError, LossReason, NodeFailure, ReleaseError,
    RunError,
};
pub use lease::Lease;
pub use lock::{Guard, LockRequest};
pub use manager::builder::Builder;
pub use manager::inspect::{Inspection, NodeInspection, NodeState};
pub use manager::list::{ListedLock, Listing};
pub use manager::lock_state::LockState;
pub use manager::preflight::{NodePreflight, Preflight};
#[doc(hidden)]
pub use manager::votes::Votes;
pub use manager::watch::Watch;
pub use manager::{HeldLease, Redlock};
pub use node::Node;
#[cfg(feature = "redis")]
pub use node::redis::RedisNode;
#[cfg(feature = "sim")]
pub use node::sim::{SimCounts, SimLink, SimNetwork, SimNode};
#[doc(hidden)]
pub use node::{Claim, KeyState, NodeError, NodeInfo, Reply, Request, Responder, Role};
pub use protocol::alternatives::MAX_ANY_NAMES;
pub use protocol::fencing::{FencingToken, InvalidToken, MAX_FENCE_FLOOR};
pub use protocol::limits::TtlProblem;
pub use protocol::resource::Resource;
pub use protocol::restart::RestartGuard;
#[cfg(feature = "redis")]
pub use redis;

/// Runs the examples of the README.
#[cfg(all(doctest, feature = "sim"))]
#[doc = include_str!("../README.md")]
struct Readme;
