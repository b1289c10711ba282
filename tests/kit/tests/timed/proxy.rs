//! The delays of the proxy. A busy machine only adds time. So every attempt must meet a lower
//! limit, and only the fastest attempt must meet an upper limit.

use std::time::{Duration, Instant};

use testkit::Mode;
use tokio::io::AsyncWriteExt;

use crate::support::line::{Line, arrives, line};

#[tokio::test]
async fn a_proxy_delay_applies_once_per_direction_and_does_not_accumulate() {
    let mut line = line().await;
    let delay = Duration::from_millis(100);
    line.proxy.set(Mode::Delay(delay));
    let mut fastest = Duration::MAX;
    for _ in 0..5 {
        let mut last_sent = Instant::now();
        for _ in 0..20 {
            tokio::time::sleep(Duration::from_millis(5)).await;
            last_sent = Instant::now();
            line.client.write_all(b"x").await.unwrap();
        }
        arrives(&mut line.server, &[b'x'; 20]).await;
        fastest = fastest.min(last_sent.elapsed());
    }
    assert!((delay..5 * delay).contains(&fastest), "{fastest:?}");
    let replied = Instant::now();
    line.server.write_all(b"y").await.unwrap();
    arrives(&mut line.client, b"y").await;
    assert!(replied.elapsed() >= delay);
}

async fn fastest_round_trip(line: &mut Line, mode: Mode) -> Duration {
    line.proxy.set(mode);
    let mut fastest = Duration::MAX;
    for _ in 0..1_000 {
        let sent = Instant::now();
        line.client.write_all(b"x").await.unwrap();
        arrives(&mut line.server, b"x").await;
        line.server.write_all(b"y").await.unwrap();
        arrives(&mut line.client, b"y").await;
        fastest = fastest.min(sent.elapsed());
    }
    fastest
}

/// With the timers of tokio, the proxy would add about two milliseconds.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs timer descriptors")]
async fn a_proxy_latency_of_one_millisecond_adds_about_that_to_a_round_trip() {
    let mut line = line().await;
    let distance = Duration::from_millis(1);
    let direct = fastest_round_trip(&mut line, Mode::Forward).await;
    let at_once = Mode::RoundTrip {
        least: distance,
        most: distance,
    };
    for mode in [at_once, Mode::Delay(distance / 2)] {
        let delayed = fastest_round_trip(&mut line, mode).await;
        println!("{mode:?}: {delayed:?}, and {direct:?} without a delay");
        assert!((distance..direct + distance * 3 / 2).contains(&delayed));
    }
}
