//! No output shows a password, with any characters.

use futures_util::{StreamExt as _, stream};
use testkit::RedisServer;

use crate::support::{assert_status, bare, output, stderr, stdout};

/// The beginning and the end of every password here. The test looks for both.
const ENDS: [&str; 2] = ["QXVZ", "ZJQX"];

/// The subcommands that use nodes.
const VERBS: [&[&str]; 4] = [
    &["run", "-r", "job", "--wait", "0", "--", "true"],
    &["inspect", "job"],
    &["release", "--force", "job"],
    &["preflight", "--verbose"],
];

/// Percent-encodes every character.
fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Returns the output, after checking that it has no part of a password. `nodes` is `None` if an argument has the URLs.
async fn printed(args: &[&str], nodes: Option<&str>, status: &[i32]) -> String {
    let mut command = bare(args);
    command
        .env("RUST_LOG", "trace")
        .env("RUST_BACKTRACE", "1")
        .envs(nodes.map(|nodes| ("REDLOCK_NODES", nodes)));
    let output = output(command).await;
    let text = stdout(&output) + &stderr(&output);
    assert!(
        status.contains(&output.status.code().unwrap()),
        "{args:?}: {text}"
    );
    assert!(
        !ENDS
            .iter()
            .any(|end| text.contains(end) || text.contains(&encoded(end))),
        "{args:?} {nodes:?}: {text}"
    );
    text
}

/// A password without percent-encoding may be refused.
#[tokio::test]
async fn passwords_are_shown_nowhere_whichever_characters_they_have() {
    let passwords = (' '..='~').flat_map(|mark| {
        let password = ENDS.join(&mark.to_string());
        [encoded(&password), password]
    });
    let runs = passwords.enumerate().map(|(number, password)| async move {
        let url = format!("redis://me:{password}@127.0.0.1:1");
        let (verb, rest) = VERBS[number / 2 % VERBS.len()].split_at(1);
        let json = if number % 3 == 0 {
            &["--json"][..]
        } else {
            &[]
        };
        let text = match number % 5 {
            0 => {
                printed(
                    &[verb, json, &["--nodes", &url], rest].concat(),
                    None,
                    &[64, 69],
                )
                .await
            }
            _ => printed(&[verb, json, rest].concat(), Some(&url), &[64, 69]).await,
        };
        assert!(
            text.contains("127.0.0.1:1") && !text.contains("me:"),
            "{url}: {text}"
        );
    });
    stream::iter(runs).buffer_unordered(4).collect::<()>().await;
}

#[tokio::test]
async fn passwords_in_the_wrong_place_are_not_repeated() {
    let url = &*format!("redis://me:{}@127.0.0.1:1", ENDS.join("!"));
    for args in [
        &["preflight", url][..],
        &["preflight", "--node", url],
        &["preflight", &format!("--node={url}")],
        &["preflight", &format!("--json={url}")],
        &["preflight", "--max-ttl", url],
        &["preflight", "--restart-guard", url],
        &["completions", url],
        &[url],
    ] {
        printed(args, Some(url), &[64]).await;
    }
    printed(&["run", "--help"], Some(url), &[0]).await;
}

/// The answer of such a server is "unknown command 'HELLO', with args beginning with", followed by the password.
#[tokio::test]
async fn a_server_that_repeats_the_login_shows_no_password() {
    let builder = RedisServer::builder()
        .arg("--rename-command")
        .arg("HELLO")
        .arg("HI");
    let server = builder
        .arg("--requirepass")
        .arg("right")
        .start()
        .await
        .unwrap();
    let url = format!(
        "redis://:{}@{}",
        ENDS.join(&"long".repeat(50)),
        server.addr()
    );
    let text = printed(&["preflight", "--restart-guard", "off"], Some(&url), &[69]).await;
    assert!(text.contains("not authorized"), "{text}");
    let right = output({
        let mut command = bare(&["preflight", "--restart-guard", "off"]);
        command.env("REDLOCK_NODES", format!("redis://:right@{}", server.addr()));
        command
    });
    assert_status(&right.await, 0);
}
