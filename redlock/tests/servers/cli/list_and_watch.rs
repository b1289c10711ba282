//! `redlock list` and `redlock watch`.

use serde_json::{Value, json};
use testkit::{Child, PATIENCE, RedisServer, eventually};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;

use crate::support::cli::{self, assert_status, ended, manager, output, redlock, stderr, stdout};
use crate::support::{command, lock_keys};

#[tokio::test]
async fn list_prints_a_line_for_each_lock_and_reports_nodes_that_are_down() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let empty = output(redlock(&servers, &["list"])).await;
    assert_status(&empty, 0);
    assert_eq!(stdout(&empty), "");

    let request = manager(&servers).lock(["order:1", "order:\n2", "cart:1"]);
    let _guard = request.owner("job 17").await.unwrap();
    eventually(|| async { lock_keys(&servers).await.len() == 9 }).await;
    servers[0].kill().await.unwrap();
    let listed = output(redlock(&servers, &["list", "order:"])).await;
    assert_status(&listed, 0);
    let text = stdout(&listed);
    let starts: Vec<_> = text
        .lines()
        .filter_map(|line| line.split("; lease ends in ").next())
        .collect();
    assert_eq!(
        starts,
        ["order:\\n2: held by job 17", "order:1: held by job 17"]
    );
    assert!(stderr(&listed).contains(&servers[0].url()), "{listed:?}");

    let object = cli::json(&servers, &["list"], 0).await;
    assert_eq!(object["locks"].as_array().unwrap().len(), 3);
    assert_eq!(object["locks"][0]["resource"], "cart:1");
    assert_eq!(object["locks"][0]["owner"], "job 17");
    assert_eq!(object["failures"][0]["cause"], "refused");

    servers[1].kill().await.unwrap();
    assert_status(&output(redlock(&servers, &["list"])).await, 69);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn list_exits_with_71_when_its_output_cannot_be_written() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let full_disk = std::fs::File::options().write(true).open("/dev/full");
    let mut list = redlock(&servers, &["list", "--json"]);
    let failed = ended(list.stdout(full_disk.unwrap()).spawn().unwrap()).await;
    assert_status(&failed, 71);
    assert!(
        stderr(&failed).contains("failed to print the result"),
        "{failed:?}"
    );
}

#[tokio::test]
async fn watch_prints_each_state_and_never_subscribes() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let mut watch = redlock(&servers, &["watch", "leader", "--json"]);
    let watch = Child::spawn(watch.as_std_mut()).unwrap();
    let state = async |word: &str| {
        let search = async {
            loop {
                let state: Value = serde_json::from_str(&watch.line().await.unwrap()).unwrap();
                if state["state"] == word {
                    return state;
                }
            }
        };
        timeout(PATIENCE, search).await.expect(word)
    };
    let free = json!({ "resource": "leader", "state": "free", "owner": null, "failures": [] });
    assert_eq!(state("free").await, free);

    let guard = manager(&servers).lock("leader").owner("ada").await.unwrap();
    assert_eq!(state("held").await["owner"], "ada");
    let channels = command(&servers[2], &["PUBSUB", "CHANNELS", "redlock:released:?*"]).await;
    assert_eq!(channels, testkit::Reply::List(Vec::new()));
    guard.release().await.unwrap();
    state("free").await;

    servers[0].kill().await.unwrap();
    servers[1].kill().await.unwrap();
    assert_eq!(state("unknown").await["owner"], Value::Null);
}

#[tokio::test]
async fn watch_hides_application_data_and_exits_when_its_output_pipe_closes() {
    let servers = RedisServer::fleet(1).await.unwrap();
    command(&servers[0], &["SET", "report", "private"]).await;
    let mut watch = redlock(&servers, &["watch", "report"]).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let first = timeout(PATIENCE, lines.next_line()).await;
    let first = first.unwrap().unwrap().unwrap();
    assert!(
        first.starts_with("report: unknown: ") && !first.contains("private"),
        "{first}"
    );
    drop(lines);
    command(&servers[0], &["DEL", "report"]).await;
    assert_status(&ended(watch).await, 0);
}

#[tokio::test]
async fn watch_and_list_reject_an_invalid_lock_name_or_prefix_with_exit_64() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let long = "x".repeat(1025);
    for args in [["watch", ""], ["watch", &long], ["list", &long]] {
        let refused = output(redlock(&servers, &args)).await;
        assert_status(&refused, 64);
        assert!(stderr(&refused).contains("1024"), "{refused:?}");
    }
}
