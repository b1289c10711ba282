//! A connection through a proxy, and what arrives at its ends.

use testkit::{PATIENCE, Proxy};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

/// A connection through a proxy, with both ends.
pub(crate) struct Line {
    pub(crate) proxy: Proxy,
    pub(crate) client: TcpStream,
    pub(crate) server: TcpStream,
}

pub(crate) async fn line() -> Line {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = Proxy::start(listener.local_addr().unwrap()).await;
    connect(proxy, &listener).await
}

/// Opens a connection through a proxy in front of `listener`.
pub(crate) async fn connect(proxy: Proxy, listener: &TcpListener) -> Line {
    let client = TcpStream::connect(proxy.addr()).await.unwrap();
    let (server, _) = listener.accept().await.unwrap();
    Line {
        proxy,
        client,
        server,
    }
}

pub(crate) async fn arrives(stream: &mut TcpStream, expected: &[u8]) {
    let mut bytes = vec![0; expected.len()];
    timeout(PATIENCE, stream.read_exact(&mut bytes))
        .await
        .expect("arrives in time")
        .unwrap();
    assert_eq!(bytes, expected);
}
