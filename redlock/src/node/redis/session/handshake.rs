//! The first commands on a connection: they load the script, check the marker, and find out what
//! the server is and what the user may do.

use std::sync::Arc;

use futures_util::future::{OptionFuture, join, join3, join5};
use redis::{Cmd, Value};

use super::{
    CallResult, RELEASE_CHANNEL_PREFIX, RedisSession, Shards, is_lasting_rejection, to_node_error,
};
use crate::error::{Cause, FailureKind, NodeError};
use crate::node::connection::{Call, HandshakeOptions, Session as _};
use crate::node::redis::call::{PROBE_KEY, ReportTo};
use crate::node::redis::dialect::Dialect;
use crate::node::redis::only_shard::OnlyShard;
use crate::node::redis::script::{PLAIN_SCRIPT, SHARD_SCRIPT, Script};
use crate::node::redis::{permissions, reply, wrong_server};
use crate::node::shards::ShardGuard;
use crate::node::{LongCountersReason, NodeInfo};

/// Returns the command that loads a script.
type Loader = fn(&Script) -> Cmd;

/// The responses that decide whether a handshake has succeeded.
struct FirstResponses {
    loader: Loader,
    loaded: CallResult,
    info: CallResult,
}

impl RedisSession {
    /// Only checks the permissions. `SCRIPT LOAD` would need every shard to be healthy, so each
    /// shard gets the script with its first call instead.
    pub(super) async fn handshake_with_cluster(&mut self) -> NodeInfo {
        self.missing_permission = permissions::probe_required_commands(&self.send).await;
        NodeInfo::withheld()
    }

    pub(super) async fn handshake_with_server(
        &mut self,
        options: &HandshakeOptions,
    ) -> Result<NodeInfo, NodeError> {
        self.shards = Shards::None;
        self.check_login().await?;
        let FirstResponses {
            loader,
            loaded,
            info,
        } = self.send_handshake_until_loaded(options).await;
        // Check `INFO` before the result of loading the script. On a Sentinel the load fails, and
        // only `INFO` tells why.
        let info = info.map_err(to_node_error)?;
        if let Some(address) = &self.address {
            wrong_server::reject_sentinel(&info, address)?;
        }
        let info = reply::decode_info(&info)?;
        match (loaded.map_err(to_node_error), &self.address) {
            (Ok(_), _) => {}
            (Err(error), Some(address)) if info.is_withheld => {
                return Err(wrong_server::with_sentinel_advice(error, address));
            }
            (Err(error), _) => return Err(error),
        }
        let is_key_rejected = matches!(&self.checked_marker, Some(Err(error))
            if matches!(error.kind(), FailureKind::WrongSlots | FailureKind::ForbiddenKey));
        let has_slots = self.without_floor == Some(LongCountersReason::Slots);
        let is_shard = info.cluster || info.is_withheld && has_slots;
        // The client's own guard covers a restart, which is all that `ignore_lost_keys` needs.
        let shard_guard = self
            .shard_guard
            .filter(|guard| is_shard && !guard.ignores_lost_keys);
        if let Some(guard) = shard_guard {
            self.guard_only_shard(guard, loader, options).await?;
        }
        if !is_key_rejected {
            return Ok(info);
        }
        // The server has rejected the report of `max_ttl` along with the plain marker.
        let asking = self.send_info_and_report_max_ttl(options.max_ttl, ReportTo::AnyServer);
        reply::decode_info(&asking.await.map_err(to_node_error)?)
    }

    /// Fails if the server asks for a login. The script must not find that out, because such a
    /// server hangs up on a command of over 16 kB without saying why. With RESP3, `HELLO` has
    /// already shown that the login is accepted.
    async fn check_login(&self) -> Result<(), NodeError> {
        if self.dialect == Dialect::Resp3 {
            return Ok(());
        }
        let mut probe = redis::cmd("GET");
        probe.arg(PROBE_KEY);
        let Err(error) = self.query(probe).await else {
            return Ok(());
        };
        if is_login_missing(&error) {
            return Err(error);
        }
        // A Sentinel rejects `GET` even before the login, so only `INFO` shows that it wants one.
        if error.kind() == FailureKind::UnknownCommand
            && let Some(address) = &self.address
            && let Err(second) = self.query(redis::cmd("INFO")).await
            && is_login_missing(&second)
        {
            return Err(wrong_server::with_sentinel_advice(error, address));
        }
        Ok(())
    }

    /// Sends the handshake with `SCRIPT LOAD`, or with `EVAL` if only that works.
    async fn send_handshake_until_loaded(&mut self, options: &HandshakeOptions) -> FirstResponses {
        if self.dialect == Dialect::KeysOnly {
            return self
                .send_handshake(Script::eval_load_command, options)
                .await;
        }
        let first = self.send_handshake(Script::load_command, options).await;
        if !is_lasting_rejection(&first.loaded) {
            return first;
        }
        let second = self
            .send_handshake(Script::eval_load_command, options)
            .await;
        if is_lasting_rejection(&second.loaded) {
            first
        } else {
            second
        }
    }

    /// Loads the script, checks the marker, sends `INFO`, and finds out what the user may do, all
    /// in one round trip.
    async fn send_handshake(
        &mut self,
        loader: Loader,
        options: &HandshakeOptions,
    ) -> FirstResponses {
        let loading = (self.send)(loader(&PLAIN_SCRIPT));
        let marker_check = self.marker_check_for(options);
        let servers = if options.checks_marker {
            ReportTo::ServerWithPlainMarker
        } else {
            ReportTo::AnyServer
        };
        let asking = self.send_info_and_report_max_ttl(options.max_ttl, servers);
        // NOTE: check the marker before the report of `max_ttl`, whose `SET` makes the server a
        // used one.
        let asking = join(marker_check, asking);
        let send = Arc::clone(&self.send);
        let checking = permissions::probe_required_commands(&send);
        let trying = OptionFuture::from(self.probe_notices());
        let checking_floor = permissions::probe_floor_keys(&*self.send);
        let (loaded, (marker, info), missing_permission, publishes, without_floor) =
            join5(loading, asking, checking, trying, checking_floor).await;
        self.missing_permission = missing_permission;
        self.without_floor = without_floor;
        self.record_marker_check(marker);
        self.publishes = publishes == Some(true);
        FirstResponses {
            loader,
            loaded,
            info,
        }
    }

    /// Loads the shard's script on a server with hash slots, and checks the marker with that.
    async fn guard_only_shard(
        &mut self,
        guard: ShardGuard,
        loader: Loader,
        options: &HandshakeOptions,
    ) -> Result<(), NodeError> {
        self.shards = Shards::Only(OnlyShard::new(Arc::clone(&self.send), guard));
        let loading = (self.send)(loader(&SHARD_SCRIPT));
        let (loaded, marker) = join(loading, self.marker_check_for(options)).await;
        self.record_marker_check(marker);
        loaded.map(drop).map_err(to_node_error)
    }

    fn marker_check_for(&self, options: &HandshakeOptions) -> OptionFuture<Call<Value>> {
        let known = options.known_marker.as_deref();
        options
            .checks_marker
            .then(|| self.send_marker_check(known))
            .into()
    }

    fn record_marker_check(&mut self, response: Option<CallResult>) {
        self.checked_marker =
            response.map(|response| reply::decode_marker_check(&response.map_err(to_node_error)?));
    }

    /// Checks whether the user may subscribe and publish, using a channel that belongs to no lock.
    /// Returns `None` if the connection cannot carry notices.
    fn probe_notices(&mut self) -> Option<impl Future<Output = bool> + Send + use<>> {
        self.subscriber.as_ref()?;
        let no_key = [String::new()];
        let mut publish = redis::cmd("PUBLISH");
        publish.arg(RELEASE_CHANNEL_PREFIX).arg("");
        let trying = join3(
            self.subscribe(&no_key, true),
            self.subscribe(&no_key, false),
            (self.send)(publish),
        );
        Some(async move {
            let (subscribed, _, published) = trying.await;
            !is_lasting_rejection(&subscribed) && !is_lasting_rejection(&published)
        })
    }
}

/// Whether `error` is about the login. A missing permission is left to the handshake, which names
/// all of them.
fn is_login_missing(error: &NodeError) -> bool {
    let is_forbidden = matches!(
        error.kind(),
        FailureKind::ForbiddenCommand | FailureKind::ForbiddenKey
    );
    *error.cause() == Cause::Auth && !is_forbidden
}
