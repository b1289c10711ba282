//! Warns when a client has moved to another cluster, or stays with its cluster although its URL
//! leads to another one.

use std::sync::Arc;

use crate::background;
use crate::mutex::Mutex;
use crate::node::redis::hosts::Address;
use crate::node::{Warning, WarningKind};

const CLUSTER_SWITCHED_WARNING: &str = "the known servers of the cluster were gone, and the URL leads to \
    another cluster, so locks now go to that cluster, which does not know the old cluster's locks";

/// The warnings of one node.
pub(super) struct Warnings {
    node: String,
    current: Mutex<Arc<[Warning]>>,
}

impl Warnings {
    pub(super) fn new(node: String) -> Self {
        let current = Mutex::default();
        Self { node, current }
    }

    pub(super) fn current(&self) -> Arc<[Warning]> {
        Arc::clone(&self.current.lock())
    }

    pub(super) fn has_foreign_host(&self) -> bool {
        let warnings = self.current();
        warnings
            .iter()
            .any(|warning| warning.kind == WarningKind::ForeignHost)
    }

    /// Records that the client has moved to the cluster that its URL leads to. This warning is
    /// never cleared.
    pub(super) fn record_cluster_switch(&self) {
        *self.current.lock() = [Warning::new(
            WarningKind::SecondHolder,
            CLUSTER_SWITCHED_WARNING,
        )]
        .into();
        self.log(CLUSTER_SWITCHED_WARNING.to_owned());
    }

    /// Records which `host` in the URL belongs to another cluster, or that none does. The warning
    /// is logged when it first appears.
    pub(super) fn set_foreign_host(&self, host: Option<&Address>) {
        if self.has_foreign_host() == host.is_some() {
            return;
        }
        let mut current = self.current.lock();
        let mut warnings = current.to_vec();
        warnings.retain(|warning| warning.kind != WarningKind::ForeignHost);
        if let Some(host) = host {
            let text = foreign_host_warning(host);
            self.log(text.clone());
            warnings.push(Warning::new(WarningKind::ForeignHost, text));
        }
        *current = warnings.into();
    }

    fn log(&self, text: String) {
        let node = self.node.clone();
        background::log_without_blocking(move || tracing::warn!(%node, "{text}"));
    }
}

fn foreign_host_warning(host: &Address) -> String {
    format!(
        "the URL's host {host} leads to another cluster, but this client stays with its old one, \
         so a new process can take the same locks in the other cluster. If that is the right \
         cluster, stop all of the old servers or restart this client. Otherwise remove that host \
         from the URL"
    )
}
