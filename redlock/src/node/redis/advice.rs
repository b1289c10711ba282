//! Advice on how to write a URL that leads to a server with a password or TLS.
//!
//! It shows only the start of the URL, so that a user who follows it keeps the database number. It
//! never shows the user name, which may be a misplaced password.

use redis::ConnectionAddr;

/// NOTE: do not advise `redis://`, which would send the password in plain text.
pub(super) const TLS_PORT_ADVICE: &str = "rediss:// needs a port with TLS";

/// The part that a server plays in its node.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum ServerRole {
    Plain,
    #[cfg(feature = "cluster")]
    ClusterHost,
    #[cfg(feature = "sentinel")]
    Sentinel,
    #[cfg(feature = "sentinel")]
    SentinelPrimary,
}

impl ServerRole {
    /// Returns the advice for a wrong or missing login to the server at `address`.
    pub(super) fn login_advice(self, address: &ConnectionAddr) -> String {
        match (self, address) {
            #[cfg(feature = "sentinel")]
            (Self::Sentinel, _) => "put the Sentinels' login at the end of the URL: \
                ?sentinel_password=…, or ?sentinel_username=…&sentinel_password=… for an ACL user"
                .to_owned(),
            (_, ConnectionAddr::Unix(_)) => "put the login at the end of the URL: ?pass=PASSWORD, \
                or ?user=USER&pass=PASSWORD for an ACL user"
                .to_owned(),
            _ => {
                let scheme = [plain_scheme(address), self.scheme_suffix()].concat();
                format!(
                    "check the password, and start the URL with {scheme}://:PASSWORD@ including \
                     the colon, or with {scheme}://USER:PASSWORD@ for an ACL user"
                )
            }
        }
    }

    /// Returns the advice for a port that may not agree with `address` about TLS.
    pub(super) fn tls_advice(self, address: &ConnectionAddr) -> Option<String> {
        let suffix = self.scheme_suffix();
        match address {
            ConnectionAddr::Tcp(..) => {
                Some(format!("if the port expects TLS, write rediss{suffix}://"))
            }
            ConnectionAddr::TcpTls { .. } => Some(TLS_PORT_ADVICE.to_owned()),
            _ => None,
        }
    }

    fn scheme_suffix(self) -> &'static str {
        match self {
            Self::Plain => "",
            #[cfg(feature = "cluster")]
            Self::ClusterHost => "+cluster",
            #[cfg(feature = "sentinel")]
            Self::Sentinel | Self::SentinelPrimary => "+sentinel",
        }
    }
}

/// Returns the scheme for a plain server at `address`.
pub(super) fn plain_scheme(address: &ConnectionAddr) -> &'static str {
    match address {
        ConnectionAddr::TcpTls { .. } => "rediss",
        _ => "redis",
    }
}
