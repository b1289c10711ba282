//! The names, the owner, the floor and the `max_hold` of a request, and the errors of `run`.

use std::assert_matches;
use std::time::Duration;

use futures_util::future::join_all;
use redlock::{FencingToken, LockError, LossReason, Redlock, Resource, RunError, SimNode};
use tokio::time::sleep;

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, millis};

#[tokio::test(start_paused = true)]
async fn inspect_shows_the_owner_of_each_lease_as_queued_tasks_take_turns() {
    let nodes = three_nodes();
    let (redlock, other) = (process(&nodes, 1), process(&nodes, 2));
    let turn = async |owner: Option<&str>| {
        let request = redlock.lock("import");
        let guard = match owner {
            Some(owner) => request.owner(owner).await.unwrap(),
            None => request.await.unwrap(),
        };
        assert_eq!(
            other.inspect("import").await.holder().as_deref(),
            owner.or(Some("process 1"))
        );
        drop(guard);
    };
    let owners = [
        None,
        None,
        Some("job 17"),
        Some("job 18"),
        None,
        None,
        Some("job 19"),
        None,
    ];
    join_all(owners.map(turn)).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_owner_survives_renewals_and_applies_to_that_lock_only() {
    let redlock = process(&three_nodes(), 1);
    let _own = redlock.lock("import").owner("job 17").await.unwrap();
    let _plain = redlock.lock("export").await.unwrap();
    sleep(60 * SECOND).await;
    assert_eq!(redlock.inspect("import").await.holder().unwrap(), "job 17");
    assert_eq!(
        redlock.inspect("export").await.holder().unwrap(),
        "process 1"
    );
}

#[tokio::test(start_paused = true)]
async fn an_owner_with_quotes_is_returned_unchanged_by_watch_list_and_inspect() {
    let redlock = process(&three_nodes(), 1);
    let owner = r#"{"job":"Ada's","user":"LAB\ada"}"#;
    let _guard = redlock.lock("import").owner(owner).await.unwrap();
    assert_eq!(redlock.watch("import").changed().await.owner(), Some(owner));
    assert_eq!(redlock.list("").await.unwrap().locks[0].owner, owner);
    assert_eq!(redlock.inspect("import").await.holder().unwrap(), owner);
}

#[tokio::test(start_paused = true)]
async fn readers_with_owners_of_their_own_hold_a_lock_together() {
    let redlock = process(&three_nodes(), 1);
    let reader = |owner: &str| redlock.lock_shared("catalog").owner(owner);
    let readers = join_all([reader("ada"), redlock.lock_shared("catalog"), reader("ben")]).await;
    assert!(readers.iter().all(Result::is_ok), "{readers:?}");
    let inspection = redlock.inspect("catalog").await;
    assert_eq!(inspection.nodes.len(), 3);
    for node in &inspection.nodes {
        let mut owners = node.state.readers();
        owners.sort();
        assert_eq!(owners, ["ada", "ben", "process 1"], "{node:?}");
        assert!(node.to_string().contains("held by 3 readers"), "{node}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_invalid_owner_is_rejected_before_contacting_a_node() {
    let nodes = three_nodes();
    let redlock = process(&nodes, 1);
    for (owner, shown) in [
        ("job\n17", "`job\\n17`"),
        ("é", "`é`"),
        (&"x".repeat(129), "129 bytes"),
    ] {
        let error = redlock.lock("import").owner(owner).await.unwrap_err();
        assert_matches!(error, LockError::InvalidOwner { .. }, "{error}");
        let message = error.to_string();
        assert!(
            message.contains(shown) && message.contains("128 printable"),
            "{error}"
        );
    }
    assert_eq!(nodes[0].counts().grants, 0);
}

#[tokio::test(start_paused = true)]
async fn an_i64_in_range_converts_to_a_fencing_token_usable_as_a_fence_floor() {
    let redlock = process(&three_nodes(), 1);
    let column: i64 = 1 << 52;
    let request = redlock
        .lock("import")
        .fence_floor(FencingToken::try_from(column).unwrap());
    assert!(i64::from(request.await.unwrap().fence()) > column);
    for number in [-1, 1_i64 << 53] {
        let message = FencingToken::try_from(number).unwrap_err().to_string();
        assert_eq!(
            message,
            format!("{number} is not a valid fencing token: expected 0 to 9007199254740991")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_error_of_run_tells_contention_from_a_loss() {
    let redlock = process(&three_nodes(), 1);
    let held = redlock.lock("report").await.unwrap();
    let refused = redlock
        .lock("report")
        .wait(SECOND)
        .run(async |_| ())
        .await
        .unwrap_err();
    assert!(refused.is_contended());
    assert!((8 * SECOND..10 * SECOND).contains(&refused.retry_after().unwrap()));
    drop(held);
    let request = redlock.lock("report").max_hold(millis(50));
    let lost = request
        .run(async |_| sleep(SECOND).await)
        .await
        .unwrap_err();
    assert_eq!((lost.is_contended(), lost.retry_after()), (false, None));
}

#[tokio::test(start_paused = true)]
async fn the_max_hold_of_the_builder_is_the_default_of_every_request() {
    let builder = Redlock::builder().node(SimNode::new("a"));
    let redlock = builder.max_hold(2 * SECOND).build().unwrap();
    let requests = [
        redlock.lock("a"),
        redlock.try_lock("b"),
        redlock.lock_shared("c"),
        redlock.try_lock_shared("d"),
        redlock.lock_any(["e"]),
        redlock.try_lock_any(["f"]),
    ];
    let limited = join_all(requests).await;
    let unlimited = redlock.lock("g").max_hold(Duration::MAX).await.unwrap();
    sleep(3 * SECOND).await;
    for guard in limited {
        let error = RunError::from(guard.unwrap().release().await.unwrap_err());
        assert_matches!(
            error,
            RunError::FinishedLate(LossReason::MaxHold),
            "{error}"
        );
    }
    unlimited.release().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn others_get_the_lock_of_a_stuck_holder_within_one_ttl_after_its_max_hold() {
    let nodes = three_nodes();
    let (redlock, other) = (process(&nodes, 1), process(&nodes, 2));
    for max_hold in [2 * SECOND, 25 * SECOND] {
        let ttl = 10 * SECOND;
        let _stuck = redlock
            .lock("job")
            .ttl(ttl)
            .max_hold(max_hold)
            .await
            .unwrap();
        sleep(max_hold + ttl).await;
        other
            .try_lock("job")
            .await
            .unwrap()
            .release()
            .await
            .unwrap();
    }
}

#[test]
fn borrowed_and_collected_names_are_the_same_resource() {
    let resource = Resource::from(["a", "b"]);
    let owned = vec!["b".to_owned(), "a".to_owned()];
    assert_eq!(Resource::from(&resource), resource);
    assert_eq!(Resource::from(&owned), resource);
    assert_eq!(Resource::from(&["b", "a", "b"]), resource);
    assert_eq!(owned.into_iter().collect::<Resource>(), resource);
}
