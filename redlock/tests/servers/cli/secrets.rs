//! No output shows a password that a server repeats.

use testkit::{RedisServer, Sentinel};

use crate::support::cli::{assert_status, output, unconfigured_command};
use crate::support::secrets::{ENDS, output_without_passwords};

const PREFLIGHT: [&str; 5] = [
    "preflight",
    "--restart-guard",
    "off",
    "--node-timeout",
    "5s",
];

/// The answer of such a server is "unknown command 'HELLO', with args beginning with", followed by
/// the password.
#[tokio::test]
async fn a_password_that_the_server_echoes_in_an_error_is_not_printed() {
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
    let text = output_without_passwords(&PREFLIGHT, Some(&url), &[69]).await;
    assert!(text.contains("not authorized"), "{text}");
    let right = output({
        let mut command = unconfigured_command(&PREFLIGHT);
        command.env("REDLOCK_NODES", format!("redis://:right@{}", server.addr()));
        command
    });
    assert_status(&right.await, 0);
}

#[tokio::test]
async fn a_password_that_is_pasted_after_a_sentinels_service_is_not_printed() {
    let sentinel = Sentinel::start("").await.unwrap();
    let url = format!("{} -a {}", sentinel.service_url(), ENDS.concat());
    let text = output_without_passwords(&PREFLIGHT, Some(&url), &[69]).await;
    assert!(text.contains("the service `***` is unknown"), "{text}");
}

#[tokio::test]
async fn no_url_scheme_leaks_the_password_when_the_server_lacks_the_auth_command() {
    let mut builder = RedisServer::builder();
    for command in ["HELLO", "AUTH"] {
        builder = builder.arg("--rename-command").arg(command).arg("");
    }
    let server = builder.start().await.unwrap();
    let (address, password) = (server.addr(), ENDS.join(&"long".repeat(50)));
    for url in [
        format!("redis://:{password}@{address}"),
        format!("redis+cluster://:{password}@{address}"),
        format!("redis+sentinel://{address}/locks?sentinel_password={password}"),
    ] {
        let text = output_without_passwords(&PREFLIGHT, Some(&url), &[69]).await;
        assert!(text.contains("not authorized"), "{text}");
    }
}
