//! What the command, `stock`, the model and the tests need from inside the library. Any of it may
//! change in any version.

pub use crate::duration::{format_duration, parse_duration};
pub use crate::error::{NodeError, hint_for_tests, join_failures, join_reasons};
#[cfg(feature = "failpoints")]
pub use crate::failpoint::failpoints;
pub use crate::manager::votes::Votes;
pub use crate::mutex::Mutex;
#[cfg(feature = "tls-no-provider")]
pub use crate::node::redis::TlsFiles;
#[cfg(feature = "redis")]
pub use crate::node::redis::{
    address_and_database, has_tls, hide_assigned_value, hide_secret_arguments, is_plain,
    may_be_secret, script, shown_url, split_urls, without_login,
};
#[cfg(feature = "internals")]
pub use crate::node::suite::{ask, conformance};
pub use crate::node::{
    ConnectionState, KeyState, Marker, NodeStatus, Peers, Reply, Request, Responder, ShardReport,
    Subscriber,
};
pub use crate::protocol::fencing::{ChosenToken, granted_token, raised_counter};
pub use crate::protocol::limits::{CONNECT_GRACE_PERIOD, DEFAULT_REMEMBER_TOKENS, DEFAULT_TTL};
pub use crate::protocol::lock_value::{holder_in_words, host_name};
pub use crate::protocol::quorum::{Tally, VoteOutcome, quorum};
pub use crate::protocol::resource::Claim;
pub use crate::protocol::waiters::{Place, Rank, WaiterKind};
