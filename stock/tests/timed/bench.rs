//! The proxy of the bench adds the delay that its scenes name.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use testkit::RedisServer;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::system::bench::program::Link;

const DELAY: Duration = Duration::from_millis(1);

async fn median_ping(address: SocketAddr) -> Duration {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let mut times = Vec::new();
    for _ in 0..300 {
        let sent = Instant::now();
        let mut response = [0; 7];
        stream.write_all(b"PING\r\n").await.unwrap();
        stream.read_exact(&mut response).await.unwrap();
        times.push(sent.elapsed());
        assert_eq!(&response, b"+PONG\r\n");
    }
    times.sort();
    times[times.len() / 2]
}

/// With the timers of tokio, it would add about two milliseconds.
#[tokio::test(flavor = "multi_thread")]
async fn a_link_adds_a_millisecond_to_a_round_trip() {
    let redis = RedisServer::start().await.unwrap();
    let link = Link::start(redis.addr().to_string(), DELAY).await.unwrap();
    let direct = median_ping(redis.addr()).await;
    let delayed = median_ping(link.address).await;
    println!("{delayed:?} through the link, {direct:?} without it");
    assert!((DELAY..direct + DELAY * 3 / 2).contains(&delayed));
}
