//! Without a majority of its Sentinels, a client goes on only while a replica follows the primary.

use redlock::{LockError, Redlock};
use testkit::{RedisServer, Sentinel, SentinelGroup, eventually};

use crate::support::cli::{assert_status, stderr};
use crate::support::sentinels::{three_sentinels_of, url_of};
use crate::support::topologies::primary_and_replica;
use crate::support::users::{rules_of_the_guide, run_with_url, user};
use crate::support::{LONG_TTL, command, lock_keys, logs, renewed, unguarded};

const CUT_OFF: &str = "no replica follows it";

/// Takes and releases a lock.
async fn cycle(redlock: &Redlock) -> Result<(), LockError> {
    redlock.try_lock("job").await?.release().await.unwrap();
    Ok(())
}

fn has_noticed_no_majority(redlock: &Redlock) -> bool {
    let warnings = redlock.exclusion_warnings();
    warnings
        .iter()
        .any(|warning| warning.contains("no majority"))
}

/// Requires that every lock is granted, until the client has noticed that it has no majority, and
/// once more after that.
async fn goes_on_and_warns(redlock: &Redlock) {
    eventually(async || {
        let has_noticed = has_noticed_no_majority(redlock);
        cycle(redlock).await.unwrap();
        has_noticed
    })
    .await;
}

async fn kill_all(sentinels: &[Sentinel]) {
    for sentinel in sentinels {
        sentinel.kill().await.unwrap();
    }
}

#[tokio::test]
async fn with_a_replica_a_client_goes_on_and_warns_while_all_sentinels_are_dead_or_hung() {
    logs::keep();
    for are_dead in [true, false] {
        let [primary, _replica] = primary_and_replica().await;
        let sentinels = three_sentinels_of(&primary).await;
        user(&primary, &rules_of_the_guide()).await;
        let name = url_of(&sentinels);
        let url = name.replace("//", "//locks:secret@");
        let redlock = unguarded().nodes([url]).build().unwrap();
        let guard = redlock.lock("held").await.unwrap();
        for sentinel in &sentinels {
            let failing = if are_dead {
                sentinel.kill().await
            } else {
                sentinel.pause().await
            };
            failing.unwrap();
        }
        let has_logged = |words| {
            logs::about(&name)
                .iter()
                .any(|(_, line)| line.contains(words))
        };
        goes_on_and_warns(&redlock).await;
        eventually(async || has_logged("no majority of the Sentinels")).await;
        let warnings = redlock.preflight().await.warnings.join("\n");
        assert!(warnings.contains("no majority"), "{warnings}");
        renewed(&guard).await;

        sentinels[0].restart().await.unwrap();
        sentinels[1].restart().await.unwrap();
        eventually(async || has_logged("names a primary again")).await;
        guard.release().await.unwrap();
    }
}

#[tokio::test]
async fn without_a_sentinel_majority_run_executes_its_job_only_while_a_replica_follows() {
    let [primary, replica] = primary_and_replica().await;
    let sentinels = three_sentinels_of(&primary).await;
    let url = url_of(&sentinels);
    let run = ["run", "job", "--wait", "0", "--", "true"];
    let said = stderr(&run_with_url(&url, &run).await);
    assert_eq!(said.lines().count(), 1, "{said}");
    assert!(said.contains("the restart guard is off"), "{said}");
    sentinels[0].kill().await.unwrap();
    sentinels[1].pause().await.unwrap();
    let output = run_with_url(&url, &run).await;
    assert_status(&output, 0);
    let said = stderr(&output);
    assert!(said.contains("no majority of the Sentinels"), "{said}");

    replica.kill().await.unwrap();
    let output = run_with_url(&url, &run).await;
    assert_status(&output, 69);
    let said = stderr(&output);
    for words in ["no majority", CUT_OFF, "list only the surviving Sentinel"] {
        assert!(said.contains(words), "{said}");
    }
    assert_status(&run_with_url(&url, &["preflight"]).await, 69);
    assert_status(&run_with_url(&sentinels[2].service_url(), &run).await, 0);
}

#[tokio::test]
async fn locks_stop_without_a_sentinel_majority_and_a_replica_until_either_is_back() {
    let [primary, replica] = primary_and_replica().await;
    let sentinels = three_sentinels_of(&primary).await;
    let builder = unguarded().nodes([url_of(&sentinels)]);
    let redlock = builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap();
    let kept = redlock.lock("kept").await.unwrap();
    let released = redlock.lock("released").await.unwrap();
    let has_stopped = async || match redlock.try_lock("job").await {
        Err(error @ LockError::Unavailable { is_lasting, .. }) => {
            assert!(!is_lasting, "{error}");
            error.to_string().contains(CUT_OFF)
        }
        _ => false,
    };
    let has_resumed = async || kept.extend(LONG_TTL).await.is_ok() && cycle(&redlock).await.is_ok();

    // The primary keeps listing a frozen replica as online, with a growing lag.
    replica.pause().await.unwrap();
    kill_all(&sentinels).await;
    eventually(has_stopped).await;
    kept.extend(LONG_TTL).await.unwrap_err();
    released.release().await.unwrap();
    let servers = std::slice::from_ref(&primary);
    eventually(async || lock_keys(servers).await == ["kept"]).await;
    replica.resume().await.unwrap();
    eventually(has_resumed).await;

    replica.kill().await.unwrap();
    eventually(has_stopped).await;
    sentinels[0].restart().await.unwrap();
    sentinels[1].restart().await.unwrap();
    eventually(has_resumed).await;
}

#[tokio::test]
async fn with_fewer_than_three_sentinels_or_without_info_a_client_goes_on_without_a_replica() {
    let primary = RedisServer::start().await.unwrap();
    let sentinels = three_sentinels_of(&primary).await;
    // Sentinels find each other through the primary's channels.
    command(
        &primary,
        &["ACL", "SETUSER", "default", "resetchannels", "&redlock:*"],
    )
    .await;
    for sentinel in &sentinels {
        sentinel.command("SENTINEL RESET locks").await.unwrap();
    }
    let adding = [
        "ACL", "SETUSER", "blind", "on", ">secret", "~*", "+@all", "-info",
    ];
    command(&primary, &adding).await;
    let urls = [
        url_of(&sentinels[..1]),
        url_of(&sentinels[..2]),
        url_of(&sentinels).replace("//", "//blind:secret@"),
    ];
    let managers = urls.map(|url| unguarded().nodes([url]).build().unwrap());
    for redlock in &managers {
        cycle(redlock).await.unwrap();
    }
    kill_all(&sentinels).await;
    for redlock in &managers {
        eventually(async || has_noticed_no_majority(redlock)).await;
        cycle(redlock).await.unwrap();
    }
}

#[tokio::test]
async fn a_holder_whose_only_listed_sentinel_dies_stops_renewing_after_a_failover() {
    let group = SentinelGroup::start(1).await.unwrap();
    let builder = unguarded().nodes([url_of(&group.sentinels[..1])]);
    let redlock = builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap();
    let guard = redlock.lock("held").await.unwrap();
    group.sentinels[0].kill().await.unwrap();
    goes_on_and_warns(&redlock).await;

    // Sentinels that are cut off from the old primary promote the replica, and cannot demote it.
    command(&group.servers[1], &["REPLICAOF", "NO", "ONE"]).await;
    for sentinel in &group.sentinels[1..] {
        sentinel.pause().await.unwrap();
    }
    eventually(async || {
        let renewal = guard.extend(LONG_TTL).await;
        renewal.is_err_and(|error| error.to_string().contains(CUT_OFF))
    })
    .await;
}
