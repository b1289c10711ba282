//! The files that a node's certificates come from. They may be renewed while the node lives.

use std::path::{Path, PathBuf};

use redis::{ClientTlsConfig, TlsCertificates};

/// Where the parts of [`TlsCertificates`] were read from.
#[derive(Clone, Debug, Default)]
pub struct TlsFiles {
    /// The authorities to trust.
    pub cacert: Option<PathBuf>,
    /// The client certificate.
    pub cert: Option<PathBuf>,
    /// The private key of the client certificate.
    pub key: Option<PathBuf>,
}

impl TlsFiles {
    pub(super) fn is_empty(&self) -> bool {
        self.cacert.is_none() && self.cert.is_none() && self.key.is_none()
    }

    /// Returns the current contents of the files. If a file cannot be read, its contents are taken
    /// from `last`.
    pub(super) fn read(&self, last: &TlsCertificates) -> TlsCertificates {
        let client = last.client_tls.as_ref().map(|last| ClientTlsConfig {
            client_cert: read_or(self.cert.as_deref(), &last.client_cert),
            client_key: read_or(self.key.as_deref(), &last.client_key),
        });
        let root = last.root_cert.as_deref();
        TlsCertificates {
            client_tls: client,
            root_cert: root.map(|last| read_or(self.cacert.as_deref(), last)),
        }
    }
}

fn read_or(path: Option<&Path>, last: &[u8]) -> Vec<u8> {
    // Read only regular files again. A pipe can be read only once, and opening it again may block.
    let file = path.filter(|path| path.is_file());
    let content = file.and_then(|path| std::fs::read(path).ok());
    content.unwrap_or_else(|| last.to_vec())
}
