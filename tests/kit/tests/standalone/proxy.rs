//! The modes of the proxy. Delayed bytes are not lost.

use std::io::ErrorKind;
use std::time::Duration;

use testkit::{Delivery, Direction, Mode, PATIENCE, Proxy};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::support::line::{Line, arrives, connect, line};

const SHORT: Duration = Duration::from_millis(150);

async fn nothing_arrives(stream: &mut TcpStream) {
    let mut bytes = [0; 1];
    assert!(
        timeout(SHORT, stream.read(&mut bytes)).await.is_err(),
        "something arrived: {bytes:?}"
    );
}

#[tokio::test]
async fn the_proxy_forwards_both_directions_and_passes_on_a_half_close() {
    let Line {
        proxy: _proxy,
        mut client,
        mut server,
    } = line().await;
    client.write_all(b"ask").await.unwrap();
    arrives(&mut server, b"ask").await;
    server.write_all(b"answer").await.unwrap();
    arrives(&mut client, b"answer").await;
    client.shutdown().await.unwrap();
    let end = timeout(PATIENCE, server.read(&mut [0; 1]))
        .await
        .expect("ends in time");
    assert_eq!(end.unwrap(), 0);
    server.write_all(b"after").await.unwrap();
    arrives(&mut client, b"after").await;
}

#[tokio::test]
async fn a_black_hole_proxy_holds_back_all_bytes_and_delivers_them_later() {
    let Line {
        proxy,
        mut client,
        mut server,
    } = line().await;
    proxy.set(Mode::BlackHole);
    client.write_all(b"ask").await.unwrap();
    server.write_all(b"answer").await.unwrap();
    nothing_arrives(&mut server).await;
    nothing_arrives(&mut client).await;
    proxy.set(Mode::Forward);
    arrives(&mut server, b"ask").await;
    arrives(&mut client, b"answer").await;
}

#[tokio::test]
async fn a_connection_to_a_black_hole_proxy_waits_until_forwarding_resumes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = Proxy::start(listener.local_addr().unwrap()).await;
    proxy.set(Mode::BlackHole);
    let mut client = TcpStream::connect(proxy.addr()).await.unwrap();
    client.write_all(b"ask").await.unwrap();
    assert!(
        timeout(SHORT, listener.accept()).await.is_err(),
        "a connection came through"
    );
    proxy.set(Mode::Forward);
    let (mut server, _) = listener.accept().await.unwrap();
    arrives(&mut server, b"ask").await;
}

#[tokio::test]
async fn a_one_way_black_hole_proxy_holds_back_only_that_direction() {
    let Line {
        proxy,
        mut client,
        mut server,
    } = line().await;
    proxy.set(Mode::BlackHoleReplies);
    client.write_all(b"1").await.unwrap();
    server.write_all(b"2").await.unwrap();
    arrives(&mut server, b"1").await;
    nothing_arrives(&mut client).await;
    proxy.set(Mode::BlackHoleRequests);
    client.write_all(b"3").await.unwrap();
    arrives(&mut client, b"2").await;
    nothing_arrives(&mut server).await;
    proxy.set(Mode::Forward);
    arrives(&mut server, b"3").await;
}

#[tokio::test]
async fn a_proxy_reset_breaks_both_sides_even_in_black_hole_mode() {
    for mode in [Mode::Forward, Mode::BlackHole] {
        let Line {
            proxy,
            mut client,
            mut server,
        } = line().await;
        proxy.set(mode);
        proxy.reset_connections();
        let reset = timeout(PATIENCE, client.read(&mut [0; 1])).await.unwrap();
        assert_eq!(reset.unwrap_err().kind(), ErrorKind::ConnectionReset);
        let reset = timeout(PATIENCE, server.read(&mut [0; 1])).await.unwrap();
        assert_eq!(reset.unwrap_err().kind(), ErrorKind::ConnectionReset);
    }
}

#[tokio::test]
async fn a_dropped_proxy_closes_its_port_and_connections() {
    let Line {
        proxy,
        mut client,
        server: _server,
    } = line().await;
    let addr = proxy.addr();
    drop(proxy);
    let read = timeout(PATIENCE, client.read(&mut [0; 1])).await.unwrap();
    assert!(!matches!(read, Ok(1..)), "the connection lives on");
    assert!(TcpStream::connect(addr).await.is_err());
}

#[tokio::test]
async fn each_proxy_connection_has_its_own_hook_that_can_change_bytes_and_close() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut number = b'0';
    let hook = move |direction, bytes: &mut Vec<u8>| {
        number += 1;
        bytes.push(number);
        match direction {
            Direction::Requests => Delivery::InPieces(2),
            Direction::Replies => Delivery::ThenClose,
        }
    };
    let mut proxy = Proxy::with_hook(listener.local_addr().unwrap(), hook).await;
    for _ in 0..2 {
        let mut line = connect(proxy, &listener).await;
        for expected in [b"ping1", b"ping2"] {
            line.client.write_all(b"ping").await.unwrap();
            arrives(&mut line.server, expected).await;
        }
        line.server.write_all(b"pong").await.unwrap();
        arrives(&mut line.client, b"pong1").await;
        let end = timeout(PATIENCE, line.client.read(&mut [0; 1])).await;
        assert_eq!(end.unwrap().unwrap(), 0);
        proxy = line.proxy;
    }
}
