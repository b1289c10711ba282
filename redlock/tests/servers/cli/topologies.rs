//! The subcommands with the URLs of a cluster and of Sentinels.

use testkit::{Child, PATIENCE, RedisServer};
use tokio::time::timeout;

use crate::support::cli::{assert_status, stderr, stdout};
use crate::support::secrets::{ENDS, output_without_passwords};
use crate::support::topologies::{SecureCluster, SecureSentinel};
use crate::support::users::{run_with_url, with_url};

/// Uses each subcommand but `list`, with the authority in the file `cacert`.
async fn subcommands_work(url: &str, cacert: &str) {
    let said = async |line: &str| {
        let mut args: Vec<_> = line.split(' ').collect();
        args.splice(1..1, ["--cacert", cacert]);
        let output = run_with_url(url, &args).await;
        assert_status(&output, 0);
        assert!(
            !(stdout(&output) + &stderr(&output)).contains("secret"),
            "{output:?}"
        );
        stdout(&output)
    };
    assert!(said("preflight").await.starts_with("the only node votes\n"));
    assert_eq!(
        said("run job --owner ada --at-least 1h -- echo ran").await,
        "ran\n"
    );
    assert!(said("inspect job").await.starts_with("job: held by ada"));

    let mut watch = with_url(url, &["watch", "job", "--cacert", cacert]);
    let watch = Child::spawn(watch.as_std_mut()).unwrap();
    let until = async |state: &str| {
        let search = async { while watch.line().await.expect(state) != state {} };
        timeout(PATIENCE, search).await.expect(state);
    };
    until("job: held by ada").await;
    assert!(said("release --force job").await.contains("released ada"));
    until("job: free").await;

    let unchecked = run_with_url(&format!("{url}#insecure"), &["run", "job", "--", "true"]).await;
    assert_status(&unchecked, 0);
    assert!(stderr(&unchecked).contains("not checked"), "{unchecked:?}");
}

/// Checks that `run --wait forever` gives up with `words`, and shows no password.
async fn is_rejected(url: &str, options: &[&str], words: &str) {
    let run = ["run", "job", "--wait", "forever", "--restart-guard", "off"];
    let args = [&run, options, &["--", "true"]].concat();
    let said = output_without_passwords(&args, Some(url), &[69]).await;
    assert!(said.contains(words), "{url}: {said}");
}

#[tokio::test]
async fn subcommands_work_on_a_tls_cluster_and_report_wrong_credentials() {
    let SecureCluster {
        url, certificate, ..
    } = &SecureCluster::start().await;
    subcommands_work(url, &certificate.cert).await;
    let trust = ["--cacert", &certificate.cert];
    let listed = run_with_url(url, &[&["list"], &trust[..]].concat()).await;
    assert_status(&listed, 69);
    assert!(stderr(&listed).contains("cannot be scanned"), "{listed:?}");

    let wrong = url.replace("secret", &ENDS.concat());
    is_rejected(&wrong, &trust, "rejects the user or the password").await;
    is_rejected(&url.replace("locks:secret@", ""), &trust, "not authorized").await;
    is_rejected(
        &url.replace("locks:", ""),
        &trust,
        "rediss+cluster://:PASSWORD@",
    )
    .await;
    is_rejected(url, &[], "--cacert").await;

    let plain = url.replace("rediss", "redis");
    let plain = run_with_url(&plain, &["run", "job", "--wait", "0", "--", "true"]).await;
    assert!(
        stderr(&plain).contains("write rediss+cluster://"),
        "{plain:?}"
    );
}

#[tokio::test]
async fn subcommands_work_through_tls_sentinels_and_report_wrong_credentials() {
    let SecureSentinel { url, primary, .. } = &SecureSentinel::start().await;
    subcommands_work(url, &primary.cert).await;
    let trust = ["--cacert", &primary.cert];
    let admin = ["ACL", "SETUSER", "locks", "+scan"];
    primary.server.command(&admin).await.unwrap();
    assert_status(
        &run_with_url(url, &[&["list"], &trust[..]].concat()).await,
        0,
    );

    let wrong = ENDS.concat();
    let (without_login, _) = url.split_once('?').unwrap();
    let of_primary = format!("not authorized (primary {}", primary.url);
    for (url, words) in [
        (
            format!("{url}{wrong}"),
            "?sentinel_username=…&sentinel_password=…",
        ),
        (
            without_login.to_owned(),
            "not authorized (Sentinel rediss://",
        ),
        (url.replace("secret", &wrong), &of_primary),
        (
            url.replace("locks:", "other:"),
            "rediss+sentinel://:PASSWORD@",
        ),
        (
            url.replace("/locks?", "/lock?"),
            "`lock` is unknown; expected `locks`",
        ),
    ] {
        is_rejected(&url, &trust, words).await;
    }
    is_rejected(url, &[], "--cacert").await;
}

#[tokio::test]
async fn a_cluster_or_sentinel_url_to_a_plain_server_suggests_the_redis_scheme() {
    let server = RedisServer::start().await.unwrap();
    let address = server.addr();
    for url in [
        format!("redis+cluster://{address}"),
        format!("redis+sentinel://{address}/locks"),
    ] {
        is_rejected(&url, &[], "for a plain server write redis://").await;
    }
    let needless = format!("redis+cluster://:{}@{address}", ENDS.concat());
    is_rejected(&needless, &[], "rejects the user or the password").await;
}
