//! A service whose control room a browser can open.

use std::sync::Arc;

use serde_json::Value;
use stock::RequestId;
use stock::internals::instance::{Instance, Mode};
use stock::internals::service::Service;
use stock::internals::settings::Settings;
use tempfile::TempDir;

use crate::support::http::http_client;
use crate::support::service::bind;

pub(crate) const DESKTOP: (u32, u32) = (1440, 1000);

/// A service with its own database.
pub(crate) struct Running {
    pub(crate) service: Service,
    _instance: Arc<Instance>,
    _folder: TempDir,
}

impl Running {
    pub(crate) async fn start(mode: Mode, settings: &[(&'static str, &str)]) -> Self {
        Self::with_tokens(mode, settings, "").await
    }

    /// Starts with a list as in `STOCK_TOKENS`.
    pub(crate) async fn with_tokens(
        mode: Mode,
        settings: &[(&'static str, &str)],
        tokens: &str,
    ) -> Self {
        stock::internals::metrics::install();
        let folder = TempDir::new().unwrap();
        let database = format!("sqlite:{}", folder.path().join("stock.db").display());
        let base = [
            ("DATABASE_URL", &*database),
            ("STOCK_BIND", "127.0.0.1:0"),
            ("REDLOCK_RESTART_GUARD", "off"),
        ];
        let variables: Vec<_> = base.iter().chain(settings).copied().collect();
        let settings = Settings::from_variables(&variables).unwrap();
        let place = bind(&settings, tokens).unwrap();
        let instance = Arc::new(Instance::open(&settings, mode).await.unwrap());
        Self {
            service: place.open(instance.clone(), mode),
            _instance: instance,
            _folder: folder,
        }
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("{}{path}", self.service.url())
    }

    pub(crate) async fn ask(&self, method: reqwest::Method, path: &str, body: Value) -> Value {
        let answer = http_client()
            .request(method, self.url(path))
            .json(&body)
            .header("idempotency-key", RequestId::generate().as_str())
            .send()
            .await
            .unwrap();
        assert!(answer.status().is_success(), "{}", answer.status());
        answer.json().await.unwrap()
    }
}

/// A selector for a node in this state.
pub(crate) fn node(number: usize, state: &str) -> String {
    format!("document.querySelector('[data-node=\"{number}\"]')?.dataset.state === '{state}'")
}
