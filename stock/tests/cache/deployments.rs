//! The program with Redis servers as in real deployments: refusing, shared, or with unusual passwords.

use std::time::Instant;

use redis::aio::MultiplexedConnection;
use testkit::{RedisServer, eventually};

use super::SOON;
use crate::program::{Service, run};

/// A part of a password with all printable characters. It looks the same in a URL and in quotes.
const SECRET: &str = "ABCDEFGHIJKLM";

/// The log message about a Redis that cannot be used.
const UNUSABLE: &str = "Redis cannot be used";

/// Connects before the server begins to refuse its clients.
async fn early_connection(redis: &RedisServer) -> MultiplexedConnection {
    redis::Client::open(redis.url())
        .unwrap()
        .get_multiplexed_async_connection()
        .await
        .unwrap()
}

/// The number of connections since the start of the server.
async fn connections(early: &mut MultiplexedConnection) -> u64 {
    let info: String = redis::cmd("INFO")
        .arg("stats")
        .query_async(early)
        .await
        .unwrap();
    let count = info
        .lines()
        .find_map(|line| line.strip_prefix("total_connections_received:"))
        .unwrap();
    count.trim().parse().unwrap()
}

/// A wrong password, a missing permission, a full and a read-only Redis.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_that_refuses_its_clients_is_named_once_and_asked_less_and_less() {
    tokio::join!(
        is_named_once(
            &["CONFIG", "SET", "requirepass", "right"],
            "hush\n",
            "WRONGPASS"
        ),
        is_named_once(
            &["ACL", "SETUSER", "default", "-subscribe"],
            "",
            "permission"
        ),
        is_named_once(&["CONFIG", "SET", "maxmemory", "1"], "", "maxmemory"),
        is_named_once(&["REPLICAOF", "127.0.0.1", "1"], "", "read only"),
    );
}

async fn is_named_once(spoil: &[&str], password: &str, cause: &str) {
    let redis = RedisServer::start().await.unwrap();
    let mut early = early_connection(&redis).await;
    redis.command(spoil).await.unwrap();
    let (before, since, port) = (
        connections(&mut early).await,
        Instant::now(),
        redis.port().to_string(),
    );
    let settings = [
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &port),
        ("REDIS_PASSWORD", password),
    ];
    let service = Service::start(&settings).await;
    let mut seen = before;
    while seen < before + 6 {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        seen = connections(&mut early).await;
    }
    // The pauses before the fifth attempt and the sixth are longer than this together.
    assert!(
        since.elapsed().as_millis() > 1_200,
        "{cause}: {} connections in {:?}",
        seen - before,
        since.elapsed()
    );
    eventually(SOON, async || service.said().contains(UNUSABLE)).await;
    let said = service.said();
    let lines: Vec<_> = said
        .lines()
        .filter(|line| line.contains(UNUSABLE))
        .collect();
    assert!(
        lines.len() == 1 && lines[0].contains("WARN") && lines[0].contains(cause),
        "{cause}: {lines:?}"
    );
    assert!(!said.contains("hush"), "{said}");
    assert_eq!(
        service.get("/v1/stocks/1/0").await.status(),
        404,
        "the service works without it"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_with_the_records_of_another_database_is_named() {
    let redis = RedisServer::start().await.unwrap();
    let port = redis.port().to_string();
    let start = async |database: &'static str, db: &'static str, repository: &'static str| {
        let redis = [
            ("REDIS_HOST", "127.0.0.1"),
            ("REDIS_PORT", &*port),
            ("REDIS_DB", db),
        ];
        let own = [
            ("DATABASE_URL", database),
            ("STOCK_REPOSITORY", repository),
            ("RUST_LOG", "info"),
        ];
        let service = Service::start(&[redis, own].concat()).await;
        if repository != "resident" {
            eventually(SOON, async || {
                service.figure("stock_cache_connected").await > 0.5
            })
            .await;
        }
        service
    };
    let warning = "the records of another database";
    for (database, db, repository) in [
        ("sqlite:production.db", "0", "redlock"),
        ("sqlite:production.db", "0", "resident"),
        ("sqlite:staging.db", "1", "redlock"),
    ] {
        let said = start(database, db, repository).await.said();
        assert!(!said.contains(warning), "{said}");
    }
    for repository in ["redlock", "resident"] {
        let service = start("sqlite:staging.db", "0", repository).await;
        eventually(SOON, async || service.said().contains(warning)).await;
        let said = service.said();
        assert!(
            said.contains("sqlite:production.db") && said.contains("sqlite:staging.db"),
            "{said}"
        );
    }
    // The database has moved to another address.
    let settings = [("REDIS_HOST", "127.0.0.1"), ("REDIS_PORT", &*port)];
    assert!(run(&["cache", "clear"], &settings).await.status.success());
    assert!(
        !start("sqlite:staging.db", "0", "redlock")
            .await
            .said()
            .contains(warning)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_password_may_have_any_character_and_is_shown_nowhere() {
    let redis = RedisServer::start().await.unwrap();
    let password: String = (' '..='~').chain("%41%zz+ä€😀".chars()).collect();
    redis
        .command(&["CONFIG", "SET", "requirepass", &password])
        .await
        .unwrap();
    let (port, wrong, folder) = (
        redis.port().to_string(),
        format!("{password}!"),
        tempfile::tempdir().unwrap(),
    );
    let database = format!("sqlite:{}/stock.db", folder.path().display());
    let settings = |password| {
        let place = [("REDIS_HOST", "127.0.0.1"), ("REDIS_PORT", &*port)];
        [
            place,
            [("REDIS_PASSWORD", password), ("DATABASE_URL", &*database)],
        ]
        .concat()
    };
    let mut said = Vec::new();
    for (repository, password) in [
        ("redlock", &password),
        ("resident", &password),
        ("redlock", &wrong),
    ] {
        let own = vec![
            ("STOCK_REPOSITORY", repository),
            ("RUST_LOG", "trace"),
            ("STOCK_LOG_FORMAT", "json"),
        ];
        let service = Service::start(&[settings(password), own].concat()).await;
        match (repository, password == &wrong) {
            (_, true) => eventually(SOON, async || service.said().contains(UNUSABLE)).await,
            ("redlock", _) => {
                eventually(SOON, async || {
                    service.figure("stock_cache_connected").await > 0.5
                })
                .await;
            }
            _ => eventually(SOON, async || service.get("/readyz").await.status() == 200).await,
        }
        said.push(service.said());
    }
    for (args, password, status) in [
        (&["config"][..], &password, 0),
        (&["config", "--json"], &password, 0),
        (&["cache", "clear"], &password, 0),
        (&["cache", "clear"], &wrong, 1),
        (
            &["serve", "--bind", "127.0.0.1:0", "--repository", "resident"],
            &wrong,
            1,
        ),
        (&["serve", "--redis-tls", "perhaps"], &password, 2),
    ] {
        let output = run(args, &settings(password)).await;
        said.push(format!("{args:?}: {output:?}"));
        assert_eq!(output.status.code(), Some(status), "{args:?}");
    }
    assert!(
        password.contains(SECRET) && !said.iter().any(|said| said.contains(SECRET)),
        "{said:?}"
    );
}

/// Kubernetes sets these variables for services that are called redis, stock, database and redlock.
#[tokio::test]
async fn variables_that_an_orchestrator_sets_by_itself_do_not_count() {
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
