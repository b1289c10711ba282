//! Users with the permissions of the guide, and the comparison of `preflight` with `run`.

use std::process::Output;

use testkit::RedisServer;
use testkit::documents::Document;
use tokio::process::Command;

use crate::support::cli::{output, stderr, stdout, with_node_timeout};
use crate::support::command;

/// What `preflight` and `run` do for a user or a server.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Expected<'a> {
    /// Both work, without a warning.
    Works,
    /// Both work, and `preflight` warns with these words.
    Warns(&'a str),
    /// Both exit with 69, and say these words.
    Refused(&'a str),
}

/// The rules in the `ACL SETUSER` line of operating.md, behind the password.
pub(crate) fn rules_of_the_guide() -> Vec<String> {
    let guide = Document::read("redlock/docs/operating.md");
    let rules = guide
        .in_language("text")
        .find_map(|block| block.text.strip_prefix("ACL SETUSER locks on >secret "));
    let rules = rules.expect("the guide has an ACL line").split_whitespace();
    rules.map(str::to_owned).collect()
}

/// Creates the user `locks` anew, and returns its URL.
pub(crate) async fn user(server: &RedisServer, rules: &[impl AsRef<str>]) -> String {
    command(server, &["ACL", "DELUSER", "locks"]).await;
    let mut line = vec!["ACL", "SETUSER", "locks", "on", ">secret"];
    line.extend(rules.iter().map(AsRef::as_ref));
    command(server, &line).await;
    format!("redis://locks:secret@{}", server.addr())
}

/// Runs the command against `url`, and returns when it has ended.
pub(crate) async fn run_with_url(url: &str, args: &[&str]) -> Output {
    output(with_url(url, args)).await
}

/// The command with the nodes at `url`, and without the restart guard.
pub(crate) fn with_url(url: &str, args: &[&str]) -> Command {
    let mut command = with_node_timeout(args);
    command
        .env("REDLOCK_NODES", url)
        .env("REDLOCK_RESTART_GUARD", "off");
    command
}

/// Runs `preflight` and `run` with `options`. `run` would wait for ever, so a refusal must end it.
pub(crate) async fn assert_preflight_and_run(
    case: &str,
    url: &str,
    options: &[&str],
    expected: Expected<'_>,
) {
    let preflight = run_with_url(url, &[&["preflight"], options].concat()).await;
    let mut outputs = vec![preflight];
    for if_held in ["wait", "skip"] {
        let run = ["run", "job", "--wait", "forever", "--if-held", if_held];
        outputs.push(run_with_url(url, &[&run, options, &["--", "echo", "ran"]].concat()).await);
    }
    for (number, output) in outputs.iter().enumerate() {
        let said = stdout(output) + &stderr(output);
        let (status, is_right) = match expected {
            Expected::Refused(words) => (69, said.contains(words)),
            Expected::Works | Expected::Warns(_) if number > 0 => (0, stdout(output) == "ran\n"),
            Expected::Works => (0, said == "the only node votes\n"),
            Expected::Warns(words) => (0, said.contains(words)),
        };
        assert!(
            output.status.code() == Some(status) && is_right,
            "{case}: expected {expected:?}, but command {number} has {}: {said}",
            output.status
        );
    }
}

/// Tries the guide's line on `server`, and the same line without each of its rules.
pub(crate) async fn check_documented_acl_rules(server: &RedisServer) {
    let rules = rules_of_the_guide();
    let url = user(server, &rules).await;
    assert_preflight_and_run("all rules", &url, &[], Expected::Works).await;
    assert_preflight_and_run("database 3", &format!("{url}/3"), &[], Expected::Works).await;
    for missing in &rules {
        let expected = match missing.as_str() {
            // It grants nothing.
            "resetchannels" => continue,
            "~*" => Expected::Refused("~redlock:*"),
            "+select" => Expected::Refused("'select'"),
            "+evalsha" => Expected::Refused("'evalsha'"),
            "+get" | "+set" | "+del" | "+pttl" | "+pexpire" => Expected::Refused(missing),
            "&redlock:released:*" | "+publish" | "+subscribe" => Expected::Warns("no notices"),
            "+info" => Expected::Warns("INFO is not permitted"),
            "+script|load" | "+eval" | "+unsubscribe" => Expected::Works,
            other => panic!("what happens without {other}?"),
        };
        command(server, &["SCRIPT", "FLUSH"]).await;
        let others: Vec<_> = rules.iter().filter(|rule| *rule != missing).collect();
        let url = user(server, &others).await + "/3";
        assert_preflight_and_run(&format!("without {missing}"), &url, &[], expected).await;
    }
}

/// Tries users who may only read, or may only use some keys.
pub(crate) async fn check_restricted_users(server: &RedisServer) {
    let prefix: &[&str] = &["--key-prefix", "app:"];
    for (rules, options, expected) in [
        (
            "~* +@all -@write",
            &[][..],
            Expected::Refused("+set +del +pexpire"),
        ),
        (
            "~* +@all -@scripting",
            &[],
            Expected::Refused("no permissions to run"),
        ),
        (
            "~app:* +@all",
            prefix,
            Expected::Refused("`redlock:fence:{app:"),
        ),
        ("~app:* +@all", &[], Expected::Refused("the user")),
        (
            "~app:* ~redlock:* +@all",
            &["--key-prefix", "other:"],
            Expected::Refused("the user"),
        ),
        ("~app:* ~redlock:* +@all", prefix, Expected::Works),
    ] {
        let all: Vec<_> = rules.split(' ').chain(["allchannels"]).collect();
        assert_preflight_and_run(rules, &user(server, &all).await, options, expected).await;
    }
}
