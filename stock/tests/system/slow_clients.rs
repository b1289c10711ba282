//! Clients that connect and never finish a request.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::support::service::Running;

/// A connection without a first request is closed. After a request, a load balancer may leave it
/// idle for longer.
#[tokio::test(flavor = "multi_thread")]
async fn connections_without_a_complete_request_time_out_and_keep_alive_ones_stay() {
    let running = Running::start().await;
    let address = running.service.as_ref().unwrap().address();
    let listen = async |said: &'static str| {
        let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
        stream.write_all(said.as_bytes()).await.unwrap();
        let mut heard = Vec::new();
        let ended = stream.read_to_end(&mut heard);
        // A reset also ends the connection.
        let _ = tokio::time::timeout(Duration::from_secs(25), ended)
            .await
            .expect("it is closed");
    };
    let ask = async |stream: &mut TcpStream| {
        stream
            .write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n")
            .await
            .unwrap();
        assert!(
            stream.read(&mut [0; 4_096]).await.unwrap() > 0,
            "it is open"
        );
    };
    let mut idle = TcpStream::connect(address).await.unwrap();
    ask(&mut idle).await;
    // Headers that come byte by byte would never end.
    let trickle = async {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let says = b"GET /healthz HTTP/1.1\r\nx: "
            .iter()
            .chain(std::iter::repeat(&b'y'));
        for byte in says.take(100) {
            if stream.write_all(&[*byte]).await.is_err() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        panic!("it is listened to for 25 s");
    };
    tokio::join!(listen(""), listen("PRI "), listen("GET / HT"), trickle);
    ask(&mut idle).await;
}
