//! A repository over HTTP, with service and client in this process.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, ensure};
use axum::body::{Body, to_bytes};
use axum::http::{Request as HttpRequest, StatusCode, header};
use futures_util::TryStreamExt as _;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};

use super::contender::Contender;
use super::database::PLENTY;
use super::orders::Orders;
use stock::error::RepositoryError;
use stock::instance::{Instance, Mode};
use stock::operation::StockKey;
use stock::repository::{BoxFuture, StockRepository};
use stock::request::{Change, Request};
use stock::service::{BoundListener, Service};
use stock::settings::{RepositoryKind, Settings};
use stock::store::{Store, StoreError};
use stock::unit_of_work::Answer;

/// The longest answer that is read.
const MOST_BYTES: usize = 256 * 1024;

/// A service, and a client of it. Clones share both.
#[derive(Debug, Clone)]
pub(super) struct OverHttp {
    store: Arc<Store>,
    client: Client<HttpConnector, Body>,
    url: String,
    service: Arc<Mutex<Option<Service>>>,
    instance: Arc<Instance>,
    form: Form,
}

/// How a request is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// By ids, without an order.
    Plain,
    /// By ids, and each line names the order.
    Held,
    /// By SKU, as the lock of a whole order.
    WholeOrder,
}

impl OverHttp {
    /// Opens a service with this repository.
    pub(super) async fn open(
        kind: RepositoryKind,
        orders: &Orders,
        store: Arc<Store>,
    ) -> anyhow::Result<Self> {
        let guard = if orders.quarantine { "max-ttl" } else { "off" };
        let (nodes, name) = (orders.nodes.join(","), kind.to_string());
        let settings = Settings::from_variables(&[
            ("DATABASE_URL", &orders.database),
            ("REDLOCK_NODES", &nodes),
            ("REDLOCK_RESTART_GUARD", guard),
            ("STOCK_REPOSITORY", &name),
            ("STOCK_BIND", "127.0.0.1:0"),
        ])?;
        ensure!(
            kind != RepositoryKind::Resident,
            "resident levels are not measured over HTTP"
        );
        let listener = BoundListener::take(&settings).await?;
        // Opened as a demo, because the database of the bench has no agreed lock nodes.
        let instance = Arc::new(Instance::open(&settings, Mode::Demo).await?);
        let service = listener.open(instance.clone(), Mode::Demo);
        let client = Client::builder(TokioExecutor::new()).build_http();
        let url = service.url().to_owned();
        for _ in 0..orders.consumers {
            tokio::spawn(follow(client.clone(), url.clone()));
        }
        let form = match orders.contender {
            Contender::WholeOrders => Form::WholeOrder,
            _ if orders.holds => Form::Held,
            _ => Form::Plain,
        };
        let opened = Self {
            store,
            client,
            url,
            service: Arc::new(Mutex::new(Some(service))),
            instance,
            form,
        };
        if form == Form::WholeOrder {
            opened.give_skus(&orders.variants).await?;
        }
        Ok(opened)
    }

    async fn give_skus(&self, variants: &[u64]) -> anyhow::Result<()> {
        let record =
            |variant: &u64| json!({"sku": sku(*variant), "variant_id": variant, "stock": PLENTY});
        let records: Vec<_> = variants.iter().map(record).collect();
        self.send("stocks", &json!({"records": records})).await
    }

    /// Closes the service and its instance.
    pub(super) async fn close(&self, within: Duration) {
        let service = self
            .service
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        if let Some(service) = service {
            service.close().await;
        }
        self.instance.close(within).await;
    }

    /// Sends a single change as an operation on its record, and several changes as a basket. The id of the request is
    /// also that of its order.
    async fn post(&self, request: &Request) -> anyhow::Result<()> {
        let id = request.request_id.as_str();
        let (path, body) = match &request.changes[..] {
            changes if self.form == Form::WholeOrder => {
                let line = |change: &Change| json!({"sku": sku(change.key.variant_id.get()), "quantity": change.quantity.get()});
                let lines: Vec<_> = changes.iter().map(line).collect();
                (
                    format!("orders/{id}/lock"),
                    json!({"request_id": id, "lines": lines}),
                )
            }
            [change] => {
                let (
                    StockKey {
                        variant_id,
                        warehouse_id,
                    },
                    operation,
                ) = (change.key, change.operation);
                let body = json!({"quantity": change.quantity.get(), "request_id": id});
                (
                    format!("stocks/{variant_id}/{warehouse_id}/{operation}"),
                    body,
                )
            }
            changes => {
                let operation = |change: &Change| {
                    let (variant, warehouse) =
                        (change.key.variant_id.get(), change.key.warehouse_id.get());
                    let (operation, quantity) = (change.operation.name(), change.quantity.get());
                    let mut line = json!({"variant_id": variant, "warehouse_id": warehouse, "operation": operation, "quantity": quantity});
                    if self.form == Form::Held {
                        line["order_id"] = id.into();
                    }
                    line
                };
                let operations: Vec<_> = changes.iter().map(operation).collect();
                (
                    "operations".to_owned(),
                    json!({"request_id": id, "operations": operations}),
                )
            }
        };
        self.send(&path, &body).await
    }

    async fn send(&self, path: &str, body: &Value) -> anyhow::Result<()> {
        let request = HttpRequest::post(format!("{}/v1/{path}", self.url));
        let request = request
            .header(header::CONTENT_TYPE, "application/json")
            .body(Body::from(body.to_string()))?;
        let response = self
            .client
            .request(request)
            .await
            .context("the service does not answer")?;
        let status = response.status();
        let body = to_bytes(Body::new(response.into_body()), MOST_BYTES).await?;
        ensure!(
            status == StatusCode::OK,
            "{status}: {}",
            String::from_utf8_lossy(&body)
        );
        Ok(())
    }
}

fn sku(variant: u64) -> String {
    format!("SKU-{variant}")
}

/// Reads all changes until the service ends.
async fn follow(client: Client<HttpConnector, Body>, url: String) -> anyhow::Result<()> {
    let request =
        HttpRequest::get(format!("{url}/v1/changes")).header(header::ACCEPT, "text/event-stream");
    let response = client.request(request.body(Body::empty())?).await?;
    ensure!(response.status() == StatusCode::OK, "{}", response.status());
    let mut events = Body::new(response.into_body()).into_data_stream();
    while events.try_next().await?.is_some() {}
    Ok(())
}

impl StockRepository for OverHttp {
    fn store(&self) -> &Arc<Store> {
        &self.store
    }

    fn apply(&self, request: Request) -> BoxFuture<'_, Result<Answer, RepositoryError>> {
        Box::pin(async move {
            let (answer, request_id) = (self.post(&request).await, request.request_id);
            match answer {
                // Clients of the bench do not look at the records.
                Ok(()) => Ok(Answer {
                    request_id,
                    records: Vec::new(),
                    replayed: false,
                }),
                Err(error) => {
                    let source = StoreError::from(sqlx::Error::Io(std::io::Error::other(format!(
                        "{error:#}"
                    ))));
                    Err(RepositoryError::OutcomeUnknown { request_id, source })
                }
            }
        })
    }
}
