//! Tests that need the machine for themselves. Only these may assert a wall-clock duration.

use std::sync::Arc;
use std::time::{Duration, Instant};

use testkit::{PATIENCE, Proxy, RedisServer};
use tokio::net::TcpStream;

use super::says;
use crate::faults::Fault;
use crate::faults::link::{Link, LinkFault, Trouble};

#[tokio::test]
async fn the_slow_link_fault_delays_both_request_and_response() {
    let server = RedisServer::start().await.unwrap();
    let link = Arc::new(Link {
        name: "a way".to_owned(),
        proxy: Proxy::start(server.addr()).await,
    });
    let mut connection = TcpStream::connect(link.proxy.addr()).await.unwrap();
    assert!(says(&mut connection, "before", PATIENCE).await);
    let delay = Duration::from_millis(60);
    let fault = LinkFault {
        links: vec![link],
        trouble: Trouble::Slow(delay),
    };
    fault.inject().await.unwrap();
    let since = Instant::now();
    assert!(says(&mut connection, "slow", PATIENCE).await);
    assert!(since.elapsed() >= 2 * delay, "{:?}", since.elapsed());
}
