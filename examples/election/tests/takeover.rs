//! Candidates, each a process: their leaders are killed, deposed or stopped.

use std::process::Stdio;

use testkit::{PATIENCE, RedisServer};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// Starts a candidate, and forwards every line that it prints.
fn start(name: &'static str, nodes: &str, lines: UnboundedSender<(&'static str, String)>) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_election"));
    command
        .arg(name)
        .env("REDLOCK_NODES", nodes)
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let mut child = command.spawn().unwrap();
    let mut printed = BufReader::new(child.stdout.take().unwrap()).lines();
    tokio::spawn(async move {
        while let Ok(Some(line)) = printed.next_line().await {
            let _ = lines.send((name, line));
        }
    });
    child
}

/// Reads until there is a new leader and `followers` others know it. Returns its name and its
/// token.
async fn elected(
    lines: &mut UnboundedReceiver<(&'static str, String)>,
    followers: usize,
) -> (&'static str, u64) {
    let (mut leader, mut told) = (None, Vec::new());
    let reading = async {
        while leader.is_none_or(|(leader, _)| {
            told.iter().filter(|told| **told == leader).count() < followers
        }) {
            let (from, line) = lines.recv().await.unwrap();
            println!("{from}: {line}");
            if let Some((_, token)) = line.split_once("lead with the token ") {
                assert_eq!(
                    leader.replace((from, token.parse().unwrap())),
                    None,
                    "two leaders"
                );
            } else if line.starts_with("I no longer lead") {
                leader.take_if(|(leader, _)| *leader == from);
            } else if let Some(name) = line.strip_suffix(" leads").filter(|name| *name != from) {
                told.push(name.to_owned());
            }
        }
    };
    tokio::time::timeout(PATIENCE, reading).await.unwrap();
    leader.unwrap()
}

#[tokio::test]
async fn when_a_leader_is_killed_the_next_one_leads_and_the_others_are_told() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let nodes = servers
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",");
    let (sender, mut lines) = unbounded_channel();
    let mut candidates =
        ["ada", "ben", "cleo"].map(|name| (name, start(name, &nodes, sender.clone())));
    let mut last = 0;
    for followers in [2, 1, 0] {
        let (leader, token) = elected(&mut lines, followers).await;
        assert!(token > last, "{token} after {last}");
        last = token;
        let (_, process) = candidates
            .iter_mut()
            .find(|(name, _)| *name == leader)
            .unwrap();
        process.kill().await.unwrap();
    }
}

/// Reads up to the next line that begins with `start`.
async fn said(lines: &mut UnboundedReceiver<(&'static str, String)>, start: &str) {
    let reading = async { while !lines.recv().await.unwrap().1.starts_with(start) {} };
    let within_a_minute = tokio::time::timeout(PATIENCE, reading);
    within_a_minute.await.expect(start);
}

#[tokio::test]
async fn a_deposed_leader_campaigns_again_and_an_outage_reports_the_leader_as_unknown() {
    let server = RedisServer::start().await.unwrap();
    let (sender, mut lines) = unbounded_channel();
    let _candidate = start("ada", &server.url(), sender.clone());
    said(&mut lines, "I am ada").await;
    server.command(&["DEL", "leader"]).await.unwrap();
    said(&mut lines, "I no longer lead").await;
    said(&mut lines, "I am ada").await;
    server.pause().await.unwrap();
    let _follower = start("ben", &server.url(), sender);
    said(&mut lines, "the leader is unknown").await;
}

#[tokio::test]
async fn a_leader_finishes_its_work_after_ctrl_c_and_the_next_one_leads() {
    let server = RedisServer::start().await.unwrap();
    let (sender, mut lines) = unbounded_channel();
    let mut leader = start("ada", &server.url(), sender);
    said(&mut lines, "I am ada").await;
    let (other_sender, mut other_lines) = unbounded_channel();
    let _follower = start("ben", &server.url(), other_sender);
    said(&mut other_lines, "ada leads").await;

    let id = leader.id().unwrap().to_string();
    let interrupt = Command::new("kill").args(["-INT", &id]).status();
    assert!(interrupt.await.unwrap().success());
    said(&mut lines, "I finish my work").await;
    assert!(leader.wait().await.unwrap().success());
    said(&mut other_lines, "I am ben").await;
}
