//! Connects to the cluster of a `redis+cluster://` URL, with the client of the redis crate.

use std::time::Duration;

use redis::RedisResult;
use redis::cluster::ClusterClient;

use super::dial::{self, Dialer};
use super::errors;
use super::session::RedisSession;
use super::url::cluster::ClusterUrl;
use crate::error::NodeError;
use crate::node::connection::{Progress, Step};

/// Without this limit, a hung shard blocks the client as soon as a slot moves.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn connect(
    url: &ClusterUrl,
    dialer: &Dialer,
    progress: &Progress,
) -> Result<RedisSession, NodeError> {
    progress.begin(Step::Discovery);
    let connecting = async { client(url, dialer).await?.get_async_connection().await };
    match connecting.await {
        Ok(connection) => Ok(RedisSession::routed(connection)),
        Err(error) => Err(errors::connecting_to_cluster(&error, &url.seeds[0])),
    }
}

/// Builds a client for one connection, because the files of the certificates may be renewed.
#[cfg_attr(
    not(feature = "tls-no-provider"),
    expect(unused_variables, reason = "only TLS needs the dialer")
)]
async fn client(url: &ClusterUrl, dialer: &Dialer) -> RedisResult<ClusterClient> {
    let seed = &url.seeds[0];
    let builder = ClusterClient::builder(url.seeds.clone())
        // NOTE: keep retries at zero. A retry by the cluster client could run an acquire after its
        // release.
        .retries(0)
        .response_timeout(RESPONSE_TIMEOUT)
        .tcp_settings(dial::tuned(seed.tcp_settings()));
    #[cfg(feature = "tls-no-provider")]
    if let Some(certificates) = dialer.prepare_tls(seed.addr()).await? {
        // Set the TLS mode explicitly. `certs` alone would turn certificate checks on, even if the
        // URL ends in `#insecure`.
        let mode = match seed.addr() {
            redis::ConnectionAddr::TcpTls { insecure: true, .. } => redis::TlsMode::Insecure,
            _ => redis::TlsMode::Secure,
        };
        return builder.tls(mode).certs(certificates).build();
    }
    builder.build()
}
