//! The delay of the proxy.

use std::time::{Duration, Instant};

use testkit::Mode;
use tokio::io::AsyncWriteExt;

use crate::support::line::{Line, arrives, line};

#[tokio::test]
async fn a_delay_comes_once_each_way_and_does_not_add_up() {
    let Line {
        proxy,
        mut client,
        mut server,
    } = line().await;
    let delay = Duration::from_millis(100);
    proxy.set(Mode::Delay(delay));
    let started = Instant::now();
    for _ in 0..20 {
        client.write_all(b"x").await.unwrap();
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    arrives(&mut server, &[b'x'; 20]).await;
    assert!(
        started.elapsed() >= 2 * delay,
        "twenty sends take as long as they take, and the last is delayed too"
    );
    assert!(
        started.elapsed() < 10 * delay,
        "chunk after chunk was delayed: {:?}",
        started.elapsed()
    );
    let answered = Instant::now();
    server.write_all(b"y").await.unwrap();
    arrives(&mut client, b"y").await;
    assert!(answered.elapsed() >= delay);
}
