//! Fault-tolerant distributed locks over N independent Redis nodes.
//!
//! ```
//! use redlock::Redlock;
//!
//! #[tokio::main]
//! async fn main() -> anyhow::Result<()> {
//!     tracing_subscriber::fmt().init(); // shows it if Redis is down or has only just started
//!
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
//! # The algorithm and its terms
//!
//! To lock a *resource*, the client asks every *node* to set the resource's key to a unique value
//! for a limited time, the *ttl* (`SET key value NX PX ttl`). Sending one request to all the nodes
//! is called a *round*. The client wins the lock if a *quorum* of nodes (⌊N/2⌋ + 1) grants it, and
//! because any two quorums share a node, two clients cannot both win. If a quorum is out of reach,
//! the client deletes the keys it has set.
//!
//! The winner holds a *lease*. Its *validity*, the time for which you can rely on it, is the ttl
//! minus the time since the client started sending, minus an allowance for clock *drift*.
//!
//! A [`Guard`] owns the lease, and as long as you keep the guard, the lease is *renewed* at
//! intervals of at most a third of its ttl. A renewal succeeds only if a quorum of all N nodes
//! still holds the value. If the lease is not renewed in time, it is lost: [`Lease::lost`]
//! resolves, and [`LockRequest::run`] cancels your work.
//!
//! Every lease comes with a *fencing token* ([`Lease::fence`]), which is larger than all earlier
//! tokens for the resource. The token is your only protection against a holder that was paused for
//! longer than its lease. *Before* you read your data, store the token with it, unless a larger one
//! is already there. Then read and write only if the stored token is still yours, as [the
//! guide](guide#fencing) shows.
//!
//! A node that restarts or loses keys may have forgotten a lease that is still valid, so it does
//! not *vote*, or count towards a quorum, until the longest possible lease has expired. This is the
//! *restart guard* (see [`RestartGuard`]). By default, freshly started nodes grant no locks for
//! about 11 s. During that time, `lock` waits and `try_lock` returns an error.
//!
//! See [`safety`] for what is guaranteed, under which assumptions, and what is not.
//!
//! # Start here
//!
//! The [`guide`] shows how to use locks in a program, and [`operating`] explains how to run the
//! servers. These are the main entry points:
//!
//! - [`Redlock::builder`] configures a lock manager.
//! - [`Redlock::lock`] waits for a lock, and [`Redlock::try_lock`] fails if it is taken.
//! - [`LockRequest::blocking`] acquires a lock in synchronous code.
//! - [`Redlock::lock_any`] admits several clients at a time, like a semaphore.
//! - [`Redlock::distribute`] shares partitions among workers, or elects a leader.
//! - [`Redlock::watch`] follows who holds a lock, such as an elected leader.
//! - [`Redlock::list`] shows which locks are held.
//!
//! The locks are compatible with Redlock clients in other languages, so their locks block yours and
//! yours block theirs. See [`Builder::key_prefix`] for how to match their keys.
//!
//! # Crate features
//!
//! | feature | enables |
//! |---|---|
//! | `redis` (default) | real Redis servers |
//! | `cluster` | Redis Cluster URLs |
//! | `sentinel` | Sentinel URLs |
//! | `tls` | `rediss://` URLs |
//! | `tls-no-provider` | `rediss://` URLs, with your own crypto provider |
//! | `sim` | simulated nodes that run in your process |
//! | `metrics` | counters, gauges and histograms (see the `metrics` module for their names) |
//! | `cli` | the `redlock` command |
//!
//! # Pages in the repository
//!
//! Three more pages are in the crate's `docs` folder: `comparison.md` shows how to migrate from
//! `rslock`, `benchmarks.md` has the measured speed and memory use, and `design.md` explains the
//! internals.

// Allow dead code unless both features are on, because real and simulated nodes each use parts that
// the other kind does not need.
#![cfg_attr(not(all(feature = "redis", feature = "sim")), allow(dead_code))]
// On docs.rs, each item names the feature that it needs.
#![cfg_attr(docsrs, feature(doc_cfg))]

// Import only from the same layer or a lower one. From top to bottom, the layers are: manager,
// lock, shared, queue, lease, round, node, error, protocol.
mod background;
mod clock;
mod duration;
mod error;
mod failpoint;
#[doc(hidden)]
pub mod internals;
mod key_cache;
mod lease;
mod lock;
mod manager;
#[cfg(not(feature = "metrics"))]
mod metrics;
#[cfg(feature = "metrics")]
pub mod metrics;
mod mutex;
mod node;
mod protocol;
mod queue;
mod rng;
mod round;
mod shared;

// Include the manual's pages only under `cfg(doc)`, so that editing a page does not rebuild the
// crate. The first definition of a link wins, so the definitions above each page replace its links
// to Markdown files.
/// What a lock promises, and why.
///
/// [rivals]: crate#pages-in-the-repository
/// [fencing]: crate::guide#fencing
/// [glossary]: crate#the-algorithm-and-its-terms
/// [command]: crate::command
/// [operating]: crate::operating
/// [reference]: crate::reference
/// [exclusion]: #why-exclusion-holds
/// [tokens]: #why-tokens-grow
/// [floor]: #why-a-counter-can-expire
/// [restarts]: #why-a-restart-is-safe
/// [failover]: #why-a-sentinel-failover-is-safe
/// [shard]: #why-a-shard-is-safe
/// [cluster]: #how-a-client-recognises-its-cluster
/// [promises]: #promises
/// [conditions]: #a-failover-behind-sentinels
/// [guard]: crate::operating#the-restart-guard
/// [counters]: crate::operating#long-counters
/// [replace]: crate::operating#changing-a-cluster
/// [failovers]: crate::operating#failovers
#[cfg_attr(doc, doc = include_str!("../docs/safety.md"))]
#[cfg_attr(doc, doc = include_str!("../docs/proofs.md"))]
pub mod safety {}

/// How to use locks in a program.
///
/// [command]: crate::command
/// [glossary]: crate#the-algorithm-and-its-terms
/// [operating]: crate::operating
/// [lost-counters]: crate::safety#lost-counters
/// [order]: crate::safety#the-order-of-waiters
/// [other-nodes]: crate::operating#other-kinds-of-node
/// [reference]: crate::reference
#[cfg_attr(doc, doc = include_str!("../docs/guide.md"))]
pub mod guide {}

/// How to set up and change the servers.
///
/// [memory]: crate#pages-in-the-repository
/// [glossary]: crate#the-algorithm-and-its-terms
/// [guide]: crate::guide
/// [reference]: crate::reference
/// [safety]: crate::safety
/// [floor]: crate::safety#why-a-counter-can-expire
/// [ahead]: crate::safety#limits-of-the-floor
/// [rustls]: crate::guide#programs-that-have-rustls-already
/// [shards]: crate::safety#the-shards-of-a-cluster
/// [stays]: crate::safety#a-client-stays-with-its-cluster
/// [conditions]: crate::safety#a-failover-behind-sentinels
/// [other]: #other-kinds-of-node
/// [operating]: #operating-the-nodes
/// [counters]: #long-counters
/// [guard]: #the-restart-guard
/// [settings]: #persistence-and-memory
/// [tls]: #tls
#[cfg_attr(doc, doc = include_str!("../docs/operating.md"))]
#[cfg_attr(doc, doc = include_str!("../docs/other-nodes.md"))]
pub mod operating {}

/// The `redlock` command: recipes, and the rules for jobs.
///
/// [fencing]: crate::guide#fencing
/// [operating]: crate::operating
/// [reference]: crate::reference
/// [safety]: crate::safety
/// [guard]: crate::operating#the-restart-guard
/// [limits]: crate::safety#not-promised
/// [settings]: crate::operating#persistence-and-memory
#[cfg_attr(doc, doc = include_str!("../docs/command.md"))]
pub mod command {}

/// Options, flags and exit statuses, keys on the nodes, and metrics.
///
/// [command]: crate::command
/// [glossary]: crate#the-algorithm-and-its-terms
/// [operating]: crate::operating#the-restart-guard
/// [counters]: crate::operating#long-counters
/// [floor]: crate::safety#why-a-counter-can-expire
/// [ties]: crate::guide#waiting-and-not-waiting
#[cfg_attr(doc, doc = include_str!("../docs/reference.md"))]
pub mod reference {}

pub use error::{
    Cause, ConfigError, ExtendError, ListError, LockError, LossReason, NodeFailure, ReleaseError,
    RunError,
};
pub use lease::Lease;
pub use lock::{Guard, LockRequest, MAX_ANY_NAMES};
pub use manager::builder::Builder;
pub use manager::distribute::{Assignment, Distribution};
pub use manager::inspect::{Inspection, NodeInspection, NodeState};
pub use manager::into_nodes::IntoNodes;
pub use manager::list::{ListedLock, Listing};
pub use manager::lock_state::LockState;
pub use manager::preflight::{NodePreflight, Preflight};
pub use manager::watch::Watch;
pub use manager::{HeldLease, Redlock};
#[cfg(feature = "redis")]
pub use node::redis::RedisNode;
#[cfg(feature = "sim")]
pub use node::sim::{SimCounts, SimLink, SimNetwork, SimNode};
pub use node::{Node, NodeInfo, Role};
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
