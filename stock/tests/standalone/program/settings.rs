//! Variables that the program ignores, and secrets that it never shows.

use crate::support::program::run;
use crate::support::secrets::{assert_hidden, encoded, password};

/// Kubernetes sets these variables for services that are called redis, stock, database and redlock.
#[tokio::test]
async fn service_variables_injected_by_kubernetes_are_not_read_as_settings() {
    let mut variables = vec![("REDIS_HOST".to_owned(), "tcp://10.0.0.1:6379")];
    for service in ["REDIS", "STOCK", "DATABASE", "REDLOCK"] {
        for (name, value) in [
            ("SERVICE_HOST", "10.0.0.1"),
            ("SERVICE_PORT", "6379"),
            ("PORT", "tcp://10.0.0.1:6379"),
            ("PORT_6379_TCP", "tcp://10.0.0.1:6379"),
            ("PORT_6379_TCP_PROTO", "tcp"),
            ("PORT_6379_TCP_PORT", "6379"),
            ("PORT_6379_TCP_ADDR", "10.0.0.1"),
        ] {
            variables.push((format!("{service}_{name}"), value));
        }
    }
    let variables: Vec<_> = variables
        .iter()
        .map(|(name, value)| (name.as_str(), *value))
        .collect();
    let output = run(&["config", "--json"], &variables).await;
    assert!(output.status.success(), "{output:?}");
    let settings: Vec<serde_json::Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert!(
        settings
            .iter()
            .all(|setting| setting["source"] == "default"),
        "{settings:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn no_command_shows_a_secret() {
    let (password, token) = (password(), password().trim().to_owned());
    let database = format!("mysql://me:{}@127.0.0.1:1/d", encoded(&password));
    let nodes = format!("redis://me:{}@127.0.0.1:1", encoded(&password));
    let settings = [
        ("DATABASE_URL", &*database),
        ("DATABASE_PASSWORD", &password),
        ("REDLOCK_NODES", &nodes),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", "1"),
        ("REDIS_PASSWORD", &password),
        ("STOCK_API_TOKEN", &token),
        ("RUST_LOG", "trace"),
        ("RUST_BACKTRACE", "1"),
    ];
    for (args, status) in [
        (&["--help"][..], 0),
        (&["serve", "--help"], 0),
        (&["config"], 0),
        (&["config", "--json"], 0),
        (&["serve", "--bind", "127.0.0.1:0"], 1),
        (
            &["serve", "--bind", "127.0.0.1:0", "--repository", "resident"],
            1,
        ),
        (&["demo", "--seconds", "1"], 1),
        (&["migrate"], 1),
        (&["cache", "clear"], 1),
        (&["locks", "adopt"], 1),
        (&["logs", "prune", "--before", "1d"], 1),
        (&["reconcile"], 1),
        (&["residents", "release"], 1),
        (&["health", "--bind", "127.0.0.1:1"], 1),
        (&["serve", "--queue", "0"], 2),
        (&["config", "--redis-host", &nodes.replace("me:", "")], 2),
        // An argument in the wrong place.
        (&["serve", &database], 2),
        (&["serve", "--database", &nodes], 2),
        (&["serve", &format!("--no-migrate={database}")], 2),
        (&["serve", &format!("--redis-pasword={password}")], 2),
    ] {
        let output = run(args, &settings).await;
        let text = [output.stdout, output.stderr]
            .map(|text| String::from_utf8_lossy(&text).into_owned())
            .concat();
        assert_hidden(&text, &format!("{args:?}"));
        assert_eq!(output.status.code(), Some(status), "{args:?}: {text}");
    }
}

#[tokio::test]
async fn no_command_shows_the_password_in_a_pasted_command_line_or_connection_string() {
    let mut rng = testkit::seeded_rng();
    for (variable, scheme) in [
        ("REDLOCK_NODES", "redis"),
        ("REDIS_HOST", "redis"),
        ("DATABASE_URL", "mysql"),
    ] {
        for text in testkit::pasted_passwords(scheme, &mut rng) {
            for args in [
                &["config"][..],
                &["config", "--api-token", "a", "--redis-host", &text],
            ] {
                let output = run(args, &[(variable, &text)]).await;
                let said = format!("{output:?}");
                let is_shown = testkit::PASSWORD_ENDS.iter().any(|end| said.contains(end));
                assert!(!is_shown, "{variable}={text}: {said}");
            }
        }
    }
}

#[tokio::test]
async fn a_setting_broken_by_a_carriage_return_is_reported_and_creates_no_database() {
    for (name, value) in [
        ("DATABASE_URL", "sqlite:stock.db\r"),
        ("STOCK_API_TOKEN", "hush-hush\r"),
        ("REDIS_PORT", "6379\r"),
    ] {
        let folder = tempfile::TempDir::new().unwrap();
        let output = crate::support::command::run(&folder, &["migrate"], &[(name, value)]).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{name}: {said}");
        assert!(
            said.contains(name) && said.contains("carriage return"),
            "{said}"
        );
        assert!(!said.contains("hush") && !said.contains('\r'), "{said}");
        assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0);
    }
}

#[tokio::test]
async fn a_carriage_return_in_a_usable_setting_causes_at_most_a_warning() {
    for (name, value, is_part_of_the_value) in [
        ("STOCK_RETENTION", "90d\r", false),
        ("RUST_LOG", "warn\r", false),
        ("RUST_LOG", "\r", false),
        ("STOCK_TOKENS", "read:hush-hush\r", false),
        ("STOCK_HOSTS", "shop.example\r", false),
        ("DATABASE_PASSWORD", "hush-hush\r", true),
        ("REDIS_PASSWORD", "hush-hush\r", true),
        ("REDIS_HOST", "localhost\r", true),
    ] {
        let output = run(&["config"], &[(name, value)]).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{name}: {said}");
        let warns = said.contains(name) && said.contains("carriage return");
        assert_eq!(warns, is_part_of_the_value, "{name}: {said}");
        assert!(!said.contains("hush"), "{said}");
    }
}

#[tokio::test]
async fn a_trailing_carriage_return_in_the_log_level_is_ignored() {
    let variables = [("RUST_LOG", "warn\r"), ("REDIS_PASSWORD", "a\r")];
    let output = run(&["config"], &variables).await;
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("WARN"), "{said}");
}
