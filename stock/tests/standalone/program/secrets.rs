//! What the program shows of URLs and arguments.

use rand::RngExt as _;
use rand::rngs::StdRng;
use stock::internals::store::DatabaseUrl;
use tempfile::TempDir;
use testkit::{PASSWORD_ENDS, UrlWithSecret, seeded_rng, urls_with_secret};

use crate::support::command::run;

const DATABASES: [&str; 5] = [
    "",
    "mysql|:|//|stock|:|pw|@|HOST|/|shop|?|ssl-mode|=|required",
    "mariadb://|stock|@|HOST|,|HOST|/|shop|?|charset=|utf8mb4",
    "mysql://|stock@|HOST|/shop?socket=|/nowhere|&ssl-ca=|ca.pem",
    "sqlite:|shop|.db|?|mode=rwc",
];

const NODES: [&str; 4] = [
    "",
    "redis|://|me|:|pw|@|HOST|/|0|,|unix://|/nowhere.sock|?|pass=|pw",
    "redis+cluster://|:pw@|HOST|,|HOST",
    "redis+sentinel://|HOST|/|locks|?|sentinel_password|=|pw",
];

/// Runs each command with the URL in its variable or its flag.
async fn assert_no_leak(
    url: &UrlWithSecret,
    variable: &str,
    commands: &[&[&str]],
    rng: &mut StdRng,
) {
    let folder = TempDir::new().unwrap();
    let flag = format!("--{}", variable.to_lowercase().replace('_', "-"));
    for command in commands {
        let output = if rng.random() {
            run(
                &folder,
                command,
                &[(variable, &url.text), ("RUST_LOG", "trace")],
            )
            .await
        } else {
            run(&folder, &[command, &[&*flag, &url.text][..]].concat(), &[]).await
        };
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let is_valid = output.status.code() != Some(2);
        assert!(
            !url.is_leaked_by(&said, is_valid),
            "{command:?} {url:?}: {said}"
        );
    }
}

#[tokio::test]
async fn a_secret_at_any_place_in_a_url_is_shown_only_as_a_host_or_path() {
    let mut rng = seeded_rng();
    for url in urls_with_secret(&DATABASES.repeat(2), &mut rng) {
        assert_no_leak(&url, "DATABASE_URL", &[&["config"]], &mut rng).await;
        // A secret that starts with a slash would lead out of the test's folder.
        if url.may_connect && !url.text.starts_with("sqlite:/") {
            let commands: [&[&str]; 3] = [&["export"], &["migrate"], &["check"]];
            assert_no_leak(&url, "DATABASE_URL", &commands, &mut rng).await;
        }
        let folder = TempDir::new().unwrap();
        let output = run(&folder, &["copy", "--from", &url.text], &[]).await;
        let is_valid = url.text.parse::<DatabaseUrl>().is_ok();
        assert!(
            !url.is_leaked_by(&format!("{output:?}"), is_valid),
            "{url:?}: {output:?}"
        );
    }
    for url in urls_with_secret(&NODES.repeat(2), &mut rng) {
        let commands: [&[&str]; 2] = [&["config", "--json"], &["locks", "adopt"]];
        assert_no_leak(&url, "REDLOCK_NODES", &commands, &mut rng).await;
    }
    for url in urls_with_secret(
        &["redis://|:pw@|HOST", "cache:|6379", "cache,|ssl=|1"],
        &mut rng,
    ) {
        assert_no_leak(&url, "REDIS_HOST", &[&["config"]], &mut rng).await;
    }
}

#[tokio::test]
async fn a_usage_error_shows_an_ordinary_argument_and_numbers_a_hidden_one() {
    let folder = TempDir::new().unwrap();
    let secret = PASSWORD_ENDS.concat();
    let url = format!("redis://:{secret}@host");
    for (args, port, words) in [
        (&["migrate", "shop - Copy"][..], "", "'shop - Copy'"),
        (
            &["check", "--database-url", "sqlite:a.db", "--jsno"],
            "",
            "'--jsno'",
        ),
        (&["backup", &url], "", "'***' (argument 2)"),
        (&["restore", &url], "", "not a URL"),
        (&["import", &url], "", "not a URL"),
        (&["migrate", &url], "", "'***' (argument 2)"),
        (
            &["serve", "--api-token", "two", &secret],
            "",
            "'***' (argument 4)",
        ),
        (
            &["serve", "--redis-password", &format!("--{secret}")],
            "",
            "'***' (argument 3)",
        ),
        (&["serve"], &url, "'***' for '--redis-port <REDIS_PORT>'"),
    ] {
        let output = run(&folder, args, &[("REDIS_PORT", port)]).await;
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(said.contains(words) && !said.contains(&secret), "{said}");
    }
}

#[tokio::test]
async fn a_stray_assignment_never_shows_its_value() {
    let folder = TempDir::new().unwrap();
    let secret = PASSWORD_ENDS.concat();
    assert!(run(&folder, &["migrate"], &[]).await.status.success());
    for name in [
        "DATABASE_PASSWORD",
        "REDIS_PASSWORD",
        "STOCK_API_TOKEN",
        "S3_PASS",
        "password",
    ] {
        let assignment = format!("{name}={secret}");
        for command in [
            &[][..],
            &["serve"],
            &["serve", "--no-migrate"],
            &["serve", "--bind"],
            &["import"],
            &["import", "list.csv"],
            &["backup"],
            &["restore"],
            &["residents", "release"],
            &["logs", "prune", "--before"],
        ] {
            let output = run(&folder, &[command, &[&assignment]].concat(), &[]).await;
            let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            let is_masked = said.contains(&format!("'{name}=***'")) && !said.contains(&secret);
            assert!(is_masked, "{command:?}: {said}");
            assert_eq!(output.status.code(), Some(2), "{command:?}: {said}");
        }
    }
    for args in [["backup", "./day=8.db"], ["restore", "day=8.db"]] {
        let output = run(&folder, &args, &[]).await;
        assert!(output.status.success(), "{output:?}");
    }
}
