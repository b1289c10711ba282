//! Sends requests to a `stock serve` over HTTP. There is no answer if the service dies first.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, ensure};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::requests::{
    Call, Cart, Checkout, Key, Levels, Line, Outcome, Part, Question, WholeOrder,
};

/// How long a service may take to become ready. Restarted lock nodes do not vote during a lease.
const READY_WITHIN: Duration = Duration::from_secs(40);

/// Time limit for metrics.
const FIGURES_WITHIN: Duration = Duration::from_secs(2);

/// The error codes after which the outcome is unknown.
const UNKNOWN: [&str; 3] = ["outcome_unknown", "timeout", "internal"];

/// The client of a service, with all its successive processes.
#[derive(Debug, Clone)]
pub(crate) struct Counter {
    client: Client,
    /// The address of its present process, or of the last one.
    url: Arc<Mutex<String>>,
}

/// A record in the JSON of the service.
#[derive(Deserialize)]
struct Said {
    variant_id: u64,
    warehouse_id: u64,
    available_stock: u64,
    locked_stock: u64,
    reserved_stock: u64,
    version: u64,
}

/// A page of the change feed.
#[derive(Deserialize)]
pub(crate) struct Changes {
    pub(crate) items: Vec<Change>,
    pub(crate) next_cursor: String,
}

/// The parts of a change that concern its order.
#[derive(Deserialize)]
pub(crate) struct Change {
    pub(crate) variant_id: u64,
    pub(crate) warehouse_id: u64,
    pub(crate) version: u64,
}

/// The records in the response to a basket or a list request.
#[derive(Deserialize)]
struct AllSaid {
    #[serde(alias = "items")]
    records: Vec<Said>,
}

/// The code of an error answer.
#[derive(Deserialize)]
struct Problem {
    code: String,
}

impl From<Said> for Levels {
    fn from(said: Said) -> Self {
        Self {
            key: Key {
                variant: said.variant_id,
                warehouse: said.warehouse_id,
            },
            version: said.version,
            available: said.available_stock,
            locked: said.locked_stock,
            reserved: said.reserved_stock,
        }
    }
}

impl Counter {
    /// A client without proxies or certificates, because the service is on this machine.
    pub(crate) fn new() -> anyhow::Result<Self> {
        // TLS libraries need a provider, even for plain HTTP.
        #[allow(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but builds quickly"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        Ok(Self {
            client: Client::builder().no_proxy().tls_certs_only([]).build()?,
            url: Arc::default(),
        })
    }

    /// Another client of the same service, with separate connections. It knows only the present
    /// process.
    pub(crate) fn like(&self) -> anyhow::Result<Self> {
        let url = self
            .url
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        Ok(Self {
            url: Arc::new(Mutex::new(url)),
            ..Self::new()?
        })
    }

    /// Sends all further requests to the process with this URL.
    pub(crate) fn set_url(&self, url: String) {
        *self.url.lock().unwrap_or_else(PoisonError::into_inner) = url;
    }

    /// Waits until the service is ready, and its lock nodes vote.
    pub(crate) async fn ready(&self) -> anyhow::Result<()> {
        let until = Instant::now() + READY_WITHIN;
        loop {
            let asked = self.get("/readyz").timeout(FIGURES_WITHIN).send().await;
            let why = match asked {
                Ok(response) => response.text().await.unwrap_or_default(),
                Err(error) => error.to_string(),
            };
            if why.contains(r#""status":"ready""#) {
                return Ok(());
            }
            ensure!(
                Instant::now() < until,
                "it is not ready after {READY_WITHIN:?}: {why}"
            );
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// Metrics of the service, each summed over all labels. 0 if it was never reported.
    pub(crate) async fn figures<const N: usize>(
        &self,
        names: [&str; N],
    ) -> anyhow::Result<[f64; N]> {
        let page = self.metrics(FIGURES_WITHIN).await?;
        Ok(names.map(|name| sum(&page, name)))
    }

    /// One metric, for a caller that can wait for a busy machine.
    pub(crate) async fn figure(&self, name: &str) -> anyhow::Result<f64> {
        Ok(sum(&self.metrics(READY_WITHIN).await?, name))
    }

    async fn metrics(&self, within: Duration) -> anyhow::Result<String> {
        let response = self.get("/metrics").timeout(within).send().await?;
        Ok(response.error_for_status()?.text().await?)
    }

    /// Whether the database has all answered orders. The log is read only after that.
    pub(crate) async fn is_written_back(&self) -> bool {
        let asked = self
            .get("/v1/stocks/1/0/logs?limit=1")
            .timeout(FIGURES_WITHIN)
            .send()
            .await;
        asked.is_ok_and(|response| response.status() == StatusCode::OK)
    }

    /// Gives a variant the SKU by which a checkout names it. `stock` is the present stock of its
    /// record.
    pub(crate) async fn give_sku(&self, variant: u64, stock: u64) -> anyhow::Result<()> {
        let record =
            json!({"sku": sku(variant), "variant_id": variant, "product_id": 1, "stock": stock});
        let request = self.post("/v1/stocks", &json!({"records": [record]}));
        let response = request.timeout(READY_WITHIN).send().await?;
        let is_done = response.status().is_success();
        ensure!(is_done, "no SKU is given: {}", response.text().await?);
        Ok(())
    }

    /// The changes after a cursor.
    pub(crate) async fn changes(&self, after: &str) -> anyhow::Result<Changes> {
        let asked = self
            .get(&format!("/v1/changes?wait=1&after={after}"))
            .timeout(FIGURES_WITHIN)
            .send()
            .await?;
        Ok(asked.error_for_status()?.json().await?)
    }

    /// Sends a request, and waits this long. An error if no answer comes.
    pub(crate) async fn ask(
        &self,
        question: Question,
        within: Duration,
    ) -> anyhow::Result<Outcome> {
        let (request, is_batch) = match question {
            Question::Change { id, parts } => self.change(&id, &parts)?,
            Question::Order(order) => (self.order(&order), true),
            Question::Read { variant } => (self.get(&format!("/v1/stocks/{variant}/0")), false),
            Question::Checkout(checkout) => (self.checkout(&checkout), true),
            Question::List { variant } => {
                (self.get(&format!("/v1/stocks?variant_id={variant}")), true)
            }
        };
        let response = request.timeout(within).send().await.context("no answer")?;
        if response.status() != StatusCode::OK {
            let Problem { code } = response
                .json()
                .await
                .context("an answer that cannot be read")?;
            let is_unknown = UNKNOWN.contains(&code.as_str());
            return Ok(if is_unknown {
                Outcome::Unknown { why: code }
            } else {
                Outcome::Refused { code }
            });
        }
        let said = match is_batch {
            true => response.json::<AllSaid>().await.map(|said| said.records),
            false => response.json::<Said>().await.map(|said| vec![said]),
        };
        let said = said.context("an answer that cannot be read")?;
        Ok(Outcome::Done {
            records: said.into_iter().map(Levels::from).collect(),
        })
    }

    /// A single change has its own path. The other value says whether it is the path for several
    /// changes.
    fn change(&self, id: &str, parts: &[Part]) -> anyhow::Result<(RequestBuilder, bool)> {
        if let [part] = parts {
            let place = format!("/v1/stocks/{}/{}", part.key, part.operation);
            let mut body = json!({"request_id": id, "quantity": part.quantity});
            add_order(&mut body, part);
            return Ok((self.post(&place, &body), false));
        }
        let operation = |part: &Part| {
            let Part {
                key,
                operation,
                quantity,
                ..
            } = part;
            let mut operation = json!({"variant_id": key.variant, "warehouse_id": key.warehouse, "operation": operation, "quantity": quantity});
            add_order(&mut operation, part);
            operation
        };
        let body = json!({"request_id": id, "operations": parts.iter().map(operation).collect::<Vec<_>>()});
        Ok((self.post("/v1/operations", &body), true))
    }

    fn order(&self, order: &WholeOrder) -> RequestBuilder {
        let line = |line: &Line| json!({"variant_id": line.variant, "warehouse_ids": line.warehouses, "quantity": line.quantity, "keep": line.keep});
        let mut body = json!({"request_id": order.id});
        if !order.lines.is_empty() {
            body["lines"] = order.lines.iter().map(line).collect();
        }
        if let Some(seconds) = order.expires_in {
            body["expires_in"] = json!(seconds);
        }
        self.post(&format!("/v1/orders/{}/{}", order.order, order.verb), &body)
    }

    fn checkout(&self, Checkout { id, order, call }: &Checkout) -> RequestBuilder {
        let lines = |cart: &Cart| -> Value {
            let line = |(variant, quantity): (&u64, &u32)| json!({"sku": sku(*variant), "quantity": quantity});
            cart.iter().map(line).collect()
        };
        let mut body = match call {
            Call::SetCart { cart, seconds } => {
                json!({"replace": true, "expires_in": seconds, "lines": lines(cart)})
            }
            Call::Extend { seconds } => json!({"expires_in": seconds}),
            Call::Pay { cart, reference } => json!({"reference": reference, "lines": lines(cart)}),
            Call::EmptyCart | Call::Cancel => json!({}),
        };
        body["request_id"] = json!(id);
        self.post(&format!("/v1/orders/{order}/{}", call.endpoint()), &body)
    }

    fn get(&self, place: &str) -> RequestBuilder {
        self.client.get(self.at(place))
    }

    fn post(&self, place: &str, body: &Value) -> RequestBuilder {
        self.client.post(self.at(place)).json(body)
    }

    fn at(&self, place: &str) -> String {
        format!(
            "{}{place}",
            self.url.lock().unwrap_or_else(PoisonError::into_inner)
        )
    }
}

fn sku(variant: u64) -> String {
    format!("ARTICLE-{variant}")
}

fn add_order(body: &mut Value, part: &Part) {
    if let Some(order) = &part.order {
        body["order_id"] = json!(order);
    }
    if let Some(seconds) = part.expires_in {
        body["expires_in"] = json!(seconds);
    }
}

/// Sums a metric over all labels, in Prometheus' text format.
fn sum(page: &str, name: &str) -> f64 {
    let value = |line: &str| {
        let rest = line.strip_prefix(name)?;
        let is_it = rest.starts_with(' ') || rest.starts_with('{');
        is_it
            .then(|| rest.rsplit_once(' ')?.1.parse::<f64>().ok())
            .flatten()
    };
    page.lines().filter_map(value).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scraped_metric_is_summed_over_its_labels_and_matched_by_its_exact_name() {
        let page = "# TYPE a counter\na{x=\"1\"} 2\na{x=\"2\"} 3\nab 9\na 1\n";
        assert_eq!((sum(page, "a"), sum(page, "c")), (6.0, 0.0));
    }
}
