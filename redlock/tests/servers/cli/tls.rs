//! Certificates, and URLs with the wrong scheme.

use rcgen::{BasicConstraints, IsCa};
use testkit::{Child, RedisServer, Restart};

use crate::support::cli::{assert_status, manager, stderr, stdout, unconfigured_command};
use crate::support::tls::TlsServer;
use crate::support::users::{Expected, assert_preflight_and_run, run_with_url};
use crate::support::{LEFTOVER_LOCK, SECOND};

#[tokio::test]
async fn a_ca_certificate_as_the_server_certificate_is_rejected_with_a_fix() {
    let tls = TlsServer::with(IsCa::Ca(BasicConstraints::Unconstrained), "no").await;
    let advice = Expected::Refused("-addext basicConstraints=CA:FALSE");
    assert_preflight_and_run("an authority", &tls.url, &["--cacert", &tls.cert], advice).await;
}

#[tokio::test]
async fn insecure_accepts_any_certificate_with_a_warning() {
    let tls = TlsServer::with(IsCa::Ca(BasicConstraints::Unconstrained), "no").await;
    let url = format!("{}#insecure", tls.url);
    assert_preflight_and_run("insecure", &url, &[], Expected::Warns("not checked")).await;
    let run = run_with_url(&url, &["run", "job", "--", "true"]).await;
    assert!(stderr(&run).contains("not checked"), "{}", stderr(&run));
}

#[tokio::test]
async fn a_certificate_of_an_unknown_ca_is_rejected_unless_cacert_is_given() {
    let tls = TlsServer::start().await;
    assert_preflight_and_run("unknown", &tls.url, &[], Expected::Refused("--cacert")).await;
    assert_preflight_and_run("known", &tls.url, &["--cacert", &tls.cert], Expected::Works).await;
}

#[tokio::test]
async fn run_preflight_and_release_can_present_a_tls_client_certificate() {
    let tls = TlsServer::with(IsCa::NoCa, "yes").await;
    let files = [
        "--cacert", &tls.cert, "--cert", &tls.cert, "--key", &tls.key,
    ];
    let anonymous = run_with_url(&tls.url, &[&["preflight"], &files[..2]].concat()).await;
    assert_status(&anonymous, 69);
    let said = stdout(&anonymous);
    assert!(said.contains("client certificate"), "{said}");

    assert_preflight_and_run("identified", &tls.url, &files, Expected::Works).await;
    let holder = manager(std::slice::from_ref(&tls.server));
    let _held = holder.lock("job").await.unwrap();
    let release = [&["release", "--force", "job"], &files[..]].concat();
    assert_status(&run_with_url(&tls.url, &release).await, 0);
    assert_eq!(tls.server.keys("job").await, [""; 0]);
}

#[tokio::test]
async fn an_unusable_tls_file_or_option_is_rejected_as_a_usage_error() {
    let (tls, other) = (TlsServer::start().await, TlsServer::start().await);
    let plain = tls.server.url();
    for (url, options, words) in [
        (
            &tls.url,
            &["--cacert", "/no/file"][..],
            "--cacert: `/no/file`",
        ),
        (&tls.url, &["--cacert", &tls.key], "--cacert: the CA"),
        (
            &tls.url,
            &["--cert", &tls.key, "--key", &tls.key],
            "--cert: ",
        ),
        (
            &tls.url,
            &["--cert", &tls.cert, "--key", &tls.cert],
            "--key: ",
        ),
        (
            &tls.url,
            &["--cert", &tls.cert, "--key", &other.key],
            "does not match the client certificate",
        ),
        (&tls.url, &["--cert", &tls.cert], "--key"),
        (
            &plain,
            &["--cacert", &tls.cert],
            "no URL starts with rediss://",
        ),
    ] {
        let refused = run_with_url(url, &[&["preflight"], options].concat()).await;
        assert_status(&refused, 64);
        assert!(stderr(&refused).contains(words), "{}", stderr(&refused));
    }
}

#[tokio::test]
async fn a_tls_mismatch_between_url_and_server_fails_and_says_so() {
    let (tls, plain) = (
        TlsServer::start().await,
        RedisServer::start().await.unwrap(),
    );
    for (url, advice) in [
        (tls.url.replace("rediss:", "redis:"), "write rediss://"),
        (
            plain.url().replace("redis:", "rediss:"),
            "needs a port with TLS",
        ),
    ] {
        let run = [
            "run",
            "job",
            "--wait",
            "0",
            "--node-timeout",
            "2s",
            "--",
            "true",
        ];
        let refused = run_with_url(&url, &run).await;
        assert_status(&refused, 69);
        assert!(stderr(&refused).contains(advice), "{}", stderr(&refused));
    }
}

/// The file is gone when the node comes back, so a second reading would fail.
#[tokio::test]
async fn the_certificates_of_the_system_are_read_once_however_long_a_node_is_dead() {
    let tls = TlsServer::start().await;
    let copy = format!("{}.copy", tls.cert);
    std::fs::copy(&tls.cert, &copy).unwrap();
    tls.server.kill().await.unwrap();
    let mut run = unconfigured_command(&["run", "job", "--wait", "30s", "--", "true"]);
    run.env("REDLOCK_NODES", &tls.url)
        .env("REDLOCK_RESTART_GUARD", "off")
        .env("SSL_CERT_FILE", &copy)
        .env_remove("SSL_CERT_DIR");
    let child = Child::spawn_with_log(run.as_std_mut()).unwrap();
    let line = child.logged("", 60 * SECOND).await.unwrap();
    assert!(line.contains("waiting for lock nodes"), "{line}");
    std::fs::remove_file(&copy).unwrap();
    tls.server.restart(Restart::Empty).await.unwrap();
    assert_status(&child.output(60 * SECOND).await.unwrap(), 0);
}

/// A standby waits for a held lock. Then the node restarts, after `change` has had the paths of the
/// standby's copies of the certificate and the key.
async fn standby_takes_over_after(change: impl FnOnce(&TlsServer, [&str; 2])) {
    let tls = TlsServer::with(IsCa::NoCa, "yes").await;
    let [cert, key] = [&tls.cert, &tls.key].map(|path| {
        let copy = format!("{path}.copy");
        std::fs::copy(path, &copy).unwrap();
        copy
    });
    let held = ["SET", "job", LEFTOVER_LOCK, "PX", "600000"];
    tls.server.command(&held).await.unwrap();
    let mut run =
        unconfigured_command(&["run", "job", "--wait", "forever", "--node-timeout", "5s"]);
    run.args([
        "--cacert", &cert, "--cert", &cert, "--key", &key, "--", "true",
    ])
    .env("REDLOCK_NODES", &tls.url)
    .env("REDLOCK_RESTART_GUARD", "off");
    let child = Child::spawn_with_log(run.as_std_mut()).unwrap();
    let until_it_says = async |words: &str| child.logged(words, 20 * SECOND).await.unwrap();
    until_it_says("held by a crashed host").await;
    tls.server.kill().await.unwrap();
    until_it_says("waiting for lock nodes").await;
    change(&tls, [&cert, &key]);
    tls.server.restart(Restart::Empty).await.unwrap();
    assert_status(&child.output(60 * SECOND).await.unwrap(), 0);
}

#[tokio::test]
async fn a_waiting_run_reports_an_outage_and_reconnects_with_rotated_certificates() {
    let renewed = TlsServer::start().await;
    standby_takes_over_after(|tls, [cert, key]| {
        for path in [cert, &tls.cert] {
            std::fs::copy(&renewed.cert, path).unwrap();
        }
        for path in [key, &tls.key] {
            std::fs::copy(&renewed.key, path).unwrap();
        }
    })
    .await;
}

#[tokio::test]
async fn a_reconnect_uses_the_last_good_certificates_if_the_files_are_gone_or_broken() {
    standby_takes_over_after(|_, [cert, key]| {
        std::fs::remove_file(cert).unwrap();
        std::fs::write(key, "-----BEGIN").unwrap();
    })
    .await;
}
