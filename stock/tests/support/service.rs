//! A service in this process, and a client that checks every answer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use reqwest::{Method, RequestBuilder, Response};
use serde_json::{Value, json};
use stock::RequestId;
use stock::internals::instance::{Instance, Mode};
use stock::internals::service::{BoundListener, Service};
use stock::internals::settings::{ServiceSettings, Settings, Tokens};
use tempfile::TempDir;
use testkit::PATIENCE;

use crate::support::http::http_client;
use crate::support::own_process::assert_own;

/// The part of an answer of `/readyz` that says that everything works.
pub(crate) const READY: &str = r#""status":"ready""#;

/// A running service and its files.
pub(crate) struct Running {
    pub(crate) service: Option<Service>,
    pub(crate) instance: Arc<Instance>,
    pub(crate) client: Client,
    folder: TempDir,
}

impl Running {
    /// Starts a service with a new database and in-process lock nodes.
    pub(crate) async fn start() -> Self {
        Self::with(|_| {}).await
    }

    /// The same with other settings.
    pub(crate) async fn with(change: impl FnOnce(&mut Settings)) -> Self {
        let folder = TempDir::new().unwrap();
        let mut config = config(&[("DATABASE_URL", &database(&folder))]);
        config.bind = ([127, 0, 0, 1], 0).into();
        change(&mut config);
        let (service, instance) = open(&config, Mode::Service).await;
        let client = Client::new(service.url());
        Self {
            service: Some(service),
            instance,
            client,
            folder,
        }
    }

    /// The same as a demo, in which visitors can stop lock nodes.
    pub(crate) async fn demo() -> Self {
        let folder = TempDir::new().unwrap();
        let mut config = config(&[("DATABASE_URL", &database(&folder))]);
        config.bind = ([127, 0, 0, 1], 0).into();
        let (service, instance) = open(&config, Mode::Demo).await;
        let client = Client::new(service.url());
        Self {
            service: Some(service),
            instance,
            client,
            folder,
        }
    }

    /// A demo, which has every route, with these `STOCK_TOKENS`.
    pub(crate) async fn with_tokens(tokens: &str) -> Self {
        stock::internals::metrics::install();
        let folder = TempDir::new().unwrap();
        let mut config = config(&[("DATABASE_URL", &database(&folder))]);
        config.bind = ([127, 0, 0, 1], 0).into();
        let place = bind(&config, tokens).unwrap();
        let instance = Arc::new(Instance::open(&config, Mode::Demo).await.unwrap());
        let service = place.open(instance.clone(), Mode::Demo);
        Self {
            client: Client::new(service.url()),
            service: Some(service),
            instance,
            folder,
        }
    }

    pub(crate) fn database(&self) -> String {
        database(&self.folder)
    }
}

fn database(folder: &TempDir) -> String {
    format!("sqlite:{}", folder.path().join("stock.db").display())
}

/// The settings from these variables.
pub(crate) fn config(variables: &[(&str, &str)]) -> Settings {
    Settings::from_variables(variables).unwrap()
}

pub(crate) async fn open(config: &Settings, mode: Mode) -> (Service, Arc<Instance>) {
    stock::internals::metrics::install();
    let place = bind(config, "").unwrap();
    let instance = Arc::new(Instance::open(config, mode).await.unwrap());
    (place.open(instance.clone(), mode), instance)
}

/// Binds the address of a service that has this `STOCK_TOKENS`.
pub(crate) fn bind(config: &Settings, tokens: &str) -> anyhow::Result<BoundListener> {
    let settings = ServiceSettings::new(config.clone(), Tokens::new(tokens));
    BoundListener::bind(settings, Mode::Service)
}

/// A client of a service.
#[derive(Clone)]
pub(crate) struct Client {
    http: reqwest::Client,
    url: String,
    token: Option<String>,
}

/// An answer with its whole body.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Value,
    pub(crate) headers: reqwest::header::HeaderMap,
}

impl Client {
    /// Waits until this many requests are in flight beside this one. Other requests would take one
    /// of the permits.
    pub(crate) async fn until_in_flight(&self, requests: usize) {
        assert_own();
        let line = format!("stock_http_requests_in_flight {}", requests + 1);
        let is_there = |figures: &str| figures.lines().any(|found| found == line);
        let looked = async || {
            self.get("/metrics")
                .await
                .body
                .as_str()
                .is_some_and(is_there)
        };
        testkit::eventually(looked).await;
    }

    pub(crate) fn new(url: &str) -> Self {
        Self {
            http: http_client(),
            url: url.to_owned(),
            token: None,
        }
    }

    /// A client of a service with TLS, which it knows by this host name and certificate.
    pub(crate) fn secure(url: &str, host: &str, certificate: &str) -> Self {
        let address: SocketAddr = url.trim_start_matches("https://").parse().unwrap();
        let plain = Self::new(&format!("https://{host}:{}", address.port()));
        let certificate = reqwest::Certificate::from_pem(certificate.as_bytes()).unwrap();
        let http = reqwest::Client::builder().no_proxy().resolve(host, address);
        Self {
            http: http.tls_certs_only([certificate]).build().unwrap(),
            ..plain
        }
    }

    /// The URL of the service.
    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    pub(crate) fn ask(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.http.request(method, format!("{}{path}", self.url));
        match &self.token {
            Some(token) => request.bearer_auth(token),
            None => request,
        }
    }

    /// The same client with a token.
    pub(crate) fn with_token(&self, token: &str) -> Self {
        Self {
            token: Some(token.to_owned()),
            ..self.clone()
        }
    }

    pub(crate) async fn get(&self, path: &str) -> Answer {
        Answer::of(self.ask(Method::GET, path).send().await.unwrap()).await
    }

    /// Polls `/readyz`, and returns the first answer that contains the text. On a busy machine, any
    /// single check of the database or the lock nodes can time out.
    ///
    /// The limit is half of the minute after which an instance makes a trial commit by itself. So
    /// that commit cannot end the wait.
    pub(crate) async fn until_readyz_contains(&self, text: &str) -> Answer {
        let started = Instant::now();
        loop {
            let answer = self.get("/readyz").await;
            if answer.body.to_string().contains(text) {
                return answer;
            }
            assert!(
                started.elapsed() < PATIENCE / 2,
                "{text} is not in {answer:?}"
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) async fn put(&self, path: &str, body: Value) -> Answer {
        Answer::of(
            self.ask(Method::PUT, path)
                .json(&body)
                .send()
                .await
                .unwrap(),
        )
        .await
    }

    /// Adds a request id, unless the body has one.
    pub(crate) async fn post(&self, path: &str, body: Value) -> Answer {
        let request = self.ask(Method::POST, path).json(&body);
        let request = match body.get("request_id") {
            Some(_) => request,
            None => request.header("idempotency-key", RequestId::generate().as_str()),
        };
        Answer::of(request.send().await.unwrap()).await
    }

    /// Creates a record with this many units.
    pub(crate) async fn make(&self, variant: u64, stock: u64) {
        let made = self
            .put(
                &format!("/v1/stocks/{variant}/0"),
                json!({"product_id": 7, "stock": stock}),
            )
            .await;
        assert_eq!(made.status, 201, "{made:?}");
    }

    /// An operation on a variant in warehouse 0.
    pub(crate) async fn change(&self, variant: u64, operation: &str, body: Value) -> Answer {
        self.post(&format!("/v1/stocks/{variant}/0/{operation}"), body)
            .await
    }
}

impl Answer {
    pub(crate) async fn of(response: Response) -> Self {
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let text = response.text().await.unwrap();
        let body = serde_json::from_str(&text).unwrap_or(Value::String(text));
        Self {
            status,
            headers,
            body,
        }
    }

    /// Checks that the answer is a valid problem with this status and code.
    #[track_caller]
    pub(crate) fn is_problem(&self, status: u16, code: &str) {
        assert_eq!(
            (self.status, self.body["code"].as_str()),
            (status, Some(code)),
            "{self:?}"
        );
        assert_eq!(self.headers["content-type"], "application/problem+json");
        assert_eq!(self.body["status"], status);
        assert!(
            self.body["title"].is_string()
                && self.body["detail"].is_string()
                && self.body["type"].is_string()
        );
        assert_eq!(
            self.headers.contains_key("retry-after"),
            status == 503,
            "{self:?}"
        );
        assert!(self.headers.contains_key("x-request-id"));
    }

    /// Checks that the detail of a problem contains this text.
    #[track_caller]
    pub(crate) fn has_detail(&self, text: &str) {
        let detail = self.body["detail"].as_str().unwrap_or_default();
        assert!(detail.contains(text), "{self:?}");
    }

    /// The body of an answer to a repeated request, without the fields that a first answer does not
    /// have.
    #[track_caller]
    pub(crate) fn replayed(self) -> Value {
        let mut body = self.ok();
        let fields = body.as_object_mut().unwrap();
        assert_eq!(fields.remove("replayed"), Some(json!(true)));
        assert!(fields.remove("holds").is_some());
        body
    }

    /// Checks that the request succeeded. Returns the body.
    #[track_caller]
    pub(crate) fn ok(self) -> Value {
        assert!((200..300).contains(&self.status), "{self:?}");
        self.body
    }
}
