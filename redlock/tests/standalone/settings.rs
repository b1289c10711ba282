//! Every mistake in the settings has its own error, with the invalid value.

use std::assert_matches;
use std::time::Duration;

use redlock::{Builder, ConfigError, LockError, RedisNode, Redlock, SimNode, TtlProblem};

use crate::support::{SECOND, millis};

fn one() -> Builder {
    Redlock::builder().node(SimNode::new("one"))
}

fn refusal(builder: Builder) -> ConfigError {
    builder.build().expect_err("it is refused")
}

#[test]
fn a_builder_without_nodes_is_rejected() {
    assert_eq!(refusal(Redlock::builder()), ConfigError::NoNodes);
    assert_eq!(
        refusal(Redlock::builder().nodes(Vec::<String>::new())),
        ConfigError::NoNodes
    );
}

#[test]
fn a_duplicate_node_is_rejected_even_with_a_different_user() {
    let twice = [
        "redis://10.0.0.1:7000",
        "redis://10.0.0.2",
        "redis://me:pw@10.0.0.1:7000/2",
    ];
    let error = refusal(Redlock::builder().nodes(twice));
    let (first, second) = (
        "redis://10.0.0.1:7000".to_owned(),
        "redis://10.0.0.1:7000".to_owned(),
    );
    assert_eq!(error, ConfigError::DuplicateNode { first, second });
    assert_eq!(
        refusal(Redlock::builder().nodes([twice.join(",")])),
        error,
        "one text may have several URLs"
    );
    let error = refusal(one().node(SimNode::new("one")));
    assert_matches!(error, ConfigError::DuplicateNode { .. }, "{error}");
}

#[test]
fn the_error_for_an_invalid_url_gives_its_position_instead_of_its_text() {
    let error = refusal(Redlock::builder().nodes(["redis://me:s3cret@host:port"]));
    assert_matches!(&error, ConfigError::InvalidUrl { url, .. } if url == "URL 1 of 1");
    assert!(
        !format!("{error} {error:?}").contains("s3cret"),
        "{error:?}"
    );
}

#[test]
fn an_invalid_ttl_or_max_ttl_is_rejected_by_the_builder() {
    let zero = refusal(one().ttl(Duration::ZERO));
    let problem = TtlProblem::NotAboveDrift { drift: millis(2) };
    assert_eq!(
        zero,
        ConfigError::InvalidTtl {
            ttl: Duration::ZERO,
            problem
        }
    );
    let drift = refusal(one().ttl(millis(2)));
    assert_matches!(drift, ConfigError::InvalidTtl { ttl, .. } if ttl == millis(2));
    let below = refusal(one().ttl(10 * SECOND).max_ttl(9 * SECOND));
    let (max_ttl, ttl) = (9 * SECOND, 10 * SECOND);
    assert_eq!(below, ConfigError::MaxTtlBelowTtl { max_ttl, ttl });
    let long = refusal(one().max_ttl(Duration::MAX));
    assert_matches!(long, ConfigError::MaxTtlTooLong { .. }, "{long}");
}

#[tokio::test]
async fn the_error_for_a_ttl_above_the_default_limit_names_max_ttl() {
    let error = refusal(one().ttl(60 * SECOND)).to_string();
    assert!(error.contains("Builder::max_ttl"), "{error}");
    let error = one()
        .build()
        .unwrap()
        .try_lock("job")
        .ttl(60 * SECOND)
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("Builder::max_ttl"), "{error}");
    let _guard = one()
        .ttl(60 * SECOND)
        .max_ttl(60 * SECOND)
        .build()
        .unwrap()
        .try_lock("job")
        .await
        .unwrap();
}

#[test]
fn an_invalid_drift_factor_timeout_max_hold_owner_or_key_prefix_is_rejected() {
    for factor in [-0.1, 0.6, f64::NAN, f64::INFINITY] {
        let error = refusal(one().drift_factor(factor));
        assert_matches!(error, ConfigError::InvalidDriftFactor { .. }, "{error}");
    }
    let error = refusal(one().node_timeout(Duration::ZERO));
    assert_eq!(
        error,
        ConfigError::InvalidNodeTimeout {
            timeout: Duration::ZERO
        }
    );
    assert_eq!(
        refusal(one().max_hold(Duration::ZERO)),
        ConfigError::InvalidMaxHold
    );
    for owner in ["line\nbreak", "é", &"x".repeat(129)] {
        let error = refusal(one().owner(owner));
        assert_matches!(error, ConfigError::InvalidOwner { .. }, "{error}");
    }
    let error = refusal(one().key_prefix("redlock:fence:"));
    assert_matches!(error, ConfigError::InvalidKeyPrefix { .. }, "{error}");
}

#[test]
fn a_manager_builds_without_a_runtime_or_a_reachable_node() {
    let redlock = Redlock::builder()
        .nodes(["redis://me:s3cret@192.0.2.1:1"])
        .build()
        .unwrap();
    assert!(!format!("{redlock:?}").contains("s3cret"));
}

#[tokio::test]
async fn reserved_internal_keys_cannot_be_locked() {
    let redlock = Redlock::builder()
        .node(redlock::SimNode::new("one"))
        .build()
        .unwrap();
    for name in ["redlock:max_ttl", "redlock:fence:{a}", "redlock:wanted:a"] {
        let refused = redlock.try_lock(name).await;
        assert_matches!(
            refused,
            Err(LockError::InvalidResource { .. }),
            "{name}: {refused:?}"
        );
    }
}

#[test]
fn the_callers_own_cluster_client_needs_the_restart_guard_to_be_off() {
    let connect = || async {
        redis::cluster::ClusterClient::new(vec!["redis://[::1]"])?
            .get_async_connection()
            .await
    };
    let error = Redlock::builder()
        .node(RedisNode::from_cluster_factory("cluster", connect))
        .build()
        .unwrap_err();
    assert_eq!(
        error,
        ConfigError::HiddenRestarts {
            node: "cluster".to_owned()
        }
    );
}

#[tokio::test(start_paused = true)]
async fn duration_max_in_the_settings_crashes_no_task_of_the_manager() {
    let never = Duration::MAX;
    let node = SimNode::new("a").over(redlock::SimNetwork::new(), 1);
    let builder = Redlock::builder().node(node).node_timeout(never);
    let builder = builder.wait(never).remember_tokens(never);
    let redlock = builder.build().unwrap();
    assert!(redlock.ready(never).await);
    let request = redlock.lock("job").max_hold(never).renew(false);
    let guard = request.await.unwrap();
    let metrics = tokio::runtime::Handle::current().metrics();
    let tasks = metrics.num_alive_tasks();
    // The connection checks itself meanwhile.
    tokio::time::sleep(guard.validity() * 3 / 4).await;
    assert_eq!(metrics.num_alive_tasks(), tasks);
    guard.release().await.unwrap();
    assert!(redlock.preflight().await.has_quorum());
    assert!(redlock.list("").await.is_ok());
    assert!(redlock.close(never).await);
}
