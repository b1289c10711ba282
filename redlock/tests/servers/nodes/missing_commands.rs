//! Servers that lack commands, as proxies do.

use redlock::internals::Request;
use redlock::internals::ask;
use redlock::{Node as _, RedisNode};
use testkit::RedisServer;

use crate::support::{assert_works_as_node, command, connected, scripts_run, take_many};

async fn without(commands: &[&str]) -> RedisServer {
    let rename = |builder: testkit::RedisBuilder, name: &&str| {
        builder.arg("--rename-command").arg(*name).arg("")
    };
    let builder = commands.iter().fold(RedisServer::builder(), rename);
    builder.start().await.unwrap()
}

#[tokio::test]
async fn locks_work_on_a_server_without_the_script_command() {
    assert_works_as_node(&without(&["SCRIPT"]).await).await;
}

#[tokio::test]
async fn locks_work_without_each_command_that_a_proxy_may_reject() {
    let all = ["SCRIPT", "HELLO", "SUBSCRIBE", "PUBLISH", "CLIENT"];
    for missing in all.chunks(1).chain([&all[..], &["EVAL"]]) {
        let servers = [without(missing).await];
        let (one, other) = (connected(&servers).await, connected(&servers).await);
        let guard = one.lock("job").await.unwrap();
        let waiting = tokio::spawn(other.lock("job"));
        assert!(other.try_lock("job").await.unwrap_err().is_contended());
        guard.release().await.unwrap();
        waiting.await.unwrap().unwrap().release().await.unwrap();
    }
}

#[tokio::test]
async fn a_flushed_lock_script_is_reloaded_for_a_user_denied_script_load() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let rules = ["ACL", "SETUSER", "default", "-script", "+script|flush"];
    command(&servers[0], &rules).await;
    let guard = connected(&servers).await.lock("job").await.unwrap();
    command(&servers[0], &["SCRIPT", "FLUSH"]).await;
    guard.release().await.unwrap();
    assert_eq!(servers[0].keys("job").await, Vec::<String>::new());
}

/// Waiting processes take turns by pausing only if their nodes report this.
#[tokio::test]
async fn a_node_knows_when_it_gets_no_release_notices() {
    let publishes = async |server: &RedisServer| {
        let node = RedisNode::open(&server.url()).unwrap();
        ask(&node, Request::Info { max_ttl: None }).await.unwrap();
        node.status().publishes
    };
    assert!(!publishes(&without(&["HELLO"]).await).await);
    for rule in ["+@all", "resetchannels", "-subscribe", "-publish"] {
        let server = RedisServer::start().await.unwrap();
        command(&server, &["ACL", "SETUSER", "default", rule]).await;
        assert_eq!(publishes(&server).await, rule == "+@all", "{rule}");
    }
}

/// Proxies that shard reject `HELLO`, and send a whole call to the server of its first key.
#[tokio::test]
async fn requests_share_calls_only_if_the_server_speaks_resp3_which_no_acl_can_forbid() {
    for (missing, shares_calls) in [(&["HELLO"][..], false), (&[], true)] {
        let servers = [without(missing).await];
        if shares_calls {
            command(&servers[0], &["ACL", "SETUSER", "default", "-hello"]).await;
        }
        let redlock = connected(&servers).await;
        let guards = take_many(&redlock, 1_000).await;
        let calls = scripts_run(&servers[0]).await;
        assert_eq!(calls < guards.len() as u64, shares_calls, "{calls} calls");
    }
}
