//! Builds a lock manager from options and variables. Errors name the option or variable.

use std::env::{self, VarError};

use redlock::node::{mask_urls, split_urls};
use redlock::{Builder, ConfigError, Redlock, RestartGuard};

use crate::options::{NodeOptions, restart_guard};
use crate::output::Failure;

const NODES: &str = "REDLOCK_NODES";
const GUARD: &str = "REDLOCK_RESTART_GUARD";
const ALLOWED_NODES: &str = "expected redis://, rediss:// or unix:// URLs, separated by commas";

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
                    "no lock nodes: set {NODES}, or give --nodes; {ALLOWED_NODES}"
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
                "{nodes} nodes survive no more failures than {} would: use an odd number",
                nodes - 1
            )
        };
        nodes.is_multiple_of(2).then(text)
    }

    /// Returns the URLs in the order given.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.list.iter().map(String::as_str)
    }

    /// Builds a manager for these nodes. `change` adds further settings.
    pub(crate) fn manager(
        &self,
        options: &NodeOptions,
        change: impl FnOnce(Builder) -> Builder,
    ) -> Result<Redlock, Failure> {
        let builder = Redlock::builder()
            .nodes(self.iter())
            .key_prefix(&options.key_prefix)
            .node_timeout(options.node_timeout)
            .restart_guard(guard(options)?);
        let builder = match options.max_ttl {
            // Only `run` has a ttl, and sets it later. For the others the default ttl must not exceed `max_ttl`.
            Some(max_ttl) => builder.max_ttl(max_ttl).ttl(max_ttl),
            None => builder,
        };
        change(builder)
            .build()
            .map_err(|error| self.refused(&error))
    }

    fn refused(&self, error: &ConfigError) -> Failure {
        let source = match error {
            ConfigError::InvalidTtl { .. } => "--ttl",
            ConfigError::MaxTtlBelowTtl { .. } | ConfigError::MaxTtlTooLong { .. } => "--max-ttl",
            ConfigError::InvalidNodeTimeout { .. } => "--node-timeout",
            ConfigError::InvalidOwner { .. } => "--owner",
            ConfigError::InvalidKeyPrefix { .. } => "--key-prefix",
            _ => return Failure::usage(format!("{}: {error}; {ALLOWED_NODES}", self.source)),
        };
        Failure::usage(format!("{source}: {error}"))
    }
}

fn guard(options: &NodeOptions) -> Result<RestartGuard, Failure> {
    if let Some(guard) = options.restart_guard {
        return Ok(guard);
    }
    let Some(text) = variable(GUARD)? else {
        return Ok(RestartGuard::MaxTtl);
    };
    restart_guard(&text)
        .map_err(|allowed| Failure::usage(format!("{GUARD}: `{text}` cannot be used: {allowed}")))
}

/// Reads a variable. `None` if it is unset or empty.
fn variable(name: &str) -> Result<Option<String>, Failure> {
    match env::var(name) {
        Ok(text) => Ok(Some(text).filter(|text| !text.is_empty())),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => Err(Failure::usage(format!("{name}: it is not UTF-8"))),
    }
}
