//! Workers that get no names, and are told why.

use std::assert_matches;
use std::convert::Infallible;

use redlock::{Distribution, Redlock, SimNode};
use tokio::time::sleep;
use tracing::Level;

use crate::support::crew::Crew;
use crate::support::{SECOND, logs, millis};

#[tokio::test(start_paused = true)]
async fn invalid_names_and_options_are_refused_before_any_request() {
    let node = SimNode::new("a");
    // Any request would end in a wait instead of an error.
    node.stop();
    let redlock = Redlock::builder().nodes([&node]).build().unwrap();
    let numbers = |count: u32| (0..count).map(|number| number.to_string());
    let cases: [(Distribution, _); 8] = [
        (
            redlock.distribute(numbers(0)),
            "takes 1 to 1024 different names, not 0",
        ),
        (
            redlock.distribute(numbers(1_025)),
            "different names, not 1025",
        ),
        (redlock.distribute(["a", ""]), "0 bytes long"),
        (redlock.distribute(["x".repeat(1_025)]), "1025 bytes long"),
        (
            redlock.distribute(["a", "redlock:max_ttl"]),
            "cannot be locked",
        ),
        (
            redlock.distribute(["a"]).ttl(11 * SECOND),
            "ttl of 11s is invalid",
        ),
        (
            redlock.distribute(["a"]).ttl(millis(0)),
            "ttl of 0ns is invalid",
        ),
        (
            redlock.distribute(["a"]).owner("a\nb"),
            "owner `a\\nb` is invalid",
        ),
    ];
    for (distribution, text) in cases {
        let worker = distribution.until(sleep(SECOND));
        let error = worker.run(async |_| Ok::<_, Infallible>(())).await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_worker_beyond_the_limit_is_told_so_once_and_joins_when_another_leaves() {
    logs::keep();
    let node = SimNode::new("a");
    let mut crew = Crew::new(["crowded".to_owned()], move |_, wire| {
        wire.connect(Redlock::builder(), [node.clone()])
    });
    let members: Vec<_> = (0..256).map(|_| crew.start()).collect();
    crew.balanced().await;
    assert_eq!(logs::about("names=\"crowded"), []);

    crew.start();
    sleep(2 * SECOND).await;
    let lines = logs::about("names=\"crowded");
    assert_matches!(&lines[..], [(Level::WARN, line)] if line.contains("at most 256 workers"), "{lines:?}");

    for member in members {
        crew.crash(member).await;
    }
    crew.balanced().await;
    assert_eq!(crew.counts(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_worker_logs_each_thing_that_it_waits_for_and_why_it_stops_a_task() {
    logs::keep();
    let node = SimNode::new("moody-node");
    node.stop();
    let redlock = Redlock::builder().nodes([&node]).build().unwrap();
    let worker = redlock.distribute(["moody-name"]).run(async |name| {
        name.stopping().await;
        Ok::<_, Infallible>(())
    });
    let worker = tokio::spawn(worker);
    sleep(SECOND).await;
    node.start(false);
    sleep(20 * SECOND).await;
    node.stop();
    sleep(9 * SECOND).await;
    worker.abort();

    let mut lines = logs::about("moody").into_iter();
    for (level, text) in [
        (Level::WARN, "is waiting to join"),
        (Level::WARN, "waiting for the restart guard"),
        (Level::INFO, "took a name"),
        (Level::WARN, "its lease is running out"),
        (Level::INFO, "released a name"),
    ] {
        let is_logged = lines.any(|line| line.0 == level && line.1.contains(text));
        assert!(is_logged, "{text}: {:?}", logs::about("moody"));
    }
}
