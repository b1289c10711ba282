//! What one client's `--max-ttl` does to the others.

use testkit::{RedisServer, Reply};

use crate::support::cli::{assert_status, output, redlock, script, stderr, stdout};
use crate::support::command;

#[tokio::test]
async fn inspect_release_and_preflight_do_not_store_their_max_ttl_on_the_nodes() {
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
async fn a_quarantine_error_names_another_clients_max_ttl_and_the_key_to_delete() {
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

/// Runs `true` with these options, and returns the flags between backticks in the message.
async fn advice(servers: &[RedisServer], options: &[&str], status: i32) -> Vec<String> {
    let run = output(script(servers, options, "true")).await;
    assert_status(&run, status);
    let said = stderr(&run);
    assert!(!said.contains("Builder"), "{said}");
    let flags = said.split('`').nth(1).expect(&said);
    flags.split(' ').map(str::to_owned).collect()
}

#[tokio::test]
async fn the_ttl_flags_that_run_suggests_in_its_messages_work_as_printed() {
    let servers = RedisServer::fleet(1).await.unwrap();
    // The last field has the options that stay beside the advice.
    let cases: [(&[&str], i32, usize); 5] = [
        (&["--grace", "20s"], 0, 2),
        (&["--grace", "45500ms"], 0, 2),
        (&["--grace", "20s", "--max-ttl", "1h"], 0, 4),
        (&["--ttl", "90s"], 64, 0),
        (&["--max-ttl", "2d"], 64, 2),
    ];
    for (options, status, staying) in cases {
        let advice = advice(&servers, options, status).await;
        let mut options = options[..staying].to_vec();
        options.extend(advice.iter().map(String::as_str));
        let followed = output(script(&servers, &options, "true")).await;
        assert_status(&followed, 0);
        assert_eq!(stderr(&followed), "", "{options:?}");
    }
}

#[tokio::test]
async fn max_ttl_comes_from_the_flag_or_else_from_its_environment_variable() {
    let servers = RedisServer::fleet(1).await.unwrap();
    for (options, told) in [
        (&["--ttl", "40s"], "60000"),
        (&["--max-ttl", "2m"], "120000"),
    ] {
        let mut run = script(&servers, options, "true");
        run.env("REDLOCK_MAX_TTL", "1m");
        assert_status(&output(run).await, 0);
        let stored = command(&servers[0], &["GET", "redlock:max_ttl"]).await;
        assert_eq!(stored, Reply::from(told));
    }
}
