//! What one client's `--max-ttl` does to the others.

use testkit::{RedisServer, Reply};

use crate::support::cli::{assert_status, output, redlock, stderr, stdout};
use crate::support::command;

#[tokio::test]
async fn commands_that_only_look_do_not_lock_other_clients_out() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for args in [
        &["inspect", "job"][..],
        &["release", "--force", "job"],
        &["preflight"],
    ] {
        let args = [args, &["--max-ttl", "24h"]].concat();
        assert_status(&output(redlock(&servers, &args)).await, 0);
        let told = command(&servers[0], &["GET", "redlock:max_ttl"]).await;
        assert_eq!(told, Reply::Nil, "{args:?}");
    }
}

#[tokio::test]
async fn a_quarantine_by_the_max_ttl_of_another_client_says_so_and_how_to_end_it() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let long = ["run", "job", "--max-ttl", "24h", "--", "true"];
    assert_status(&output(redlock(&servers, &long)).await, 0);
    let guarded = ["--restart-guard", "max-ttl", "--max-ttl", "1s"];
    let run = |wait| {
        [
            &["run", "job", "--ttl", "1s", "--wait", wait],
            &guarded[..],
            &["--", "true"],
        ]
        .concat()
    };
    for args in [run("0"), [&["preflight"], &guarded[..]].concat()] {
        let refused = output(redlock(&servers, &args)).await;
        assert_status(&refused, 69);
        let said = stdout(&refused) + &stderr(&refused);
        assert!(
            said.contains("another client has a max_ttl of 86400s"),
            "{said}"
        );
        assert!(said.contains("delete the key redlock:max_ttl"), "{said}");
    }
    command(&servers[0], &["DEL", "redlock:max_ttl"]).await;
    assert_status(&output(redlock(&servers, &run("30s"))).await, 0);
}
