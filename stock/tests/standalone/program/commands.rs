//! The commands of the program: output, signals, exit statuses.

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::{PATIENCE, StockServer};

use crate::support::command::run;
use crate::support::program::{STOCK, Service};
use crate::support::service::Client;

#[tokio::test]
async fn sigterm_and_sigint_stop_the_service_cleanly_and_confirmed_changes_persist() {
    let folder = TempDir::new().unwrap();
    for (round, signal) in [(1, Signal::TERM), (2, Signal::INT)] {
        let program = Service::start_in(&folder, &[]).await;
        program.client.make(round, 5).await;
        program
            .client
            .change(round, "lock", json!({"quantity": 1}))
            .await
            .ok();
        program.signal(signal);
        assert_eq!(program.ended().await, Some(0));
    }
    let program = Service::start_in(&folder, &[]).await;
    for variant in [1, 2] {
        assert_eq!(
            program
                .client
                .get(&format!("/v1/stocks/{variant}/0"))
                .await
                .ok()["locked_stock"],
            1
        );
    }
}

#[tokio::test]
async fn stock_config_shows_each_setting_with_its_source_and_hides_secrets() {
    let folder = TempDir::new().unwrap();
    let variables = [
        ("DATABASE_URL", "mysql://me:hush@h/d"),
        ("STOCK_API_TOKEN", "hush"),
        ("REDIS_PASSWORD", "hush"),
        ("STOCK_QUEUE", ""),
        // Kubernetes sets this variable for a service called redis.
        ("REDIS_PORT", "tcp://10.0.0.1:6379"),
    ];
    let shown = run(
        &folder,
        &["config", "--json", "--bind", "127.0.0.1:9", "--no-migrate"],
        &variables,
    )
    .await;
    assert!(shown.status.success(), "{shown:?}");
    let text = String::from_utf8(shown.stdout).unwrap();
    assert!(!text.contains("hush"), "{text}");
    let settings: Vec<Value> = serde_json::from_str(&text).unwrap();
    let setting = |name: &str| {
        settings
            .iter()
            .find(|setting| setting["name"] == name)
            .unwrap()
    };
    for (name, value, source, from) in [
        ("STOCK_BIND", json!("127.0.0.1:9"), "flag", "flag --bind"),
        ("STOCK_MIGRATE", json!("off"), "flag", "flag --migrate"),
        (
            "DATABASE_URL",
            json!("mysql://h/d"),
            "env",
            "env DATABASE_URL",
        ),
        ("STOCK_QUEUE", json!("4096"), "default", "default"),
        ("REDIS_PASSWORD", json!("***"), "env", "env REDIS_PASSWORD"),
        ("REDIS_PORT", json!("6379"), "default", "default"),
        ("REDIS_HOST", json!(null), "default", "default"),
    ] {
        let found = ["value", "source", "from"].map(|part| setting(name)[part].clone());
        assert_eq!(found, [value, json!(source), json!(from)], "{name}");
    }
    let table = run(&folder, &["config"], &variables).await;
    let table = String::from_utf8_lossy(&table.stdout).into_owned();
    assert!(!table.contains("hush"), "{table}");
    let row = table
        .lines()
        .find(|line| line.contains("REDIS_PASSWORD"))
        .unwrap();
    assert!(
        row.contains("***") && row.contains("env REDIS_PASSWORD"),
        "{row}"
    );
}

#[tokio::test]
async fn stock_serve_fails_on_unusable_settings_and_reports_the_cause() {
    let (folder, free_port) = (TempDir::new().unwrap(), [("STOCK_BIND", "127.0.0.1:0")]);
    for (args, variables, status, parts) in [
        (
            &["serve", "--bind", "0.0.0.0:0"][..],
            &[][..],
            2,
            &["STOCK_BIND", "STOCK_API_TOKEN"][..],
        ),
        (
            &["serve", "--repository", "hope"],
            &[],
            2,
            &["STOCK_REPOSITORY", "hope", "row-lock, redlock or resident"],
        ),
        (
            &["serve", "--repository", "resident", "--redis-host", "h"],
            &[("DATABASE_URL", "mysql://me:hush@h/d")],
            2,
            &["REDLOCK_NODES", "SQLite only"],
        ),
        (
            &["serve", "--no-migrate"],
            &[],
            1,
            &["sqlite:stock.db", "migrate the database first"],
        ),
        (
            &["serve"],
            &[("RUST_LOG", "a=b=c")],
            2,
            &["RUST_LOG", "a=b=c", "target=level"],
        ),
    ] {
        let output = run(&folder, args, &[variables, &free_port].concat()).await;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(status), "{said}");
        assert!(
            parts.iter().all(|part| said.contains(part)) && !said.contains("hush"),
            "{said}"
        );
    }
}

#[tokio::test]
async fn errors_of_commands_say_what_to_do() {
    let (folder, taken) = (
        TempDir::new().unwrap(),
        std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let taken_address = taken.local_addr().unwrap().to_string();
    for (args, status, advice) in [
        (
            &["serve", "--bind", &taken_address][..],
            1,
            "--bind or STOCK_BIND",
        ),
        (
            &["serve", "--drain", "5s"],
            2,
            "0 to 600 seconds, without a unit",
        ),
        (&["check"], 1, "the file does not exist; set DATABASE_URL"),
        (&["reconcile"], 2, "REDIS_HOST is not set"),
        (&["cache", "clear"], 2, "REDIS_HOST is not set"),
        (
            &["locks", "adopt", "--database-url", "mysql://h/d"],
            2,
            "REDLOCK_NODES is not set",
        ),
        (
            &["locks", "adopt", "--redlock-nodes", "localhost:6379"],
            2,
            "REDLOCK_NODES cannot be used: invalid lock node URL 1 of 1",
        ),
        (
            &["locks", "adopt", "--redlock-nodes=redis://a,redis://a"],
            2,
            "cannot be used: this server is listed twice",
        ),
        (&["health", "--timeout=3s"], 2, "1 to 60 seconds"),
        (&["import", "-", "--from-line=x"], 2, "a line number"),
        (
            &["import", "-", "--column", "sku=Artikel", "quantity=Bestand"],
            2,
            "unexpected argument 'quantity=***' found",
        ),
        (&["import", "-", " "], 2, "unexpected argument ' ' found"),
        (
            &["cache", "clear", "--redis-host", "localhost:6379"],
            2,
            "set REDIS_PORT",
        ),
        (
            &["logs", "prune", "--before", "soon"],
            2,
            "an age such as 90d",
        ),
        (
            &["logs", "prune", "--before", "1d"],
            1,
            "stock.db does not exist; set DATABASE_URL",
        ),
        (
            &["migrate", "--database-url", "sqlite:missing/stock.db"],
            1,
            "unable to open database file",
        ),
    ] {
        let output = run(&folder, args, &[]).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            (output.status.code(), said.matches(advice).count()),
            (Some(status), 1),
            "{args:?}: {said}"
        );
        assert!(
            !folder.path().join("stock.db").exists(),
            "{args:?} has created a database"
        );
    }
}

#[tokio::test]
async fn help_shows_only_the_settings_that_a_command_uses() {
    let folder = TempDir::new().unwrap();
    for (args, shown) in [
        (&["health"][..], ["--live", "--bind"]),
        (&["migrate"], ["--database-url", "--database-password"]),
        (&["logs", "prune"], ["--before", "--database-url"]),
        (&["locks", "adopt"], ["--database-url", "--redlock-nodes"]),
        (
            &["locks", "adopt"],
            ["--redlock-restart-guard", "REDLOCK_RESTART_GUARD"],
        ),
        (&["cache", "clear"], ["--redis-host", "--redis-tls"]),
        (&["cache", "warm"], ["Records to load", "--cache-warm"]),
        (&["reconcile"], ["--redis-host", "--redlock-nodes"]),
        (
            &["residents", "release"],
            ["Records to move", "--redis-host"],
        ),
    ] {
        let help = String::from_utf8(
            run(&folder, &[args, &["--help"]].concat(), &[])
                .await
                .stdout,
        )
        .unwrap();
        assert!(
            shown.iter().all(|part| help.contains(part)) && !help.contains("--origins"),
            "{help}"
        );
    }
}

#[tokio::test]
async fn stock_health_uses_tls_and_trusts_only_the_configured_certificate() {
    let folder = TempDir::new().unwrap();
    for name in ["own", "other"] {
        let made = rcgen::generate_simple_self_signed(["stock.example".to_owned()]).unwrap();
        std::fs::write(folder.path().join(format!("{name}.pem")), made.cert.pem()).unwrap();
        std::fs::write(
            folder.path().join(format!("{name}.key")),
            made.signing_key.serialize_pem(),
        )
        .unwrap();
    }
    let program = Service::start_in(
        &folder,
        &[("STOCK_TLS_CERT", "own.pem"), ("STOCK_TLS_KEY", "own.key")],
    )
    .await;
    let (_, port) = program.client.url().rsplit_once(':').unwrap();
    let bind = format!("127.0.0.1:{port}");
    for (name, expected) in [("own", 0), ("other", 1)] {
        let variables = [
            ("STOCK_TLS_CERT", &*format!("{name}.pem")),
            ("STOCK_TLS_KEY", &*format!("{name}.key")),
        ];
        let args = ["health", "--live", "--timeout", "60", "--bind", &bind];
        let output = run(&folder, &args, &variables).await;
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}

/// 0: success. 1: failure. 2: invalid settings. `bad_values…` and other tests check them in detail.
#[tokio::test]
async fn commands_exit_with_0_on_success_1_on_failure_and_2_on_bad_usage() {
    let folder = TempDir::new().unwrap();
    let help = run(&folder, &["--help"], &[]).await;
    let help = String::from_utf8_lossy(&help.stdout).into_owned();
    assert!(
        ["Exit status:", "\n  0  ", "\n  1  ", "\n  2  "]
            .iter()
            .all(|part| help.contains(part)),
        "{help}"
    );
    let away = [
        ("DATABASE_URL", "mysql://u@127.0.0.1:1/d"),
        ("REDLOCK_NODES", "redis://127.0.0.1:1"),
    ];
    let no_redis = [("REDIS_HOST", "127.0.0.1"), ("REDIS_PORT", "1")];
    type Case<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], i32);
    let cases: &[Case<'_>] = &[
        (&[], &[], 2),
        (&["walk"], &[], 2),
        (&["serve", "--walk"], &[], 2),
        (&["config"], &[], 0),
        (&["config"], &[("STOCK_QUEUE", "0")], 2),
        (&["migrate"], &[], 0),
        (&["migrate"], &away, 1),
        (
            &[
                "serve",
                "--bind",
                "203.0.113.1:1",
                "--api-token",
                "sixteen-letters.",
            ],
            &[],
            1,
        ),
        (
            &[
                "locks",
                "adopt",
                "--redlock-nodes=redis+cluster://127.0.0.1:1",
            ],
            &[],
            0,
        ),
        (&["locks", "adopt"], &[], 0),
        (&["locks", "adopt"], &away, 1),
        (&["logs", "prune", "--before", "1d"], &[], 0),
        (&["logs", "prune", "--before", "yesterday"], &[], 2),
        (&["logs", "prune", "--before", "1d"], &away, 1),
        (&["cache", "clear"], &no_redis, 1),
        (&["cache", "warm", ""], &no_redis, 2),
        (&["reconcile"], &no_redis, 1),
        (&["residents", "release"], &no_redis, 1),
        (&["health", "--bind", "127.0.0.1:1"], &[], 1),
        (&["health", "--timeout", "0"], &[], 2),
    ];
    for (args, variables, status) in cases {
        let output = run(&folder, args, variables).await;
        assert_eq!(output.status.code(), Some(*status), "{args:?}: {output:?}");
        assert_eq!(
            output.stderr.is_empty(),
            *status == 0,
            "{args:?}: {output:?}"
        );
    }
}

#[tokio::test]
async fn the_json_log_has_the_status_and_error_code_of_a_request() {
    let folder = TempDir::new().unwrap();
    let mut command = StockServer::command(STOCK);
    command.args(["--log-format", "json"]).current_dir(&folder);
    let service = StockServer::start(command.env("RUST_LOG", "info"))
        .await
        .unwrap();
    let response = Client::new(&service.url()).get("/v1/stocks/1/0").await;
    response.is_problem(404, "not_found");
    let answered = loop {
        let line = service.logged("", PATIENCE).await.unwrap();
        let line: Value = serde_json::from_str(&line).unwrap();
        if line["fields"]["message"] == "request completed" {
            break line;
        }
    };
    assert_eq!(
        (&answered["span"]["code"], &answered["span"]["status"]),
        (&json!("not_found"), &json!(404))
    );
}

#[tokio::test]
async fn without_a_default_database_an_existing_file_still_opens() {
    let folder = TempDir::new().unwrap();
    let off = [("STOCK_CREATE_DEFAULT_DATABASE", "off")];
    assert_eq!(
        run(&folder, &["migrate"], &off).await.status.code(),
        Some(2)
    );
    assert!(!folder.path().join("stock.db").exists());
    let named = ["migrate", "--database-url", "sqlite:stock.db"];
    for args in [&["config"][..], &named, &["migrate"]] {
        assert!(run(&folder, args, &off).await.status.success(), "{args:?}");
    }
}
