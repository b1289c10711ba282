//! Workers that get no names, and are told why.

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
        (redlock.distribute(numbers(0)), "at least one name"),
        (
            redlock.distribute(numbers(1_025)),
            "1025 names, at most 1024",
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
    assert_eq!(logs::about("crowded"), []);

    crew.start();
    sleep(2 * SECOND).await;
    let lines = logs::about("crowded");
    assert!(
        matches!(&lines[..], [(Level::WARN, line)] if line.contains("at most 256 workers")),
        "{lines:?}"
    );

    for member in members {
        crew.crash(member).await;
    }
    crew.balanced().await;
    assert_eq!(crew.counts(), [1]);
}
