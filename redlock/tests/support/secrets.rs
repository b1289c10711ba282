//! Checks that the output of the command shows no password.

pub(crate) use testkit::PASSWORD_ENDS as ENDS;

use crate::support::cli::{output, stderr, stdout, unconfigured_command};

/// Percent-encodes every character.
pub(crate) fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

/// Returns the output, after checking that it has no part of a password. `nodes` is `None` if an
/// argument has the URLs.
pub(crate) async fn output_without_passwords(
    args: &[&str],
    nodes: Option<&str>,
    status: &[i32],
) -> String {
    let mut command = unconfigured_command(args);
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
