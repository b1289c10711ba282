//! Logs in with the protocol that a server or proxy understands.

use redis::{
    AsyncConnectionConfig, ConnectionInfo, ErrorKind, ProtocolVersion, PushInfo, RedisResult, Value,
};
use tokio::sync::mpsc::UnboundedSender;

use super::dial::{Dialer, OpenConnection};
use super::errors;
use crate::error::Cause;
use crate::node::connection::{ConnectProgress, ConnectStep};

/// What the other end of a connection understands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// RESP3, which carries notices on the same connection as the responses.
    Resp3,
    /// RESP2, where an unsupported command gets an error reply.
    Resp2,
    /// RESP2, limited to commands that have a key. Any other command closes the connection, as in
    /// twemproxy.
    KeysOnly,
}

/// Everything needed to connect to one server and find out its dialect.
pub(super) struct ProtocolNegotiator<'a> {
    pub(super) dialer: &'a Dialer,
    pub(super) info: &'a ConnectionInfo,
    pub(super) config: AsyncConnectionConfig,
    pub(super) progress: &'a ConnectProgress,
}

impl ProtocolNegotiator<'_> {
    /// Connects with RESP3 and sends its notices to `notices`. Falls back to RESP2.
    pub(super) async fn connect(
        &self,
        notices: UnboundedSender<PushInfo>,
    ) -> RedisResult<(OpenConnection, Dialect)> {
        let config = self.config.clone().set_push_sender(notices);
        let first = match self.connect_with(ProtocolVersion::RESP3, config).await {
            Ok(link) => return Ok((link, Dialect::Resp3)),
            Err(first) => first,
        };
        if first.is_io_error() {
            if self.progress.current() != ConnectStep::Login {
                return Err(first);
            }
            return match self.info_closes_connection().await {
                Ok(true) => Ok((self.connect_resp2().await?, Dialect::KeysOnly)),
                Err(second) if errors::is_login_rejected(&second) => Err(second),
                Ok(false) | Err(_) => Err(first),
            };
        }
        // Do not fall back to RESP2 if the response was not RESP at all, or if the server is not
        // ready. Another protocol version would not help.
        if first.kind() == ErrorKind::Parse || errors::cause_of_error(&first) == Cause::NotReady {
            return Err(first);
        }
        match self.connect_resp2().await {
            Ok(link) => Ok((link, Dialect::Resp2)),
            // Both logins have failed. If both errors are about the credentials, return the RESP3
            // error, because only that one has the server's own message. Otherwise return the RESP2
            // error: the RESP3 error may be about the `HELLO` command itself, and may echo the
            // password.
            Err(second)
                if second.kind() == ErrorKind::AuthenticationFailed
                    && errors::cause_of_error(&first) == Cause::Auth =>
            {
                Err(first)
            }
            Err(second) => Err(second),
        }
    }

    /// Whether a new connection responds to `PING` and is then closed by `INFO`. A failed `HELLO`
    /// alone is not enough reason to stop using `INFO`, because the restart guard depends on it.
    async fn info_closes_connection(&self) -> RedisResult<bool> {
        let mut link = self.connect_resp2().await?;
        let mut ask = async |name| link.connection.send_packed_command(&redis::cmd(name)).await;
        let pong = ask("PING").await?.extract_error()?;
        Ok(matches!(pong, Value::SimpleString(text) if text == "PONG")
            && ask("INFO").await.is_err_and(|error| error.is_io_error()))
    }

    async fn connect_resp2(&self) -> RedisResult<OpenConnection> {
        self.connect_with(ProtocolVersion::RESP2, self.config.clone())
            .await
    }

    async fn connect_with(
        &self,
        protocol: ProtocolVersion,
        config: AsyncConnectionConfig,
    ) -> RedisResult<OpenConnection> {
        // Skip `CLIENT SETINFO`, which some services reject. The redis crate would also send it
        // right behind the login, and read all responses before checking any. If a server rejected
        // the login and hung up, we would see "connection closed" instead of its reason.
        let settings = self.info.redis_settings().clone();
        let settings = settings.set_protocol(protocol).set_skip_set_lib_name();
        let info = self.info.clone().set_redis_settings(settings);
        self.dialer.connect(info, config, self.progress).await
    }
}
