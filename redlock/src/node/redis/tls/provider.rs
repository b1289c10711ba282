//! Chooses the crypto provider of rustls. The provider of the process always comes first.

use std::sync::Arc;

use redis::{ErrorKind, RedisResult};
use rustls::crypto::CryptoProvider;

pub(super) const NO_PROVIDER_MESSAGE: &str = "rustls has no crypto provider; call `install_default()` on \
    your provider first, or enable the feature `tls` of the crate `redlock`";

/// Returns the provider for a connection that this crate opens.
pub(super) fn crypto_provider() -> RedisResult<Arc<CryptoProvider>> {
    let installed = CryptoProvider::get_default().cloned();
    let missing = || (ErrorKind::InvalidClientConfig, NO_PROVIDER_MESSAGE).into();
    installed.or_else(fallback_provider).ok_or_else(missing)
}

/// Installs a process-wide provider, unless there already is one. Only connections that the redis
/// crate opens need this. That crate would otherwise make rustls install a provider itself, which
/// panics if several are compiled in.
pub(in crate::node::redis) fn install_provider() -> RedisResult<()> {
    // Ignore the error, which only means that the process has a provider already.
    let _ = Arc::unwrap_or_clone(crypto_provider()?).install_default();
    Ok(())
}

/// Returns the ring provider without installing it, so that the application can still install its
/// own.
#[cfg(feature = "tls")]
#[allow(
    deprecated,
    reason = "ring lacks post-quantum key exchange, but builds quickly"
)]
fn fallback_provider() -> Option<Arc<CryptoProvider>> {
    Some(Arc::new(rustls::crypto::ring::default_provider()))
}

/// Lets rustls install the provider that its crate features select, as every other user of rustls
/// does. Returns `None` if the features select no provider, or several.
#[cfg(not(feature = "tls"))]
fn fallback_provider() -> Option<Arc<CryptoProvider>> {
    static TRIED: std::sync::Once = std::sync::Once::new();
    // Catch the panic by which rustls reports that it has no provider. It would otherwise end the
    // node's connection task.
    TRIED.call_once(|| drop(std::panic::catch_unwind(rustls::ClientConfig::builder)));
    CryptoProvider::get_default().cloned()
}
