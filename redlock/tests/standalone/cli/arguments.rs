//! Invalid options and variables, and shell completions.

use serde_json::Value;

use crate::support::cli::{assert_status, output, stderr, stdout, unconfigured_command};

const NODES: (&str, &str) = ("REDLOCK_NODES", "redis://127.0.0.1:1");

#[tokio::test]
async fn an_invalid_cli_argument_is_reported_with_its_value_and_the_allowed_ones() {
    type Case = (
        &'static [&'static str],
        (&'static str, &'static str),
        &'static [&'static str],
    );
    let cases: &[Case] = &[
        (
            &["preflight"],
            ("REDLOCK_NODES", ""),
            &["REDLOCK_NODES", "--nodes", "redis://"],
        ),
        (
            &["preflight"],
            ("REDLOCK_NODES", "redis://a,,redis://b"),
            &["entry 2 is empty", "has a comma"],
        ),
        (
            &["preflight"],
            ("REDLOCK_NODES", "redis://:hush@h:1,"),
            &["REDLOCK_NODES", "entry 2", "redis://"],
        ),
        (
            &["preflight"],
            ("REDLOCK_NODES", "http://me:hush@h"),
            &["REDLOCK_NODES", "URL 1 of 1", "unknown scheme", "redis://"],
        ),
        (
            &["preflight", "--nodes", "h:1"],
            NODES,
            &["--nodes", "URL 1 of 1", "redis://"],
        ),
        (
            &["preflight"],
            ("REDLOCK_NODES", "127.0.0.1:1,127.0.0.1:2"),
            &[
                "URL 1 of 1",
                "redis://:PASSWORD@HOST:PORT for each independent node",
            ],
        ),
        (
            &["preflight", "--nodes", "redis://127.0.0.1:1"],
            ("REDLOCK_KEY_PREFIX", "redlock:fence:"),
            &["REDLOCK_KEY_PREFIX", "redlock:fence:"],
        ),
        (
            &["preflight", "--nodes", "redis://a,redis://a"],
            NODES,
            &["--nodes", "redis://a", "same server"],
        ),
        (
            &["preflight", "--restart-guard", "1.5"],
            NODES,
            &["--restart-guard", "1.5", "max-ttl, off or whole"],
        ),
        (
            &["preflight", "--node-timeout", "0"],
            NODES,
            &["--node-timeout: 0s", "above zero"],
        ),
        (&["inspect", ""], NODES, &["0 bytes", "1 to 1024"]),
        (
            &["inspect", "x", "--key-prefix", "redlock:fence:"],
            NODES,
            &["--key-prefix", "redlock:fence:"],
        ),
        (
            &["preflight", "--nodes", "redis://:hush?@h"],
            NODES,
            &["--nodes", "URL 1 of 1", "`?` as %3F"],
        ),
        (
            &["preflight", "redis://me:hush@h"],
            NODES,
            &["unexpected argument '***'"],
        ),
        (
            &["preflight", " "],
            NODES,
            &["unexpected argument ' ' found"],
        ),
        (&["preflight", "ttl=5"], NODES, &["'ttl=***'"]),
        (
            &["preflight", "--key", "key", "hush=="],
            NODES,
            &["argument '***'"],
        ),
        (
            &["run", "-r", "x", "--ttl=me:hush@h", "--", "true"],
            NODES,
            &["--ttl", "'***'", "500ms, 10s"],
        ),
        (
            &["run", "-r", "x", "--ttl", "1.5", "--", "true"],
            NODES,
            &["--ttl", "'1.5'", "seconds", "500ms, 10s"],
        ),
        (
            &["run", "x", "--shared", "--at-least", "11", "--", "true"],
            NODES,
            &["--at-least", "11s", "--shared", "--max-ttl of 10s"],
        ),
        (
            &["run", "x", "--at-least", "8d", "--", "true"],
            NODES,
            &["--at-least", "8d", "at most a week"],
        ),
        (
            &["run", "x", "--signal", "some", "--", "true"],
            NODES,
            &["--signal", "some", "all, command"],
        ),
        (
            &["preflight", "--nodes", "redis://127.0.0.1:1"],
            ("REDLOCK_MAX_TTL", "soon"),
            &[
                "REDLOCK_MAX_TTL",
                "`soon` cannot be used: expected",
                "500ms, 10s",
            ],
        ),
        (
            &["preflight", "--max-ttl", "0"],
            NODES,
            &["--max-ttl: 0s", "above the drift"],
        ),
        (
            &["run", "x", "--if-held", "run", "--", "true"],
            NODES,
            &["--if-held", "run", "wait, skip"],
        ),
        (
            &["run", "-r", "x", "--ttl", "1ms", "--", "true"],
            NODES,
            &["--ttl", "1ms", "above the drift"],
        ),
        (
            &[
                "run",
                "-r",
                "x",
                "--ttl",
                "2s",
                "--max-ttl",
                "1s",
                "--",
                "true",
            ],
            NODES,
            &["--max-ttl", "1s", "2s"],
        ),
        (
            &["run", "-r", "x", "--wait", "soon", "--", "true"],
            NODES,
            &["--wait", "soon", "0, or forever"],
        ),
        (
            &["run", "-r", "x", "--max-hold", "0", "--", "true"],
            NODES,
            &["--max-hold: 0s", "above zero"],
        ),
        (
            &["run", "-r", "x", "--owner", "ä", "--", "true"],
            NODES,
            &["--owner", "printable"],
        ),
        (
            &["run", "-r", "redlock:fence:x", "--", "true"],
            NODES,
            &["redlock:fence:x", "fencing tokens"],
        ),
        (
            &["run", "x", "-c", "a && b"],
            NODES,
            &["not use a shell", "sh -c"],
        ),
        (&["run", "x", "--command", "a"], NODES, &["not use a shell"]),
        (&["run", "-r", "x"], NODES, &["COMMAND"]),
        (&["run", "--", "true"], NODES, &["--resource"]),
        (&["walk"], NODES, &["walk"]),
    ];
    for (args, (name, value), parts) in cases {
        let mut command = unconfigured_command(args);
        command.env(name, value);
        let output = output(command).await;
        assert_status(&output, 64);
        let message = stderr(&output);
        for part in *parts {
            assert!(message.contains(part), "{args:?}: {message} lacks {part}");
        }
        assert!(!message.contains("hush"), "{message}");
    }
}

#[tokio::test]
async fn a_usage_error_names_the_likely_mistake_without_stray_text() {
    let (one, other) = ("redis://127.0.0.1:1", "redis://127.0.0.1:2");
    let separate = "separate independent nodes with commas";
    for (flag, value, said, unsaid) in [
        ("--ttl", "10000", "a bare number means seconds", "Builder"),
        (
            "--ttl",
            "10000",
            "a restarted node then does not vote for 2h46m40s",
            "Builder",
        ),
        (
            "--max-ttl",
            "100000",
            "a bare number means seconds",
            "Builder",
        ),
        (
            "--at-least",
            "3600000",
            "a bare number means seconds",
            "hold_at_least",
        ),
        (
            "--wait",
            "never",
            "'never' for '--wait <TIME>': expected whole seconds",
            "at 0",
        ),
        (
            "--ttl",
            "x",
            "'x' for '--ttl <TIME>': expected whole seconds",
            "at 0",
        ),
        (
            "--ttl",
            "5x",
            "'5x' for '--ttl <TIME>': expected whole seconds",
            "unknown",
        ),
        ("--ttl", "30s", "--ttl: 30s is longer", "bare number"),
        (
            "--nodes",
            "unix:///none redis://:hush@127.0.0.1:1",
            separate,
            "hush",
        ),
        ("--ttl", "0", "--ttl: 0s is too short", "ttl of"),
        ("--max-hold", "0", "--max-hold: 0s is too short", "max_hold"),
        (
            "--node-timeout",
            "0",
            "--node-timeout: 0s is too short",
            "node_timeout",
        ),
        (
            "--key-prefix",
            "redlock:fence:",
            "`redlock:fence:` is invalid",
            "key_prefix",
        ),
        (
            "--nodes",
            "",
            "--nodes: the list of nodes is empty",
            "has a comma",
        ),
        (
            "--nodes",
            &format!("{one}/abc"),
            "the database must be a number",
            "config",
        ),
        (
            "--nodes",
            "unix:///none?db=abc",
            "the database must be a number",
            "config",
        ),
        ("--nodes", "redis://", "the host is missing", "config"),
        ("--nodes", &format!("{one} {other}"), separate, "port"),
        (
            "--nodes",
            &format!("{one}/0\n{other}/0"),
            separate,
            "config",
        ),
        (
            "--nodes",
            &format!("redis+cluster://127.0.0.1:1 {other}"),
            separate,
            "port",
        ),
        (
            "--nodes",
            &format!("redis+sentinel://127.0.0.1:1/locks {other}"),
            separate,
            "database",
        ),
        (
            "--nodes",
            &format!("{one},{one}"),
            "is listed twice",
            "expected",
        ),
        (
            "--nodes",
            &format!("{one}/0,{one}/1"),
            "database number does not make",
            "` and `",
        ),
    ] {
        let mut command = unconfigured_command(&["run", "job", flag, value, "--", "true"]);
        command.env(NODES.0, NODES.1);
        let output = output(command).await;
        assert_status(&output, 64);
        let message = stderr(&output);
        assert!(
            message.contains(said) && !message.contains(unsaid),
            "{flag} {value}: {message}"
        );
    }
}

#[tokio::test]
async fn run_without_the_double_dash_fails_and_shows_where_it_belongs() {
    for line in [
        "run job cat -v file",
        "run job du -h .",
        "run job du -sh",
        "run job du -h --max-depth=1",
        "run -r job --ttl 5 ls --help",
        "run job grep -h -- word file",
        "run job grep -v -- word file",
        "run job wc -c file",
        "run job ./backup.sh",
        "run job rsync --ttl soon",
        "run job --json du -h .",
    ] {
        let output = output(unconfigured_command(&Vec::from_iter(line.split(' ')))).await;
        assert_status(&output, 64);
        let said = stderr(&output);
        assert!(
            said.contains("`redlock run NAME -- PROGRAM ARGS`"),
            "{line}: {said}"
        );
        assert!(!said.contains("as a value"), "{line}: {said}");
        assert_eq!(stdout(&output), "", "{line}");
    }
}

#[tokio::test]
async fn the_error_for_an_invalid_restart_guard_names_the_environment_variable() {
    for value in ["soon", "0", "86401"] {
        let mut command = unconfigured_command(&["preflight", "--json"]);
        command
            .env(NODES.0, NODES.1)
            .env("REDLOCK_RESTART_GUARD", value);
        let output = output(command).await;
        assert_status(&output, 64);
        let error: Value = serde_json::from_str(&stderr(&output)).unwrap();
        let message = error["message"].as_str().unwrap();
        assert!(
            message.contains(&format!("REDLOCK_RESTART_GUARD: `{value}`")),
            "{message}"
        );
        assert!(
            message.contains("max-ttl, off or whole seconds from 1 to 86400"),
            "{message}"
        );
    }
}

#[tokio::test]
async fn with_the_json_flag_usage_errors_are_printed_as_json() {
    let misused = output(unconfigured_command(&["run", "--json"])).await;
    assert_status(&misused, 64);
    let error: Value = serde_json::from_str(&stderr(&misused)).unwrap();
    assert_eq!(error["code"], "usage");
    // Options after `--` belong to the command.
    let misused = output(unconfigured_command(&["run", "--", "true", "--json"])).await;
    assert_status(&misused, 64);
    assert!(
        stderr(&misused).starts_with("error:"),
        "{}",
        stderr(&misused)
    );
}

#[tokio::test]
async fn shell_completions_include_the_subcommands_and_flags() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let output = output(unconfigured_command(&["completions", shell])).await;
        assert_status(&output, 0);
        let text = stdout(&output);
        for word in [
            "run",
            "inspect",
            "release",
            "preflight",
            "--resource",
            "max-hold",
        ] {
            let word = if shell == "fish" {
                word.trim_start_matches("--")
            } else {
                word
            };
            assert!(text.contains(word), "{shell} lacks {word}");
        }
    }
}

#[tokio::test]
async fn the_help_of_redlock_run_lists_the_exit_statuses() {
    for line in [
        "run --help",
        "run job --help",
        "run -r a -r b --help",
        "run job --ttl 5 --help -- true",
    ] {
        let output = output(unconfigured_command(&Vec::from_iter(line.split(' ')))).await;
        assert_status(&output, 0);
        for status in ["75", "69", "76", "64", "126", "127"] {
            assert!(stdout(&output).contains(status), "{line}: {status}");
        }
    }
}

#[tokio::test]
async fn a_cli_error_states_a_cause_shared_by_several_nodes_only_once() {
    let ports = [(); 5].map(|()| testkit::Port::draw().unwrap());
    let urls = ports
        .each_ref()
        .map(|port| format!("redis://{}", port.addr()));
    for args in [
        &["run", "job", "--wait", "0", "--", "true"][..],
        &["run", "job", "--wait", "1500ms", "--", "true"],
        &["inspect", "job"],
        &["list"],
        &["release", "--force", "job"],
    ] {
        let mut command = unconfigured_command(args);
        command.env("REDLOCK_NODES", urls.join(","));
        let failed = output(command).await;
        assert_status(&failed, 69);
        for line in stderr(&failed).lines() {
            assert_eq!(line.matches("no connection").count(), 1, "{line}");
            // A round may end before the last two nodes have failed.
            assert!(line.matches("redis://").count() >= 3, "{line}");
        }
    }
}

/// Requires that the command rejects `line` and says `words`. Returns the message.
async fn assert_rejected(line: &str, words: &str) -> String {
    let mut command = unconfigured_command(&Vec::from_iter(line.split(' ')));
    command.env(NODES.0, NODES.1);
    let output = output(command).await;
    let said = stderr(&output);
    assert_eq!(output.status.code(), Some(64), "{line}: {said}");
    assert!(said.contains(words), "{line}: {said}");
    assert_eq!(stdout(&output), "", "{line}");
    said
}

#[tokio::test]
async fn a_flag_with_one_dash_neither_prints_the_help_nor_becomes_a_name() {
    for (line, words) in [
        ("run job -shared -- true", "write `--shared`"),
        (
            "run job -restart-guard off -- true",
            "write `--restart-guard`",
        ),
        ("run job –at-least 1h -- true", "write `--at-least`"),
        ("run job —shared -- true", "write `--shared`"),
        ("run job -sh -- true", "pass `--help`"),
        ("run job -hold 1h -- true", "pass `--help`"),
        ("release job -hard", "pass `--help`"),
    ] {
        assert_rejected(line, words).await;
    }
    for line in ["-h", "run -h", "help", "help run"] {
        let help = output(unconfigured_command(&Vec::from_iter(line.split(' ')))).await;
        assert_status(&help, 0);
        assert!(stdout(&help).contains("Usage:"), "{line}");
    }
}

#[tokio::test]
async fn a_time_with_a_space_is_rejected() {
    for (options, meant) in [
        ("job --at-least 1 h", "`1h`"),
        ("--wait 2 m job", "`2m`"),
        ("-r job --at-least=1 hour", "`1hour`"),
        ("job --max-hold 1h 30m", "`1h30m`"),
        ("job --wait 1m 30 s", "`1m30s`"),
        ("job --ttl 5 Seconds --json", "`5seconds`"),
        ("job --restart-guard 1 min", "`min`"),
    ] {
        assert_rejected(&format!("run {options} -- true"), meant).await;
    }
}

#[tokio::test]
async fn urls_of_nodes_that_are_separated_by_spaces_are_rejected_and_not_shown() {
    let first = NODES.1;
    for other in [
        "redis://:hunter2@127.0.0.1:2",
        "redis://:hunter2/x@127.0.0.1:2",
        ",redis://:hunter2@127.0.0.1:2",
        "rediss+sentinel://:hunter2@127.0.0.1:2/locks,redis://127.0.0.1:3",
    ] {
        for line in [
            format!("run job --nodes {first} {other} -- true"),
            format!("run --nodes={first} {other} job --json -- true"),
            format!("list --nodes {first} {other}"),
            format!("inspect --nodes {first} {other}"),
        ] {
            let said = assert_rejected(&line, "with commas").await;
            assert!(!said.contains("hunter2"), "{said}");
        }
    }
}

#[tokio::test]
async fn a_run_does_not_lock_a_node_url_that_has_a_password() {
    for name in ["", "REDLOCK_NODES=", "nodes="] {
        let line = format!("run job {name}redis://:hunter2@127.0.0.1:2 -- true");
        let said = assert_rejected(&line, "with commas").await;
        assert!(!said.contains("hunter2"), "{said}");
    }
}

#[tokio::test]
async fn a_switch_with_a_value_is_rejected() {
    for options in ["--shared false", "--ignore-lost-keys FALSE", "--json true"] {
        assert_rejected(&format!("run job {options} -- true"), "takes no value").await;
    }
}

#[tokio::test]
async fn a_name_that_only_contains_a_url_is_accepted() {
    for name in ["backup:redis://db1", "https://example.com/redis"] {
        let line = ["run", name, "--nodes", NODES.1, "--wait", "0", "--", "true"];
        assert_status(&output(unconfigured_command(&line)).await, 69);
    }
}

#[tokio::test]
async fn the_variable_that_ignores_lost_keys_must_be_true_or_false() {
    let mut command = unconfigured_command(&["preflight"]);
    command
        .env(NODES.0, NODES.1)
        .env("REDLOCK_IGNORE_LOST_KEYS", "never");
    let output = output(command).await;
    assert_status(&output, 64);
    assert!(
        stderr(&output).contains("REDLOCK_IGNORE_LOST_KEYS: `never`"),
        "{output:?}"
    );
}
