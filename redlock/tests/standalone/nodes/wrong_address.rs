//! An address at which another kind of server answers.

use redlock::Cause;
use tokio::net::TcpListener;

use crate::support::{failures, unguarded};

#[tokio::test]
async fn a_server_that_is_not_redis_is_reported_as_a_protocol_error() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let answer = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n";
            let _ = tokio::io::AsyncWriteExt::write_all(&mut stream, answer).await;
            let _ = tokio::io::AsyncWriteExt::shutdown(&mut stream).await;
            // Closing a socket with unread data resets the connection, and the client can miss the
            // answer.
            tokio::spawn(async move { tokio::io::copy(&mut stream, &mut tokio::io::sink()).await });
        }
    });
    let redlock = unguarded()
        .nodes([format!("redis://{address}")])
        .build()
        .unwrap();
    let nodes = failures(&redlock).await;
    assert_eq!(nodes[0].cause, Cause::Protocol, "{nodes:?}");
    assert_eq!(nodes[0].node, format!("redis://{address}"));
}
