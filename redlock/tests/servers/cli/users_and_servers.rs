//! `preflight` passes where `run` works. A refusal ends every wait, and names its cause.

use testkit::{RedisServer, Sentinel};

use crate::support::cli::{assert_status, manager, stderr, stdout};
use crate::support::users::{
    Expected, assert_preflight_and_run, check_documented_acl_rules, check_restricted_users,
    rules_of_the_guide, run_with_url, user,
};
use crate::support::{LEFTOVER_LOCK, command, is_redis_6};

async fn server_without(command: &str) -> RedisServer {
    let builder = RedisServer::builder().arg("--rename-command");
    builder.arg(command).arg("").start().await.unwrap()
}

#[tokio::test]
async fn run_and_preflight_fail_warn_or_work_as_expected_for_each_missing_acl_rule() {
    check_documented_acl_rules(&RedisServer::start().await.unwrap()).await;
}

#[tokio::test]
async fn run_and_preflight_report_an_acl_user_who_cannot_write_the_needed_keys() {
    let server = RedisServer::start().await.unwrap();
    check_restricted_users(&server).await;
    // Read-only key patterns came with Redis 7.
    if !is_redis_6(&server).await {
        let url = user(&server, &["%R~*", "&*", "+@all"]).await;
        assert_preflight_and_run("keys to read", &url, &[], Expected::Refused("~redlock:*")).await;
    }
}

#[tokio::test]
async fn run_preflight_and_release_work_on_a_server_without_the_script_command() {
    let server = server_without("SCRIPT").await;
    assert_preflight_and_run("no SCRIPT", &server.url(), &[], Expected::Works).await;
    let _held = manager(std::slice::from_ref(&server))
        .lock("job")
        .await
        .unwrap();
    assert_status(
        &run_with_url(&server.url(), &["release", "--force", "job"]).await,
        0,
    );
    assert_eq!(server.keys("job").await, [""; 0]);
}

#[tokio::test]
async fn run_and_preflight_fail_and_name_pexpire_when_the_server_lacks_it() {
    let server = server_without("PEXPIRE").await;
    assert_preflight_and_run(
        "no PEXPIRE",
        &server.url(),
        &[],
        Expected::Refused("pexpire"),
    )
    .await;
}

#[tokio::test]
async fn run_works_and_preflight_warns_of_no_release_notices_without_resp3() {
    let server = server_without("HELLO").await;
    assert_preflight_and_run(
        "no HELLO",
        &server.url(),
        &[],
        Expected::Warns("no notices"),
    )
    .await;
}

/// A replica may be promoted, so `run` waits for it as long as it is told to.
#[tokio::test]
async fn run_and_preflight_fail_on_a_replica_and_report_its_role() {
    let servers = RedisServer::fleet(2).await.unwrap();
    let port = servers[0].port().to_string();
    command(&servers[1], &["REPLICAOF", "127.0.0.1", &port]).await;
    for args in [
        &["preflight"][..],
        &["run", "job", "--wait", "0", "--", "true"],
    ] {
        let refused = run_with_url(&servers[1].url(), args).await;
        assert_status(&refused, 69);
        let said = stdout(&refused) + &stderr(&refused);
        assert!(said.contains("replica"), "{said}");
    }
}

#[tokio::test]
async fn run_and_preflight_reject_a_plain_url_to_a_sentinel_and_print_the_right_url() {
    let primary = RedisServer::start().await.unwrap();
    let sentinel = Sentinel::of(&primary).await.unwrap();
    let advice = format!(
        "is a Sentinel, which holds no locks; write {}",
        sentinel.service_url()
    );
    assert_preflight_and_run("Sentinel", &sentinel.url(), &[], Expected::Refused(&advice)).await;
}

#[tokio::test]
async fn preflight_consistently_rejects_a_plain_url_to_one_shard_of_a_cluster() {
    let cluster = testkit::RedisCluster::start().await.unwrap();
    let shards = cluster.shards();
    // The slot of `job` is 2906, and that of `{a}` is 15495.
    let url = shards[2].url();
    let cause = &format!(
        "only one part of a cluster; write redis+cluster://{}",
        shards[2].addr()
    );
    assert_preflight_and_run("a shard", &url, &[], Expected::Refused(cause)).await;
    let own_slot = ["--key-prefix", "{a}", "--remember-tokens", "24h"];
    assert_preflight_and_run("its own slot", &url, &own_slot, Expected::Works).await;

    let blind = user(&shards[2], &["~*", "&*", "+@all", "-info"]).await;
    for url in [url, blind] {
        let first = stdout(&run_with_url(&url, &["preflight"]).await);
        assert!(first.contains(cause), "{first}");
        for _ in 0..10 {
            let again = run_with_url(&url, &["preflight"]).await;
            assert_status(&again, 69);
            assert_eq!(stdout(&again), first);
        }
    }
}

#[tokio::test]
async fn a_user_who_may_load_scripts_but_not_run_eval_can_release_by_force() {
    let server = RedisServer::start().await.unwrap();
    let mut rules = rules_of_the_guide();
    rules.extend(["-eval".to_owned(), "+script|load".to_owned()]);
    let url = user(&server, &rules).await;
    command(&server, &["SET", "job", LEFTOVER_LOCK, "EX", "600"]).await;
    assert_status(&run_with_url(&url, &["release", "--force", "job"]).await, 0);
    assert_eq!(server.keys("job").await, [""; 0]);
}

#[tokio::test]
async fn preflight_passes_with_a_warning_for_a_user_who_may_lock_only_some_names() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &["~app:*", "~redlock:*", "&*", "+@all"]).await;
    assert_status(
        &run_with_url(&url, &["run", "app:j", "--", "true"]).await,
        0,
    );
    assert_status(&run_with_url(&url, &["run", "job", "--", "true"]).await, 69);

    let passed = run_with_url(&url, &["preflight"]).await;
    assert_status(&passed, 0);
    let said = stdout(&passed);
    assert!(said.starts_with("the only node votes\nwarning:"), "{said}");
    assert!(said.contains("key prefix"), "{said}");

    let json = stdout(&run_with_url(&url, &["preflight", "--json"]).await);
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["quorum"], true);
    assert_eq!(json["nodes"][0]["votes"], true);
}

#[tokio::test]
async fn preflight_fails_for_a_prefix_that_the_user_may_not_use() {
    let server = RedisServer::start().await.unwrap();
    let url = user(&server, &["~app:*", "~redlock:*", "&*", "+@all"]).await;
    let refused = run_with_url(&url, &["preflight", "--key-prefix", "other:"]).await;
    assert_status(&refused, 69);
    let said = stdout(&refused) + &stderr(&refused);
    assert!(!said.contains("no lock can be taken"), "{said}");
    assert!(said.contains("--key-prefix"), "{said}");
}
