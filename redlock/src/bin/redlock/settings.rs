//! Builds a lock manager from options and variables. Errors name the option or variable.

use std::env::{self, VarError};
use std::path::Path;

use redis::{ClientTlsConfig, TlsCertificates};
use redlock::node::{TlsFiles, has_tls, mask_urls, split_urls};
use redlock::{Builder, ConfigError, Node as _, RedisNode, Redlock, RestartGuard};

use crate::options::{NodeOptions, flag_value, flags_for_ttl, restart_guard, time};
use crate::output::{Failure, Output};

const NODES: &str = "REDLOCK_NODES";
const MAX_TTL: &str = "REDLOCK_MAX_TTL";
const GUARD: &str = "REDLOCK_RESTART_GUARD";
const ALLOWED_NODES: &str = "expected redis://, rediss://, redis+cluster://, redis+sentinel:// or \
    unix:// URLs, separated by commas";

/// The nodes' URLs, with passwords, and where they were given.
#[derive(Debug)]
pub(crate) struct Urls {
    list: Vec<String>,
    source: &'static str,
}

impl Urls {
    /// Reads the URLs from the option, else from the variable.
    pub(crate) fn read(options: &NodeOptions) -> Result<Self, Failure> {
        let (list, source) = if options.nodes.is_empty() {
            let text = variable(NODES)?.ok_or_else(|| {
                Failure::usage(format!(
                    "no lock nodes: set {NODES}, or pass --nodes; {ALLOWED_NODES}"
                ))
            })?;
            (vec![text], NODES)
        } else {
            (options.nodes.clone(), "--nodes")
        };
        let list: Vec<String> = list
            .iter()
            .flat_map(|urls| split_urls(urls))
            .map(str::to_owned)
            .collect();
        if list.iter().any(String::is_empty) {
            let shown = mask_urls(&list.join(","));
            return Err(Failure::usage(format!(
                "{source}: `{shown}` has a comma without a URL; {ALLOWED_NODES}"
            )));
        }
        Ok(Self { list, source })
    }

    /// Returns a warning if one node fewer would survive as many failures.
    pub(crate) fn warning(&self) -> Option<String> {
        let nodes = self.list.len();
        let text = || {
            format!(
                "{nodes} nodes tolerate no more failures than {} would; use an odd number of nodes",
                nodes - 1
            )
        };
        nodes.is_multiple_of(2).then(text)
    }

    /// Returns the nodes, in the order given.
    pub(crate) fn nodes(&self, options: &NodeOptions) -> Result<Vec<RedisNode>, Failure> {
        let certificates = certificates(options)?;
        if certificates.is_some() && !self.list.iter().any(|url| has_tls(url)) {
            return Err(Failure::usage(format!(
                "{}: no URL starts with rediss://, so --cacert and --cert would have no effect",
                self.source
            )));
        }
        let files = TlsFiles {
            cacert: options.cacert.clone(),
            cert: options.cert.clone(),
            key: options.key.clone(),
        };
        let open = |url: &String| match &certificates {
            Some(certificates) if has_tls(url) => {
                RedisNode::open_with_tls_files(url, certificates, files.clone())
            }
            _ => RedisNode::open(url),
        };
        let nodes: Result<_, _> = self.list.iter().map(open).collect();
        nodes.map_err(|error| self.usage_error(&error))
    }

    /// Builds a manager that changes nothing for other clients.
    pub(crate) fn observer(&self, options: &NodeOptions) -> Result<Redlock, Failure> {
        self.manager(options, Builder::observer)
    }

    /// Builds a manager for these nodes, and warns about unchecked certificates. `change` adds
    /// further settings.
    pub(crate) fn manager(
        &self,
        options: &NodeOptions,
        change: impl FnOnce(Builder) -> Builder,
    ) -> Result<Redlock, Failure> {
        let nodes = self.nodes(options)?;
        for (url, node) in self.list.iter().zip(&nodes) {
            if has_tls(url) && url.ends_with("#insecure") {
                let node = node.name();
                let warning = format!("{node}: its certificate is not checked (#insecure)");
                Output::new(options.json).warn(&warning);
            }
            if let Some(warning) = node.url_warning() {
                Output::new(options.json).warn(&format!("{}: {warning}", node.name()));
            }
        }
        let builder = nodes
            .into_iter()
            .fold(Redlock::builder(), Builder::node)
            .key_prefix(&options.key_prefix)
            .node_timeout(options.node_timeout)
            .restart_guard(guard(options)?);
        let builder = match options.remember_tokens {
            Some(time) => builder.remember_tokens(time),
            None => builder,
        };
        let builder = match options.max_ttl {
            // Set the ttl to `max_ttl`, because the default ttl might exceed it and be rejected.
            // Only `run` takes locks, and it sets its own ttl afterwards.
            Some(max_ttl) => builder.max_ttl(max_ttl).ttl(max_ttl),
            None => builder,
        };
        change(builder)
            .build()
            .map_err(|error| self.usage_error(&error))
    }

    fn usage_error(&self, error: &ConfigError) -> Failure {
        let source = match error {
            ConfigError::InvalidTtl { .. } => "--ttl",
            &ConfigError::MaxTtlBelowTtl { max_ttl, ttl } => {
                return Failure::usage(format!(
                    "--ttl: {} is longer than the --max-ttl of {}; use a shorter one, or {}",
                    flag_value(ttl),
                    flag_value(max_ttl),
                    flags_for_ttl(ttl, max_ttl),
                ));
            }
            &ConfigError::MaxTtlTooLong { max_ttl, allowed } => {
                let max_ttl = flag_value(max_ttl);
                return Failure::usage(format!(
                    "--max-ttl: {max_ttl} is longer than the --remember-tokens of {}; use a shorter \
                     one, or `--remember-tokens {max_ttl}`",
                    flag_value(allowed),
                ));
            }
            ConfigError::InvalidCertificate { flag, .. } => flag,
            ConfigError::HiddenRestarts { node } => {
                return Failure::usage(format!(
                    "{}: restarts of the shards of `{node}` cannot be detected; to accept that \
                     risk, pass `--restart-guard off` or set {GUARD}=off",
                    self.source
                ));
            }
            // The error already says what is allowed.
            ConfigError::InvalidUrl { .. } => self.source,
            ConfigError::InvalidNodeTimeout { .. } => "--node-timeout",
            ConfigError::InvalidOwner { .. } => "--owner",
            ConfigError::InvalidKeyPrefix { .. } => "--key-prefix or REDLOCK_KEY_PREFIX",
            _ => return Failure::usage(format!("{}: {error}; {ALLOWED_NODES}", self.source)),
        };
        Failure::usage(format!("{source}: {error}"))
    }
}

/// Reads the files of `--cacert`, `--cert` and `--key`. `None` if there are none.
fn certificates(options: &NodeOptions) -> Result<Option<TlsCertificates>, Failure> {
    let root_cert = options.cacert.as_deref();
    let root_cert = root_cert.map(|path| read("--cacert", path)).transpose()?;
    let client_tls = match (&options.cert, &options.key) {
        (Some(cert), Some(key)) => Some(ClientTlsConfig {
            client_cert: read("--cert", cert)?,
            client_key: read("--key", key)?,
        }),
        _ if root_cert.is_none() => return Ok(None),
        _ => None,
    };
    Ok(Some(TlsCertificates {
        client_tls,
        root_cert,
    }))
}

/// Whether `text` may be a URL with a password, before its host or in a parameter.
pub(crate) fn may_have_password(text: &str) -> bool {
    let has_parameter = text
        .split_once("://")
        .is_some_and(|(_, rest)| rest.contains('='));
    text.contains('@') || has_parameter || text.contains("password=")
}

/// Whether `text` is the content of a PEM file, which may be a private key.
pub(crate) fn is_pem(text: &str) -> bool {
    text.contains("-----BEGIN") || text.contains("-----END")
}

fn read(option: &str, path: &Path) -> Result<Vec<u8>, Failure> {
    std::fs::read(path).map_err(|error| {
        // Hide the path if it may be a secret. The user may have passed a private key or a URL
        // instead of a file name.
        let path = path.to_string_lossy();
        let is_secret =
            option == "--key" || path.contains('\n') || may_have_password(&path) || is_pem(&path);
        let path = if is_secret { "***" } else { &path };
        Failure::usage(format!("{option}: `{path}` cannot be read: {error}"))
    })
}

/// Takes `--max-ttl` from its variable, unless it is given.
pub(crate) fn read_max_ttl(options: &mut NodeOptions) -> Result<(), Failure> {
    if options.max_ttl.is_none()
        && let Some(text) = variable(MAX_TTL)?
    {
        let invalid = |why: String| invalid_variable(MAX_TTL, &text, &why);
        options.max_ttl = Some(time(&text).map_err(invalid)?);
    }
    Ok(())
}

fn guard(options: &NodeOptions) -> Result<RestartGuard, Failure> {
    if let Some(guard) = options.restart_guard {
        return Ok(guard);
    }
    let Some(text) = variable(GUARD)? else {
        return Ok(RestartGuard::MaxTtl);
    };
    restart_guard(&text).map_err(|allowed| invalid_variable(GUARD, &text, &allowed))
}

fn invalid_variable(name: &str, text: &str, why: &str) -> Failure {
    let text = if may_have_password(text) { "***" } else { text };
    Failure::usage(format!("{name}: `{text}` cannot be used: {why}"))
}

/// Reads a variable. `None` if it is unset or empty.
fn variable(name: &str) -> Result<Option<String>, Failure> {
    match env::var(name) {
        Ok(text) => Ok(Some(text).filter(|text| !text.is_empty())),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => {
            Err(Failure::usage(format!("{name}: the value is not UTF-8")))
        }
    }
}
