//! What errors and the log tell a programmer.

use futures_util::future::try_join_all;
use redlock::{Redlock, SimNode};

use crate::support::simulated::{process, three_nodes};
use crate::support::{SECOND, logs};

/// Returns a manager whose three nodes have just started.
fn over_fresh_nodes(name: &str) -> Redlock {
    let nodes = (0..3).map(|number| SimNode::new(format!("{name}-{number}")));
    let nodes = nodes.inspect(|node| node.start(false));
    Redlock::builder().nodes(nodes).build().unwrap()
}

fn assert_one_line_explains_the_wait(name: &str) {
    let lines = logs::about(name);
    let [(tracing::Level::WARN, line)] = &lines[..] else {
        panic!("{lines:?}");
    };
    for words in ["started recently", "another 12 s", "`RestartGuard::Off`"] {
        assert!(line.contains(words), "{line}");
    }
}

#[tokio::test(start_paused = true)]
async fn locks_that_wait_for_the_restart_guard_log_one_line() {
    logs::keep();
    let redlock = over_fresh_nodes("awaited");
    let locks = (0..10).map(|number| redlock.lock(format!("order:{number}")).into_future());
    try_join_all(locks).await.unwrap();
    assert_one_line_explains_the_wait("awaited");
}

#[tokio::test(start_paused = true)]
async fn ready_logs_one_line_while_it_waits_for_the_restart_guard() {
    logs::keep();
    assert!(over_fresh_nodes("readied").ready(20 * SECOND).await);
    assert_one_line_explains_the_wait("readied");
}

#[tokio::test(start_paused = true)]
async fn the_error_for_a_just_started_node_mentions_restart_guard_off() {
    let error = over_fresh_nodes("tried").try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("`RestartGuard::Off`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_nested_lock_names_this_process_as_the_holder() {
    let nodes = three_nodes();
    let with_default_owner = || Redlock::builder().nodes(&nodes).build().unwrap();
    let (named, first, second) = (
        process(&nodes, 1),
        with_default_owner(),
        with_default_owner(),
    );
    for (holder, asker, expected) in [
        (&named, &named, "held by this process (process 1)"),
        (&first, &first, "held by this process ("),
        (
            &first,
            &second,
            "held by this process, or one with the same host",
        ),
        (&named, &first, "held by process 1;"),
    ] {
        let guard = holder.lock("job").await.unwrap();
        for request in [asker.try_lock("job"), asker.lock("job").wait(SECOND)] {
            let error = request.await.unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        guard.release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_multi_key_lock_says_that_one_of_the_keys_is_held() {
    let nodes = three_nodes();
    let (holder, asker) = (process(&nodes, 1), process(&nodes, 2));
    let _guard = holder.lock("invoice").await.unwrap();
    let error = asker.try_lock(["account", "invoice"]).await.unwrap_err();
    let error = error.to_string();
    assert!(
        error.starts_with("one of `account, invoice` is held"),
        "{error}"
    );
    let error = asker.try_lock("invoice").await.unwrap_err().to_string();
    assert!(error.starts_with("`invoice` is held"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_wait_that_times_out_has_each_name_once() {
    let nodes = three_nodes();
    let (holder, asker) = (process(&nodes, 1), process(&nodes, 2));
    let _guard = holder.lock(["gpu:0", "gpu:1"]).await.unwrap();
    let error = asker.lock("gpu:0").wait(SECOND).await.unwrap_err();
    let error = error.to_string();
    assert!(
        error.starts_with("timed out after 1.0s: `gpu:0` is held"),
        "{error}"
    );
    // The last attempt was for only one of the names.
    let any = asker.lock_any(["gpu:0", "gpu:1"]).wait(SECOND);
    let error = any.await.unwrap_err().to_string();
    assert!(error.contains("`gpu:0 or gpu:1`"), "{error}");

    nodes.iter().for_each(SimNode::stop);
    let error = asker.lock("job").wait(SECOND).await.unwrap_err();
    assert_eq!(error.to_string().matches("`job`").count(), 1, "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_error_of_a_reader_does_not_call_a_waiting_writer_the_holder() {
    let nodes = three_nodes();
    let _reader = process(&nodes, 1).lock_shared("data").await.unwrap();
    tokio::spawn(process(&nodes, 2).lock("data"));
    tokio::time::sleep(SECOND).await;
    let error = process(&nodes, 3).try_lock_shared("data").await;
    let error = error.unwrap_err().to_string();
    assert!(error.contains("held or awaited by process 2"), "{error}");
}
