//! Builds a lock manager from options and variables. Errors name the option or variable.

use std::env::{self, VarError};
use std::path::Path;

use redis::{ClientTlsConfig, TlsCertificates};
use redlock::internals::{TlsFiles, format_duration, has_tls, may_be_secret, split_urls};
use redlock::{Builder, ConfigError, Node as _, RedisNode, Redlock, RestartGuard};

use crate::options::{
    NodeOptions, format_excessive_time, parse_restart_guard, parse_time, suggest_ttl_flags,
};
use crate::output::{FatalError, Output};

const NODES_VAR: &str = "REDLOCK_NODES";
const MAX_TTL_VAR: &str = "REDLOCK_MAX_TTL";
const RESTART_GUARD_VAR: &str = "REDLOCK_RESTART_GUARD";
const IGNORE_LOST_KEYS_VAR: &str = "REDLOCK_IGNORE_LOST_KEYS";
const NODE_URLS_HINT: &str = "expected redis://, rediss://, redis+cluster://, redis+sentinel:// or \
    unix:// URLs, separated by commas";

/// The node URLs, including their passwords, and the option or variable that they came from.
#[derive(Debug)]
pub(crate) struct NodeUrls {
    list: Vec<String>,
    source: &'static str,
}

impl NodeUrls {
    /// Reads the URLs from `--nodes`, or from `REDLOCK_NODES` if that option is absent.
    pub(crate) fn read(options: &NodeOptions) -> Result<Self, FatalError> {
        let (list, source) = if options.nodes.is_empty() {
            let text = read_env_var(NODES_VAR)?.ok_or_else(|| {
                FatalError::usage(format!(
                    "no lock nodes: set {NODES_VAR}, or pass --nodes; {NODE_URLS_HINT}"
                ))
            })?;
            (vec![text], NODES_VAR)
        } else {
            (options.nodes.clone(), "--nodes")
        };
        let list: Vec<String> = list
            .iter()
            .flat_map(|urls| split_urls(urls))
            .map(str::to_owned)
            .collect();
        if list == [""] {
            return Err(FatalError::usage(format!(
                "{source}: the list of nodes is empty; {NODE_URLS_HINT}"
            )));
        }
        if let Some(index) = list.iter().position(String::is_empty) {
            return Err(FatalError::usage(format!(
                "{source}: entry {} is empty, so the list has a comma without a URL; {NODE_URLS_HINT}",
                index + 1
            )));
        }
        Ok(Self { list, source })
    }

    /// Returns a warning if the number of nodes is even, because one node fewer would tolerate just
    /// as many failures.
    pub(crate) fn even_count_warning(&self) -> Option<String> {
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
    pub(crate) fn open_nodes(&self, options: &NodeOptions) -> Result<Vec<RedisNode>, FatalError> {
        let certificates = read_certificates(options)?;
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
        let count = self.list.len();
        let open = |(index, url)| open(url).map_err(|error| error.at_index(index, count));
        let nodes: Result<_, _> = self.list.iter().enumerate().map(open).collect();
        let nodes = nodes.map_err(|error| self.usage_error(&error, options))?;
        if certificates.is_some() && !self.list.iter().any(|url| has_tls(url)) {
            return Err(FatalError::usage(format!(
                "{}: no URL starts with rediss://, so --cacert and --cert would have no effect",
                self.source
            )));
        }
        Ok(nodes)
    }

    /// Builds a lock manager that only observes, and so has no effect on other clients.
    pub(crate) fn build_read_only_manager(
        &self,
        options: &NodeOptions,
    ) -> Result<Redlock, FatalError> {
        self.build_manager(options, Builder::observer)
    }

    /// Builds a lock manager for these nodes, and warns about unchecked certificates. `configure`
    /// applies any further settings.
    pub(crate) fn build_manager(
        &self,
        options: &NodeOptions,
        configure: impl FnOnce(Builder) -> Builder,
    ) -> Result<Redlock, FatalError> {
        let nodes = self.open_nodes(options)?;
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
        let builder = Redlock::builder()
            .nodes(nodes)
            .key_prefix(&options.key_prefix)
            .node_timeout(options.node_timeout)
            .restart_guard(read_restart_guard(options)?)
            .ignore_lost_keys(options.ignore_lost_keys || read_switch(IGNORE_LOST_KEYS_VAR)?);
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
        configure(builder)
            .build()
            .map_err(|error| self.usage_error(&error, options))
    }

    /// Describes `error` in terms of the command's flags, rather than the builder's settings.
    fn usage_error(&self, error: &ConfigError, options: &NodeOptions) -> FatalError {
        FatalError::usage(match error {
            &ConfigError::InvalidTtl { ttl, problem } => {
                let is_max_ttl = options.max_ttl == Some(ttl);
                let flag = if is_max_ttl { "--max-ttl" } else { "--ttl" };
                format!("{flag}: {} is too short: {problem}", format_duration(ttl))
            }
            &ConfigError::MaxTtlBelowTtl { max_ttl, ttl } => format!(
                "--ttl: {} is longer than the --max-ttl of {}; use a shorter one, or {}",
                format_excessive_time(ttl),
                format_duration(max_ttl),
                suggest_ttl_flags(ttl, max_ttl),
            ),
            &ConfigError::MaxTtlTooLong { max_ttl, allowed } => format!(
                "--max-ttl: {} is longer than the --remember-tokens of {}; use a shorter one, or \
                 `--remember-tokens {}`",
                format_excessive_time(max_ttl),
                format_duration(allowed),
                format_duration(max_ttl),
            ),
            ConfigError::InvalidCertificate { flag, .. } => format!("{flag}: {error}"),
            ConfigError::InvalidNodeTimeout { .. } => {
                return FatalError::zero_time("--node-timeout");
            }
            ConfigError::InvalidOwner { .. } => format!("--owner: {error}"),
            ConfigError::InvalidKeyPrefix { prefix, reason } => {
                format!("--key-prefix or REDLOCK_KEY_PREFIX: `{prefix}` is invalid: {reason}")
            }
            _ => format!("{}: {error}", self.source),
        })
    }
}

/// Reads the files named by `--cacert`, `--cert` and `--key`. Returns `None` if none of these
/// options is set.
fn read_certificates(options: &NodeOptions) -> Result<Option<TlsCertificates>, FatalError> {
    let root_cert = options.cacert.as_deref();
    let root_cert = root_cert
        .map(|path| read_pem_file("--cacert", path))
        .transpose()?;
    let client_tls = match (&options.cert, &options.key) {
        (Some(cert), Some(key)) => Some(ClientTlsConfig {
            client_cert: read_pem_file("--cert", cert)?,
            client_key: read_pem_file("--key", key)?,
        }),
        _ if root_cert.is_none() => return Ok(None),
        _ => None,
    };
    Ok(Some(TlsCertificates {
        client_tls,
        root_cert,
    }))
}

fn read_pem_file(option: &str, path: &Path) -> Result<Vec<u8>, FatalError> {
    std::fs::read(path).map_err(|error| {
        // Hide the path if it may be a secret. The user may have passed a private key or a URL
        // instead of a file name.
        let path = path.to_string_lossy();
        let is_secret = option == "--key" || path.contains('\n') || may_be_secret(&path);
        let path = if is_secret { "***" } else { &path };
        FatalError::usage(format!("{option}: `{path}` cannot be read: {error}"))
    })
}

/// Fills in `--max-ttl` from `REDLOCK_MAX_TTL`, unless the option was passed.
pub(crate) fn fill_max_ttl_from_env(options: &mut NodeOptions) -> Result<(), FatalError> {
    if options.max_ttl.is_none()
        && let Some(text) = read_env_var(MAX_TTL_VAR)?
    {
        let invalid = |why: String| invalid_variable(MAX_TTL_VAR, &text, &why);
        options.max_ttl = Some(parse_time(&text).map_err(invalid)?);
    }
    Ok(())
}

fn read_restart_guard(options: &NodeOptions) -> Result<RestartGuard, FatalError> {
    if let Some(guard) = options.restart_guard {
        return Ok(guard);
    }
    let Some(text) = read_env_var(RESTART_GUARD_VAR)? else {
        return Ok(RestartGuard::MaxTtl);
    };
    parse_restart_guard(&text)
        .map_err(|allowed| invalid_variable(RESTART_GUARD_VAR, &text, &allowed))
}

/// Reads a variable that turns something on. It is off if the variable is unset.
fn read_switch(name: &str) -> Result<bool, FatalError> {
    match read_env_var(name)?.as_deref() {
        None | Some("0" | "false") => Ok(false),
        Some("1" | "true") => Ok(true),
        Some(text) => Err(invalid_variable(name, text, "expected true, false, 1 or 0")),
    }
}

fn invalid_variable(name: &str, text: &str, why: &str) -> FatalError {
    let text = if may_be_secret(text) { "***" } else { text };
    FatalError::usage(format!("{name}: `{text}` cannot be used: {why}"))
}

/// Reads an environment variable. Returns `None` if it is unset or empty.
fn read_env_var(name: &str) -> Result<Option<String>, FatalError> {
    match env::var(name) {
        Ok(text) => Ok(Some(text).filter(|text| !text.is_empty())),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => {
            Err(FatalError::usage(format!("{name}: the value is not UTF-8")))
        }
    }
}
