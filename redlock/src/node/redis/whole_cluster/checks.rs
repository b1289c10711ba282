//! The periodic check of every primary. It tells each shard how long this client's leases are,
//! starts the restart guard after a loss that no lock has noticed, and finds primaries that are
//! frozen.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rand::seq::IndexedRandom as _;
use redis::Value;
use tokio::time::timeout;

use super::host::Host;
use super::{MIN_SLOT_RELOAD_INTERVAL, Router};
use crate::error::{Cause, NodeError};
use crate::node::connection::CallError;
use crate::node::redis::session::to_node_error;
use crate::node::redis::{errors, shard};
use crate::node::shards::ShardGuard;

/// How long a primary may take to respond to a check, unless the node timeout is longer.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

impl Router {
    /// Checks every primary, and returns a map from their addresses to their responses. A primary
    /// that fails gets the reason instead, because only its own locks should fail.
    pub(super) async fn check_primaries(
        self: Arc<Self>,
        guard: ShardGuard,
    ) -> Result<Value, CallError> {
        if self.connected_at.elapsed() > MIN_SLOT_RELOAD_INTERVAL {
            // Ask a primary, which needs no new connection. Vary it, because it may be out of date.
            let primary = self.primaries().choose(&mut rand::rng()).cloned();
            self.reload_slots(primary.as_ref()).await;
        }
        let check = async |primary: Arc<Host>| {
            let response = self.check_primary(&primary, guard).await;
            let response = response.unwrap_or_else(|error| Value::SimpleString(error.to_string()));
            (Value::SimpleString(primary.address().to_string()), response)
        };
        Ok(Value::Map(
            join_all(self.primaries().into_iter().map(check)).await,
        ))
    }

    async fn check_primary(&self, primary: &Host, guard: ShardGuard) -> Result<Value, NodeError> {
        let tags = self.slots.lock().tags_of(&primary.address());
        let tags =
            tags.ok_or_else(|| NodeError::unsent(Cause::NotReady, "its slots have moved"))?;
        let command = shard::check_command(&tags.other_key(), guard, None);
        let limit = CHECK_TIMEOUT.max(self.dialer.node_timeout());
        let Ok(response) = timeout(limit, self.send_to_host(primary, &command)).await else {
            // A frozen primary runs the calls that it has received as it wakes, even if its replica
            // has taken over. So stop sending it any.
            primary.close();
            self.reload_slots(None).await;
            return Err(NodeError::new(Cause::Timeout, ""));
        };
        let response = response.map_err(to_node_error)?;
        response.map_err(|error| errors::to_redacted_node_error(&error, None, true))
    }
}
