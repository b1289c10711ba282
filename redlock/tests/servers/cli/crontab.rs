//! The crontab line of the manual runs its job once on three hosts.

use std::time::Duration;

use testkit::documents::Document;
use testkit::{Mode, Proxy, RedisServer, eventually};

use crate::support::cli::{
    Notes, assert_status, ended, output, script, stderr, stdout, unconfigured_command,
};
use crate::support::crontab::{host, host_with, retrying_host};
use crate::support::lock_keys;

/// Longer than the longest lease.
const LATE: Duration = Duration::from_secs(11);

/// Longer than the restart guard, which reads the uptime in whole seconds.
const STARTING: Duration = Duration::from_secs(14);

#[tokio::test]
async fn hosts_wait_for_servers_that_have_just_started_and_one_runs_the_job() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let notes = Notes::new();
    let hosts = [(); 3].map(|()| host(&urls, &notes, "").spawn().unwrap());
    for host in hosts {
        assert_status(&ended(host).await, 0);
    }
    assert_eq!(notes.read("runs"), "ran\n");
}

#[tokio::test]
async fn a_host_that_reaches_the_nodes_late_skips_the_job() {
    let servers = RedisServer::fleet(3).await.unwrap();
    // A host that waits for the servers says so.
    tokio::time::sleep(STARTING).await;
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let mut network = Vec::new();
    for server in &servers {
        let proxy = Proxy::start(server.addr()).await;
        proxy.set(Mode::BlackHole);
        network.push(proxy);
    }
    let far = network.iter().map(|it| format!("redis://{}", it.addr()));
    let notes = Notes::new();
    let late = host(&far.collect::<Vec<_>>(), &notes, "").spawn().unwrap();
    let punctual = [(); 2].map(|()| host(&urls, &notes, "").spawn().unwrap());
    for host in punctual {
        let output = ended(host).await;
        assert_status(&output, 0);
        assert_eq!(stderr(&output), "", "cron would send it as mail");
    }
    tokio::time::sleep(LATE).await;
    for proxy in &network {
        proxy.set(Mode::Forward);
    }
    assert_status(&ended(late).await, 0);
    assert_eq!(notes.read("runs"), "ran\n");
}

#[tokio::test]
async fn a_cron_job_does_not_run_again_elsewhere_after_its_host_crashes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let notes = Notes::new();
    // The job kills `redlock`, the parent of its watchdog, before any renewal.
    let crash = "read _ _ _ redlock _ < /proc/$PPID/stat; kill -KILL $redlock";
    let crashed = output(host(&urls, &notes, crash)).await;
    assert_eq!(crashed.status.code(), None, "{crashed:?}");
    tokio::time::sleep(LATE).await;
    for _ in 0..2 {
        assert_status(&output(host(&urls, &notes, "")).await, 0);
    }
    assert_eq!(notes.read("runs"), "ran\n");
}

#[tokio::test]
async fn run_if_held_skip_warns_when_wait_is_longer_than_at_least() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (options, warns) in [
        ("--if-held skip --at-least 5s --wait 2m", true),
        ("--if-held skip --at-least 1h --wait forever", true),
        ("--if-held skip --at-least 2m --wait 2m", false),
        ("--if-held skip --wait 2m", false),
        ("--at-least 5s --wait 2m", false),
    ] {
        let mut words: Vec<_> = options.split(' ').collect();
        let prefix = format!("--key-prefix={options}");
        words.push(&prefix);
        let ran = output(script(&servers, &words, "exit 3")).await;
        assert_status(&ran, 3);
        assert_eq!(stderr(&ran).contains("--wait is longer"), warns, "{ran:?}");
    }
}

#[tokio::test]
async fn a_job_that_hangs_one_night_is_ended_and_runs_again_the_next() {
    let server = RedisServer::start().await.unwrap();
    let notes = Notes::new();
    let seconds = [
        ("--at-least 1h", "--at-least 1s"),
        ("--max-hold 6h", "--max-hold 2s"),
    ];
    let night = |job: &str| {
        let mut host = host_with(&[server.url()], &notes, job, &seconds);
        host.env("REDLOCK_RESTART_GUARD", "off");
        output(host)
    };
    assert_status(&night(&notes.until_end()).await, 76);
    assert_status(&night("").await, 0);
    assert_eq!(notes.read("runs"), "ran\nran\n");
}

#[tokio::test]
async fn the_retry_recipe_makes_up_for_a_failure_a_hang_and_a_crash_and_stops_after_a_success() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
    let notes = Notes::new();
    let hour = |job: &str, max_hold: &str| {
        let mut host = retrying_host(&urls, &notes, job, max_hold);
        host.env("REDLOCK_RESTART_GUARD", "off");
        host
    };
    assert_status(&output(hour("exit 3", "2h")).await, 3);
    assert_status(&output(hour(&notes.until_end(), "5s")).await, 76);

    let mut crashing = hour(&notes.until_end(), "2h").spawn().unwrap();
    notes.lines("runs", 3).await;
    assert_status(&output(hour("", "2h")).await, 0);
    crashing.kill().await.unwrap();
    assert_eq!(notes.read("runs").lines().count(), 3);
    eventually(async || lock_keys(&servers).await.is_empty()).await;

    for _ in 0..3 {
        let output = output(hour("", "2h")).await;
        assert_status(&output, 0);
        assert_eq!(
            stdout(&output) + &stderr(&output),
            "",
            "cron would send it as mail"
        );
        assert_eq!(notes.read("runs").lines().count(), 4);
    }
}

#[tokio::test]
async fn the_systemd_example_and_the_help_match_the_documented_crontab_line() {
    let page = Document::read("redlock/docs/command.md");
    let crontab = &page.in_language("crontab").next().unwrap().text;
    let (_, line) = crontab.split_once("/usr/local/bin/").unwrap();
    assert!(page.in_language("ini").any(|unit| unit.text.contains(line)));
    let help = stdout(&output(unconfigured_command(&["run", "--help"])).await);
    assert!(help.contains(line), "{help}");
}
