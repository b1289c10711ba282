//! A lock name that is the key of an application's data.

use serde_json::Value;
use testkit::{RedisServer, Reply};

use crate::support::cli::{assert_status, json, manager, output, redlock, stderr, stdout};
use crate::support::command;

const DATA: &str = r#"{"rows":17}"#;

/// Three nodes, of which the first `count` have data under the key `report`.
async fn with_data(count: usize) -> Vec<RedisServer> {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers[..count] {
        command(server, &["SET", "report", DATA]).await;
    }
    servers
}

async fn has_data(server: &RedisServer) -> bool {
    command(server, &["GET", "report"]).await == Reply::from(DATA)
}

#[tokio::test]
async fn a_job_whose_name_is_data_is_refused_and_never_skipped_in_silence() {
    let servers = with_data(2).await;
    for options in [
        &["--at-least", "5s", "--if-held", "skip"][..],
        &["--wait", "0"],
        &["--wait", "0", "--json"],
        &["--wait", "forever"],
    ] {
        let args = [&["run", "report"], options, &["--", "true"]].concat();
        let refused = output(redlock(&servers, &args)).await;
        assert_status(&refused, 75);
        let said = stderr(&refused);
        assert!(said.contains("never expires"), "{said}");
        assert!(said.contains("--key-prefix"), "{said}");
        assert!(!said.contains("rows"), "{said}");
    }
    let apart = ["run", "report", "--key-prefix", "lock:", "--", "true"];
    assert_status(&output(redlock(&servers, &apart)).await, 0);
}

#[tokio::test]
async fn no_command_prints_or_deletes_data_unless_it_is_told_to() {
    for count in [1, 3] {
        let servers = with_data(count).await;
        for args in [
            &["inspect", "report"][..],
            &["inspect", "report", "--json"],
            &["release", "--force", "report"],
            &["release", "--force", "report", "--json"],
        ] {
            let done = output(redlock(&servers, args)).await;
            let is_refused = args[0] == "release" && count == 3;
            assert_status(&done, if is_refused { 75 } else { 0 });
            let said = stdout(&done) + &stderr(&done);
            assert!(!said.contains("rows"), "{said}");
            assert!(has_data(&servers[0]).await, "{args:?}");
        }
        let hidden = json(&servers, &["inspect", "report"], 0).await;
        assert_eq!(hidden["nodes"][0]["value"], Value::Null);

        let shown = output(redlock(&servers, &["inspect", "report", "--include-data"])).await;
        assert!(stdout(&shown).contains("rows"), "{}", stdout(&shown));
        json(
            &servers,
            &["release", "--force", "report", "--include-data"],
            0,
        )
        .await;
        assert!(!has_data(&servers[0]).await);
    }
}

#[tokio::test]
async fn data_on_one_node_of_three_does_not_hide_the_holder() {
    let servers = with_data(1).await;
    let _held = manager(&servers).lock("report").await.unwrap();
    let skip = ["run", "report", "--if-held", "skip", "--", "false"];
    assert_status(&output(redlock(&servers, &skip)).await, 0);
}

#[tokio::test]
async fn the_messages_of_the_library_do_not_show_data() {
    let servers = with_data(3).await;
    let redlock = manager(&servers);
    let error = redlock.try_lock("report").await.unwrap_err();
    assert!(error.is_contended());
    for said in [
        error.to_string(),
        redlock.inspect("report").await.to_string(),
    ] {
        assert!(said.contains("never expires"), "{said}");
        assert!(!said.contains("rows"), "{said}");
    }
}
