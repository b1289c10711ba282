//! What the command says about the key or the server that is in its way.

use serde_json::{Value, json};
use testkit::{RedisCluster, RedisServer, Sentinel, eventually};

use crate::support::cli::{assert_status, manager, output, redlock, script, stderr, stdout};
use crate::support::secrets::ENDS;
use crate::support::users::{run_with_url, user};
use crate::support::{LEFTOVER_LOCK, command, lock_keys};

const PROGRAM: &str = env!("CARGO_BIN_EXE_redlock");
const OUTER_RUN: &str = "an outer `redlock run` has locked `x` too";

/// Runs the command with `line`, in which `REDLOCK` stands for a nested `redlock run`. Returns its
/// standard error.
async fn said(servers: &[RedisServer], line: &str, status: i32) -> String {
    let words = line.split(' ').flat_map(|word| match word {
        "REDLOCK" => vec![PROGRAM, "run"],
        word => vec![word],
    });
    let output = output(redlock(servers, &Vec::from_iter(words))).await;
    assert_status(&output, status);
    stderr(&output)
}

#[tokio::test]
async fn a_nested_run_warns_if_an_outer_run_holds_its_name() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (line, status) in [
        ("run x -- REDLOCK x --if-held skip -- false", 0),
        ("run x -- REDLOCK x --wait 0 -- true", 75),
        ("run w x -- REDLOCK x y --wait 0 -- true", 75),
        ("run x -- REDLOCK y -- REDLOCK x --if-held skip -- false", 0),
        ("run x --shared -- REDLOCK x --wait 0 -- true", 75),
    ] {
        let said = said(&servers, line, status).await;
        assert!(said.contains(OUTER_RUN), "{line}: {said}");
    }
    let said = said(&servers, "run x -- REDLOCK x --wait 4s -- true", 75).await;
    let hints = said.lines().filter(|line| line.contains(OUTER_RUN));
    assert_eq!(hints.count(), 2, "while it waits, and at the end: {said}");
}

#[tokio::test]
async fn a_nested_reader_warns_if_a_writer_waits_for_the_outer_run() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (outer, writer) = (manager(&servers), manager(&servers));
    let _held = outer.lock_shared(["w", "x", "y"]).await.unwrap();
    let helpers = async {
        eventually(async || {
            outer.try_lock_shared("w").await.is_err() && outer.try_lock_shared("x").await.is_err()
        })
        .await;
        for (line, status, warnings) in [
            ("run x --shared --if-held skip -- false", 0, 1),
            ("run x --shared --wait 100ms -- true", 75, 1),
            ("run y --shared -- true", 0, 0),
            ("run w --shared --if-held skip -- false", 0, 0),
            ("run x --shared --key-prefix other: -- true", 0, 0),
        ] {
            let mut helper = redlock(&servers, &Vec::from_iter(line.split(' ')));
            helper.env("REDLOCK_RESOURCE", "x\ny");
            let output = output(helper).await;
            assert_status(&output, status);
            let said = stderr(&output);
            assert_eq!(said.matches(OUTER_RUN).count(), warnings, "{line}: {said}");
        }
    };
    tokio::select! {
        () = helpers => {}
        ended = writer.lock(["w", "x"]).wait(None) => panic!("{ended:?}"),
    }
}

#[tokio::test]
async fn a_nested_run_that_can_get_its_lock_does_not_warn() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for line in [
        "run x -- REDLOCK y -- true",
        "run x -- REDLOCK x --key-prefix other: -- true",
        "run x --shared -- REDLOCK x --shared -- true",
        "run x --slots 2 -- REDLOCK x --slots 2 -- true",
    ] {
        assert_eq!(said(&servers, line, 0).await, "", "{line}");
    }
}

#[tokio::test]
async fn a_nested_reader_that_waits_for_another_holder_is_not_told_that_it_cannot_succeed() {
    let servers = RedisServer::fleet(1).await.unwrap();
    command(&servers[0], &["SET", "other:x", LEFTOVER_LOCK, "PX", "700"]).await;
    let line = "run x --shared -- REDLOCK x --shared --key-prefix other: --quiet -- true";
    assert_eq!(said(&servers, line, 0).await, "");
}

#[tokio::test]
async fn a_run_with_several_names_says_which_one_is_held() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let holder = manager(&servers);
    let _invoice = holder.lock("invoice").await.unwrap();
    let _readers = holder.lock_shared("catalog").await.unwrap();
    for names in ["account invoice", "catalog invoice --shared"] {
        let at_once = said(&servers, &format!("run {names} --wait 0 -- true"), 75).await;
        assert!(
            at_once.starts_with("redlock: `invoice` is held"),
            "{at_once}"
        );
        for (options, status) in [("--wait 0", 75), ("--if-held skip", 0)] {
            let line = format!("run {names} {options} --json -- true");
            let event: Value = said(&servers, &line, status).await.trim().parse().unwrap();
            assert_eq!(event["held"], json!(["invoice"]), "{event}");
        }
    }
    let waited = said(&servers, "run account invoice --wait 4s -- true", 75).await;
    assert!(waited.contains("waiting for `invoice`"), "{waited}");
    assert!(waited.contains(": `invoice` is held"), "{waited}");
}

#[tokio::test]
async fn errors_about_a_foreign_key_warn_that_it_may_be_another_librarys_lock() {
    let servers = RedisServer::fleet(1).await.unwrap();
    command(&servers[0], &["SET", "lasting", "theirs"]).await;
    command(&servers[0], &["HSET", "hash", "theirs", "1"]).await;
    for (line, status) in [
        ("run lasting --wait 0 -- true", 75),
        ("run hash --wait 0 -- true", 69),
        ("release --force lasting", 75),
    ] {
        let said = said(&servers, line, status).await;
        assert!(said.contains("another library's lock"), "{said}");
        assert!(said.contains("would break mutual exclusion"), "{said}");
    }
    let inspected = stdout(&output(redlock(&servers, &["inspect", "lasting"])).await);
    let error = manager(&servers).try_lock("lasting").await.unwrap_err();
    assert!(inspected.contains("another library's lock"), "{inspected}");
    let said = error.to_string();
    assert!(said.contains("lock of another library"), "{said}");
}

#[tokio::test]
async fn the_error_for_a_freshly_started_node_suggests_restart_guard_off() {
    let servers = RedisServer::fleet(1).await.unwrap();
    // The name is part of the message, and must come out unchanged.
    for wait in ["0", "100ms"] {
        let line = format!("run RestartGuard::Off --restart-guard 600 --wait {wait} -- true");
        let said = said(&servers, &line, 69).await;
        assert!(said.contains("granted `RestartGuard::Off`"), "{said}");
        assert!(said.contains("`--restart-guard off` skips"), "{said}");
    }
}

#[tokio::test]
async fn run_and_preflight_warn_of_an_ignored_url_parameter() {
    let server = RedisServer::start().await.unwrap();
    let url = server.url() + "?socket_timeout=5";
    let run = run_with_url(&url, &["run", "job", "--", "true"]).await;
    assert_status(&run, 0);
    assert!(stderr(&run).contains("are ignored (number 1)"), "{run:?}");
    let preflight = run_with_url(&url, &["preflight", "--strict"]).await;
    assert_status(&preflight, 69);
    assert!(
        stdout(&preflight).contains("are ignored (number 1)"),
        "{preflight:?}"
    );
}

#[tokio::test]
async fn a_plain_url_to_a_sentinel_suggests_the_sentinel_scheme_even_if_login_fails() {
    let password = ENDS.concat();
    let open = Sentinel::start("").await.unwrap();
    let guarded = Sentinel::start(&format!("requirepass {password}"))
        .await
        .unwrap();
    for (login, sentinel, rest) in [
        ("", &open, "/1?master_name=locks"),
        ("", &guarded, ""),
        (&format!(":{password}@"), &guarded, "/2"),
    ] {
        let url = format!("redis://{login}{}{rest}", sentinel.addr());
        let run = run_with_url(&url, &["run", "job", "--", "true"]).await;
        assert_status(&run, 69);
        let said = stderr(&run);
        let ours = format!("write redis+sentinel://{}/SERVICE", sentinel.addr());
        assert!(said.contains(&ours), "{url}: {said}");
        assert!(
            !said.contains("with args") && !said.contains(&password),
            "{said}"
        );
    }
}

#[tokio::test]
async fn preflight_notices_one_cluster_that_is_listed_three_times() {
    let cluster = RedisCluster::start().await.unwrap();
    let url = |shard: &RedisServer| format!("redis+cluster://{}", shard.addr());
    let urls: Vec<_> = cluster.shards().iter().map(url).collect();
    let preflight = run_with_url(&urls.join(","), &["preflight"]).await;
    assert_status(&preflight, 69);
    let said = stdout(&preflight);
    assert_eq!(said.matches("the same server as").count(), 2, "{said}");
    assert_eq!(lock_keys(cluster.shards()).await, [""; 0]);
}

#[tokio::test]
async fn preflight_detects_duplicate_servers_even_without_the_info_permission() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let mut urls = Vec::new();
    for server in &servers {
        urls.push(user(server, &["~*", "&*", "+@all", "-info"]).await);
    }
    let distinct = stdout(&run_with_url(&urls.join(","), &["preflight"]).await);
    assert!(distinct.starts_with("all 3 nodes vote"), "{distinct}");
    urls[2] = urls[0].replace("127.0.0.1", "localhost");
    for first in [urls[0].clone(), servers[0].url()] {
        urls[0] = first;
        let twice = stdout(&run_with_url(&urls.join(","), &["preflight"]).await);
        assert!(twice.contains("the same server as"), "{twice}");
    }
}

/// With a node down, a waiting request is lost at the first rejection, which shows no quorum.
#[tokio::test]
async fn a_run_whose_wait_is_over_names_the_holder_although_a_node_is_down() {
    let servers = RedisServer::fleet(3).await.unwrap();
    servers[2].kill().await.unwrap();
    let request = manager(&servers).lock("job").owner("the leader");
    let _guard = request.await.unwrap();
    let output = output(script(&servers, &["--wait", "100ms"], "true")).await;
    assert_status(&output, 75);
    let message = stderr(&output);
    assert!(message.contains("is held by the leader"), "{message}");
}
