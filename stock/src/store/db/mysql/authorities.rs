//! Checks which certificate authorities a connection would trust.

use std::{env, fs};

use sqlx::mysql::MySqlSslMode::{VerifyCa, VerifyIdentity};

use crate::store::StoreError;
use crate::store::db::url::MySqlUrl;

/// Fails if `ssl-ca` cannot be read, or if `VERIFY_CA` would trust other authorities too.
///
/// The driver adds `ssl-ca` to the system's authorities. `VERIFY_CA` checks no name, so anyone with
/// a publicly signed certificate could then pose as the server.
pub(super) fn check_authorities(url: &MySqlUrl) -> Result<(), StoreError> {
    let mode = url.options.get_ssl_mode();
    if !matches!(mode, VerifyCa | VerifyIdentity) {
        return Ok(());
    }
    let own = url.authorities.as_ref().map(fs::read).transpose().map_err(|error| {
        StoreError::Tls(format!(
            "the file of `ssl-ca` cannot be read: {error}; name a PEM file that this user may read"
        ))
    })?;
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    let system = variable("SSL_CERT_FILE").and_then(|file| fs::read(file).ok());
    let is_narrowed = own.is_some() && own == system && variable("SSL_CERT_DIR").is_none();
    if matches!(mode, VerifyIdentity) || is_narrowed {
        return Ok(());
    }
    Err(StoreError::Tls(
        "ssl-mode=VERIFY_CA would accept any publicly signed certificate; use VERIFY_IDENTITY, or \
         set SSL_CERT_FILE and `ssl-ca` to the same file, and unset SSL_CERT_DIR"
            .to_owned(),
    ))
}
