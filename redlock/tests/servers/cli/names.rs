//! Lock names that are really something else, are too long together, or hold control characters.

use testkit::RedisServer;

use crate::support::cli::{assert_status, manager, output, redlock, stderr, stdout};
use crate::support::command;

#[tokio::test]
async fn an_address_after_the_nodes_is_rejected_if_the_run_has_another_name() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let run = async |line: &str| {
        let line = format!("run {} -- true", line.replace("URL", &servers[0].url()));
        output(redlock(&servers, &Vec::from_iter(line.split(' ')))).await
    };
    for mistake in [
        "job --nodes URL 127.0.0.1:6380 127.0.0.1:6381",
        "--nodes=URL 127.0.0.2 job",
        "--nodes URL [::1]:6380,[::1]:6381 -r job",
        "job --nodes URL localhost:6380",
        "job --nodes URL :secret@redis-2.example:6379/3",
    ] {
        let rejected = run(mistake).await;
        assert_status(&rejected, 64);
        let said = stderr(&rejected);
        assert!(
            said.contains("with commas") && !said.contains("secret"),
            "{said}"
        );
    }
    assert_eq!(servers[0].keys("*").await, [""; 0]);
    for meant in [
        "--nodes URL 10.0.0.7:5432",
        "10.0.0.7:5432 job --nodes URL",
        "job --nodes URL -r 10.0.0.7",
        "--nodes URL order:42 backup.sh",
        "--nodes URL backup.sh order:42",
    ] {
        assert_status(&run(meant).await, 0);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn names_that_do_not_fit_the_commands_environment_are_rejected_before_locking() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let run = |lengths: [usize; 2]| {
        let name = |number: usize| {
            format!(
                "{number:0width$}",
                width = lengths[usize::from(number < 1005)]
            )
        };
        let names = Vec::from_iter((0..1024).map(name));
        let mut run = redlock(&servers, &["run"]);
        run.args(names).args(["--", "true"]);
        run
    };
    let rejected = output(run([128, 128])).await;
    assert_status(&rejected, 64);
    assert!(
        stderr(&rejected).contains("REDLOCK_RESOURCE"),
        "{rejected:?}"
    );
    assert_eq!(servers[0].keys("*").await, [""; 0]);
    // These take 131,052 of the 131,054 bytes, and the outer runs' names do not fit at all.
    let mut nested = run([126, 127]);
    for variable in ["REDLOCK_RESOURCE", "REDLOCK_OUTER_RESOURCE"] {
        nested.env(variable, "x".repeat(100_000));
    }
    assert_status(&output(nested).await, 0);
}

#[tokio::test]
async fn every_subcommand_escapes_the_control_characters_of_a_name() {
    const NAME: &str = "a\u{1b}[2J\nb";
    let servers = RedisServer::fleet(1).await.unwrap();
    let assert_escaped = async |line: &str, status| {
        let words = line
            .split(' ')
            .map(|word| if word == "NAME" { NAME } else { word });
        let ended = output(redlock(&servers, &Vec::from_iter(words))).await;
        assert_status(&ended, status);
        let said = stdout(&ended) + &stderr(&ended);
        assert!(
            said.contains("\\nb") && !said.contains(['\u{1b}']) && !said.contains("\nb"),
            "{line}: {said:?}"
        );
    };
    let held = manager(&servers).lock(NAME).await.unwrap();
    for (line, status) in [
        ("run NAME --wait 0 -- true", 75),
        ("run NAME other --wait 2s -- true", 75),
        ("inspect NAME", 0),
        ("list", 0),
        ("release NAME", 64),
        ("release NAME --force", 0),
    ] {
        assert_escaped(line, status).await;
    }
    drop(held);
    // The server's error repeats the key.
    command(&servers[0], &["DEL", NAME]).await;
    command(&servers[0], &["HSET", NAME, "a", "b"]).await;
    assert_escaped("inspect NAME", 69).await;
    let surplus = output(redlock(&servers, &["inspect", "job", "a\nb"])).await;
    assert!(stderr(&surplus).contains("a\\nb"), "{surplus:?}");
}
