//! `stock health`: checks the instance on this machine, for process managers that restart it.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use clap::Args;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::output::{eprint_line, print_line};
use crate::pinned_tls;
use crate::settings::{ServiceSettings, Settings, TlsFiles, seconds_parser};

const MAX_RESPONSE_BYTES: usize = 64 * 1024;

/// Checks whether the service on this machine is ready.
///
/// Requests /readyz at the address in STOCK_BIND, and prints the response. The exit status is 0 if
/// the service is ready, and 1 if it is not ready or does not respond.
#[derive(Debug, Args)]
pub(crate) struct Health {
    /// Check only that the service responds, ignoring its database and lock nodes.
    #[arg(long)]
    live: bool,
    /// Response timeout, 1 to 60 seconds.
    #[arg(long, default_value = "3", value_name = "SECONDS", value_parser = seconds_parser(1..=60))]
    timeout: Duration,
    #[command(flatten)]
    pub(crate) settings: ServiceSettings,
}

impl Health {
    /// Sends the request, prints the response, and returns the exit status.
    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<ExitCode> {
        let address = address_to_probe(settings.bind);
        let tls = settings.tls()?;
        let path = if self.live { "/healthz" } else { "/readyz" };
        let request = probe(address, tls.as_ref(), path);
        let (is_success, response) = tokio::time::timeout(self.timeout, request)
            .await
            .with_context(|| {
                format!(
                    "{address} did not respond within {} s",
                    self.timeout.as_secs()
                )
            })?
            .with_context(|| format!("{address} cannot be reached"))?;
        if is_success {
            print_line(response)?;
            return Ok(ExitCode::SUCCESS);
        }
        eprint_line(response);
        Ok(ExitCode::FAILURE)
    }
}

/// Returns the address to connect to for a local instance bound to `bind`. A wildcard address
/// becomes localhost.
fn address_to_probe(bind: SocketAddr) -> SocketAddr {
    let ip = match bind.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, bind.port())
}

/// Requests `path`, and returns whether the status was 2xx, along with the response body.
async fn probe(
    address: SocketAddr,
    tls: Option<&TlsFiles>,
    path: &str,
) -> anyhow::Result<(bool, String)> {
    ensure!(
        address.port() != 0,
        "STOCK_BIND has port 0, so the service's port is unknown"
    );
    let stream = TcpStream::connect(address).await?;
    match tls {
        None => send_get(stream, address, path).await,
        Some(files) => {
            let fingerprint = pinned_tls::read_certificate_fingerprint(files)?;
            send_get(
                pinned_tls::connect(stream, &fingerprint).await?,
                address,
                path,
            )
            .await
        }
    }
}

async fn send_get(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    address: SocketAddr,
    path: &str,
) -> anyhow::Result<(bool, String)> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let connection = tokio::spawn(connection);
    // Send the IP address as the `Host` header. The service rejects host names that it does not
    // know, but accepts any IP address.
    let request = Request::get(path)
        .header(header::HOST, address.to_string())
        .body(Body::empty())?;
    let response = sender.send_request(request).await?;
    let is_success = response.status().is_success();
    let body = to_bytes(Body::new(response.into_body()), MAX_RESPONSE_BYTES).await?;
    connection.abort();
    Ok((is_success, String::from_utf8_lossy(&body).into_owned()))
}
