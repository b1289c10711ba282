//! An authenticated connection to another instance.

use anyhow::{Context as _, ensure};
use axum::body::{Body, Bytes, to_bytes};
use http::header::{AUTHORIZATION, HOST};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;

use super::identity::Assertion;
use super::member::Member;
use super::wire::{HELLO_PATH, JOBS_PATH, MAX_MESSAGE_BYTES};
use crate::pinned_tls;
use crate::store::instances::Endpoint;

/// An HTTP connection to the writer, which carries one message at a time and closes on drop.
pub(super) struct Connection {
    http: SendRequest<Body>,
    address: String,
    credential: String,
    _driver: AbortOnDropHandle<hyper::Result<()>>,
}

impl Connection {
    /// Connects to the instance with this name. Fails if another program responds at its address.
    pub(super) async fn open(
        member: &Member,
        writer: &str,
        endpoint: &Endpoint,
    ) -> anyhow::Result<Self> {
        let address = &endpoint.address;
        ensure!(
            endpoint.certificate.is_some() || !member.needs_tls,
            "this instance uses TLS, but the writer has no TLS certificate"
        );
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let mut connection = match &endpoint.certificate {
            Some(fingerprint) => {
                Self::handshake(pinned_tls::connect(stream, fingerprint).await?, address).await?
            }
            None => Self::handshake(stream, address).await?,
        };
        let challenge = &hex::encode(rand::random::<[u8; 16]>());
        connection.credential = member.identity.sign(Assertion::Hello { writer, challenge });
        let proof = connection
            .post(HELLO_PATH, challenge.clone().into())
            .await?;
        let proof = String::from_utf8_lossy(&proof);
        ensure!(
            Assertion::Proof { challenge }.verified_signer(&proof) == Some(writer),
            "a different program is responding at the writer's address"
        );
        connection.credential = member.identity.sign(Assertion::Forward { writer });
        Ok(connection)
    }

    async fn handshake(
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        address: &str,
    ) -> hyper::Result<Self> {
        let (http, driver) = http1::handshake(TokioIo::new(stream)).await?;
        Ok(Self {
            http,
            address: address.to_owned(),
            credential: String::new(),
            _driver: AbortOnDropHandle::new(tokio::spawn(driver)),
        })
    }

    /// Whether the other side has kept the connection open.
    pub(super) async fn is_usable(&mut self) -> bool {
        self.http.ready().await.is_ok()
    }

    /// Sends a list of jobs, and returns the list of replies.
    pub(super) async fn post_jobs(&mut self, message: Vec<u8>) -> anyhow::Result<Bytes> {
        self.post(JOBS_PATH, message).await
    }

    async fn post(&mut self, path: &str, body: Vec<u8>) -> anyhow::Result<Bytes> {
        let request = http::Request::post(path)
            .header(HOST, &self.address)
            .header(AUTHORIZATION, format!("Bearer {}", self.credential))
            .body(Body::from(body))?;
        self.http.ready().await?;
        let response = self.http.send_request(request).await?;
        let status = response.status();
        ensure!(status.is_success(), "{path} returned status {status}");
        let body = to_bytes(Body::new(response.into_body()), MAX_MESSAGE_BYTES).await;
        body.context("the response was cut off")
    }
}
