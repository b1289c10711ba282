//! Clients of the last release and of the present version on one name. `cargo xtask beside` builds
//! the release, and runs these tests.

use std::assert_matches;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use releases::locks::{self, Holder};
use releases::programs;
use testkit::{Mode, PATIENCE, Proxy, RedisCluster, RedisServer, Reply, eventually};
use tokio::time::timeout;

use super::{manager, program};
use crate::support::accidents::client;
use crate::support::cli::{Notes, assert_status, output};
use crate::support::counters::{MINUTE, counters, let_time_pass, token_of};
use crate::support::{SECOND, command, crontab, millis};

async fn nodes() -> anyhow::Result<(Vec<RedisServer>, Vec<String>)> {
    let servers = RedisServer::fleet(3).await?;
    let urls = servers.iter().map(RedisServer::url).collect();
    Ok((servers, urls))
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn jobs_of_an_old_and_the_current_version_never_overlap_and_tokens_grow() -> anyhow::Result<()>
{
    // The third node is healthy, distant or hung.
    for mode in [Mode::Forward, Mode::Delay(millis(40)), Mode::BlackHole] {
        let (servers, mut urls) = nodes().await?;
        let network = Proxy::start(servers[2].addr()).await;
        network.set(mode);
        urls[2] = format!("redis://{}", network.addr());
        assert_versions_take_turns(&urls, ["off"; 2]).await?;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn an_old_and_the_current_version_take_turns_on_a_cluster() -> anyhow::Result<()> {
    let (three, one) = tokio::try_join!(RedisCluster::start(), RedisCluster::of_one_shard())?;
    assert_versions_take_turns(&[three.url()], ["off", "max-ttl"]).await?;
    assert_versions_take_turns(&one.urls(), ["max-ttl"; 2]).await
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn the_current_version_keeps_the_marker_of_an_old_one() -> anyhow::Result<()> {
    let server = RedisServer::start().await?;
    let urls = [server.url()];
    let marker = || command(&server, &["GET", "redlock:fence:marker:0"]);
    let mut run = locks::command(&programs::of_release("redlock")?, &urls);
    run.args("run job --restart-guard max-ttl -- true".split(' '));
    assert_status(&programs::output(run).await?, 0);
    let written = marker().await;
    assert_ne!(written, Reply::Nil);
    // The uptime is in whole seconds, so a new client's guard can last a little longer.
    let current = client(&urls[0]);
    current
        .lock("job")
        .wait(3 * SECOND)
        .await?
        .release()
        .await?;
    assert_versions_take_turns(&urls, ["max-ttl"; 2]).await?;
    assert_eq!(marker().await, written);
    Ok(())
}

/// `guards` has the restart guards of the old and of the current version.
async fn assert_versions_take_turns(urls: &[String], guards: [&str; 2]) -> anyhow::Result<()> {
    const JOB: &str = "echo $REDLOCK_FENCE >>jobs; sleep 0.02; echo $REDLOCK_FENCE >>jobs";
    let folder = tempfile::tempdir()?;
    let versions = [programs::of_release("redlock")?, program().to_owned()];
    let host = async |number: usize| {
        for _ in 0..10 {
            let mut run = locks::command(&versions[number % 2], urls);
            run.env("REDLOCK_RESTART_GUARD", guards[number % 2]);
            run.args(["run", "-r", "job", "--wait", "50s", "--", "sh", "-c", JOB]);
            run.current_dir(&folder);
            let output = programs::output(run).await?;
            assert!(output.status.success(), "{output:?}");
        }
        anyhow::Ok(())
    };
    try_join_all((0..4).map(host)).await?;

    let jobs = std::fs::read_to_string(folder.path().join("jobs"))?;
    let tokens: Vec<u64> = jobs.lines().map(str::parse).collect::<Result<_, _>>()?;
    assert_eq!(tokens.len(), 80);
    assert!(tokens.chunks(2).all(|job| job[0] == job[1]), "{jobs}");
    assert!(tokens.chunks(2).is_sorted_by(|a, b| a[0] < b[0]), "{jobs}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn tokens_grow_while_old_and_current_versions_alternate_and_counters_expire()
-> anyhow::Result<()> {
    let (servers, urls) = nodes().await?;
    let (old, present) = (programs::of_release("redlock")?, manager(&urls));
    let mut tokens = Vec::new();
    for turn in 0..6 {
        let holder = Holder::exclusive(&old, &urls, "job")?;
        tokens.push(holder.token().await?);
        holder.release().await;
        tokens.push(token_of(&present, "job").await);
        assert!(present.close(PATIENCE).await);
        if turn % 2 == 1 {
            let mut left = 0;
            for server in &servers {
                let_time_pass(server, 2 * MINUTE).await;
                left += counters(server).await;
            }
            assert!(left <= 1, "a quorum has made the release's counter short");
        }
    }
    assert!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn old_and_current_versions_use_the_same_pubsub_channel_for_lock_releases()
-> anyhow::Result<()> {
    const CHANNEL: &str = "redlock:released:job";
    // With several nodes, a holder's quorum might not include the node to which this test listens.
    let server = RedisServer::start().await?;
    let urls = [server.url()];
    let (old, present) = (programs::of_release("redlock")?, manager(&urls));
    let mut notices = redis::Client::open(&*urls[0])?.get_async_pubsub().await?;
    notices.subscribe(CHANNEL).await?;
    let mut notices = notices.into_on_message();
    let mut next_notice = async || {
        let notice = timeout(PATIENCE, notices.next()).await?;
        anyhow::Ok(notice.context("no notice")?.get_payload::<String>()?)
    };
    // This test is one of the listeners.
    let until_listeners = async |count| {
        let expected = Reply::List(vec![CHANNEL.into(), Reply::Int(count)]);
        let listeners = || command(&server, &["PUBSUB", "NUMSUB", CHANNEL]);
        eventually(async || listeners().await == expected).await;
    };

    let first = present.lock("job").owner("present").await?;
    let first_token = first.fence().get();
    let second = Holder::exclusive(&old, &urls, "job")?;
    until_listeners(2).await;
    first.release().await?;
    assert!(next_notice().await?.starts_with("present:"));
    let second_token = second.token().await?;
    until_listeners(1).await;

    let third = tokio::spawn(present.lock("job").owner("present").wait(60 * SECOND));
    until_listeners(2).await;
    second.release().await;
    let notice = next_notice().await?;
    // A notice has the lock's value, which begins with the owner.
    assert!(notice.starts_with("release:"), "{notice}");
    let third_token = third.await??.fence().get();
    assert!(first_token < second_token && second_token < third_token);
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn readers_and_writers_of_different_versions_exclude_each_other() -> anyhow::Result<()> {
    let (_servers, urls) = nodes().await?;
    let (old, present) = (programs::of_release("redlock")?, manager(&urls));
    let old_writer_gets = async |name| {
        let mut run = locks::command(&old, &urls);
        run.args(["run", "-r", name, "--wait", "0", "--", "true"]);
        let status = programs::output(run).await?.status.code();
        assert_matches!(status, Some(0 | 75));
        anyhow::Ok(status == Some(0))
    };

    let writer = Holder::exclusive(&old, &urls, "written")?;
    let token = writer.token().await?;
    let refused = present.lock_shared("written").wait(Duration::ZERO).await;
    assert!(refused.unwrap_err().is_contended());
    writer.release().await;
    let reader = present.lock_shared("written").await?;
    assert!(reader.fence().get() > token);
    assert!(!old_writer_gets("written").await?);

    for is_release_last in [true, false] {
        let name = if is_release_last { "read-1" } else { "read-2" };
        let old_reader = Holder::shared(&old, &urls, name)?;
        old_reader.token().await?;
        let new = present.lock_shared(name).await?;
        // Each version renews its own entry, and keeps that of the other.
        new.extend(Duration::from_secs(10)).await?;
        let is_read = async || {
            let is_refused = manager(&urls)
                .try_lock(name)
                .await
                .is_err_and(|it| it.is_contended());
            anyhow::Ok(is_refused && !old_writer_gets(name).await?)
        };
        if is_release_last {
            new.release().await?;
            assert!(is_read().await?);
            old_reader.release().await;
        } else {
            old_reader.release().await;
            assert!(is_read().await?);
            new.release().await?;
        }
        manager(&urls).lock(name).await?.release().await?;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs the build of a release: cargo xtask beside"]
async fn a_nightly_job_runs_once_across_hosts_of_an_old_and_the_current_version()
-> anyhow::Result<()> {
    let release = programs::of_release("redlock")?;
    for is_release_first in [true, false] {
        let (servers, urls) = nodes().await?;
        let notes = Notes::new();
        let old_host = async || {
            let mut run = locks::command(&release, &urls);
            run.args("run -r report --at-least 5s --if-held skip --wait 2m --".split(' '));
            run.args(["sh", "-c", &format!("echo ran >> {}", notes.quoted("runs"))]);
            assert_status(&programs::output(run).await?, 0);
            anyhow::Ok(())
        };
        if is_release_first {
            old_host().await?;
        }
        let mut new_host = crontab::host(&urls, &notes, "");
        // A wait for the new servers would outlast the five seconds of the old host.
        new_host.env("REDLOCK_RESTART_GUARD", "off");
        assert_status(&output(new_host).await, 0);
        if !is_release_first {
            // Longer than any lease.
            tokio::time::sleep(Duration::from_secs(11)).await;
            old_host().await?;
        }
        old_host().await?;
        assert_eq!(notes.read("runs"), "ran\n");
        // A longer time would keep restarted nodes out for the clients of the release too.
        let told = servers[0].command(&["GET", "redlock:max_ttl"]).await?;
        assert_eq!(told, "10000".into());
    }
    Ok(())
}
