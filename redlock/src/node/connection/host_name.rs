//! Follows a host name that comes to lead to another server while the connection stays open.
//!
//! After such a failover, new clients lock on the new primary. A holder that kept renewing on the
//! old one would never notice them.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::spares::ATTEMPT_TIMEOUT;
use super::transport::{HostName, ReadyConnection};
use super::{ConnectProgress, Session, SharedState, Transport};

/// How often the name is looked up.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);

/// Waits until `host` leads to another server than the one with `run_id`, and returns a connection
/// to it. Without a run id, every new address counts as another server.
pub(super) async fn wait_for_other_server<S: Session>(
    host: Option<HostName>,
    run_id: Option<String>,
    transport: &Arc<Transport<S>>,
    state: &SharedState,
) -> ReadyConnection<S> {
    let Some(mut host) = host else {
        return std::future::pending().await;
    };
    loop {
        sleep(LOOKUP_INTERVAL).await;
        let found = (host.look_up)().await;
        if found.is_empty() || found.iter().any(|address| host.addresses.contains(address)) {
            continue;
        }
        // Connect to exactly these addresses, because another lookup may give the old one again.
        let progress = ConnectProgress::with_addresses(&host.name, found);
        let opening = Arc::clone(transport).open_and_handshake(progress, state.handshake_options());
        let limit = state.at_least_node_timeout(ATTEMPT_TIMEOUT);
        let Ok(Ok(mut spare)) = timeout(limit, opening).await else {
            continue;
        };
        if run_id.is_none() || spare.info.run_id != run_id {
            return spare;
        }
        if let Some(same_server) = spare.session.take_host_name() {
            host.addresses.extend(same_server.addresses);
        }
    }
}
