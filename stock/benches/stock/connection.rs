//! An HTTP client that writes and reads its socket directly.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// A connection with one request at a time.
pub(crate) struct Connection {
    stream: TcpStream,
    response: Vec<u8>,
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let response = Vec::with_capacity(4_096);
        Ok(Self { stream, response })
    }

    /// Returns the status and the body of the response.
    pub(crate) async fn ask(&mut self, request: &str) -> anyhow::Result<(u16, &[u8])> {
        self.stream.write_all(request.as_bytes()).await?;
        self.response.clear();
        loop {
            let read = self.stream.read_buf(&mut self.response).await?;
            ensure!(read > 0, "the service has closed a connection");
            if let Some((status, body)) = whole(&self.response)? {
                return Ok((status, &self.response[body..]));
            }
        }
    }
}

/// The status of a response, and where its body begins. `None` if a part is missing.
fn whole(response: &[u8]) -> anyhow::Result<Option<(u16, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; 24];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(body) = head.parse(response)? else {
        return Ok(None);
    };
    let length = head.headers.iter().find(|it| it.name == "content-length");
    let length = length.context("a response without a length")?;
    let length: usize = std::str::from_utf8(length.value)?.parse()?;
    let status = head.code.context("a response without a status")?;
    Ok((response.len() >= body + length).then_some((status, body)))
}
