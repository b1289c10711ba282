//! No output shows a secret: passwords and the token, with any characters.

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::json;
use testkit::{RedisServer, eventually};

use super::SOON;
use crate::backends::Backend;
use crate::http::http_client;
use crate::program::{Service, run};

/// A part of every secret here. It looks the same in a URL and in quotes.
const PART: &str = "ABCDEFGHIJKLM";

/// A password with every printable character.
fn password() -> String {
    (' '..='~').collect()
}

/// Percent-encodes every character.
fn encoded(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

#[track_caller]
fn assert_hidden(text: &str, from: &str) {
    let line = text
        .lines()
        .find(|line| line.contains(PART) || line.contains(&encoded(PART)));
    assert!(line.is_none(), "{from}: {line:?}");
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

/// Checks all kinds of answers and all log lines, also after the database and the lock nodes were stopped.
#[tokio::test(flavor = "multi_thread")]
async fn no_answer_and_no_log_line_of_the_service_shows_a_secret() {
    let (password, token) = (password(), password().trim().to_owned());
    let (backend, nodes, redis) = tokio::join!(
        Backend::mariadb(),
        RedisServer::fleet(3),
        RedisServer::start()
    );
    let (nodes, redis) = (nodes.unwrap(), redis.unwrap());
    let quoted = password.replace('\\', "\\\\").replace('\'', "''");
    backend
        .server()
        .query(
            "",
            &format!("CREATE USER clerk@'%' IDENTIFIED BY '{quoted}'"),
        )
        .await
        .unwrap();
    backend
        .server()
        .query("", "GRANT ALL ON *.* TO clerk@'%'")
        .await
        .unwrap();
    for server in nodes.iter().chain([&redis]) {
        server
            .command(&["CONFIG", "SET", "requirepass", &password])
            .await
            .unwrap();
    }
    let urls: Vec<_> = nodes
        .iter()
        .map(|node| format!("redis://:{}@{}", encoded(&password), node.addr()))
        .collect();
    let settings = [
        (
            "DATABASE_URL",
            &*backend
                .url
                .replace("root@", &format!("clerk:{}@", encoded(&password))),
        ),
        ("REDLOCK_NODES", &urls.join(",")),
        ("REDLOCK_RESTART_GUARD", "off"),
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &redis.port().to_string()),
        ("REDIS_PASSWORD", &password),
        ("STOCK_API_TOKEN", &token),
        ("RUST_LOG", "trace"),
        ("RUST_BACKTRACE", "1"),
    ];
    let service = Service::start(&settings).await;
    eventually(SOON, async || service.get("/readyz").await.status() == 200).await;
    let http = http_client();
    let ask = async |method: &Method, path: &str, token: &str| {
        let request = http
            .request(method.clone(), format!("{}{path}", service.url()))
            .bearer_auth(token);
        let request = request.header("idempotency-key", "once");
        let body = json!({"product_id": 7, "stock": 5, "quantity": 1})
            .as_object()
            .unwrap()
            .clone();
        let wanted = if *method == Method::PUT {
            &["product_id", "stock"][..]
        } else {
            &["quantity"]
        };
        let body = body
            .into_iter()
            .filter(|(name, _)| wanted.contains(&name.as_str()))
            .collect::<serde_json::Map<_, _>>();
        let mut answer = if *method == Method::GET {
            request
        } else {
            request.json(&body)
        }
        .send()
        .await
        .unwrap();
        let mut text = format!("{:?}\n", answer.headers());
        // The stream never ends.
        while let Some(piece) = answer.chunk().await.unwrap() {
            text += &String::from_utf8_lossy(&piece);
            if path.ends_with("stream") {
                break;
            }
        }
        assert_hidden(&text, path);
        answer.status().as_u16()
    };
    let get = Method::GET;
    let requests = [
        (&Method::PUT, "/v1/stocks/1/0"),
        (&Method::POST, "/v1/stocks/1/0/lock"),
        (&Method::POST, "/v1/operations"),
        (&get, "/v1/stocks/1/0"),
        (&get, "/v1/stocks?variant_id=1"),
        (&get, "/v1/stocks/1/0/logs"),
        (&get, "/v1/orders/1/holds"),
        (&get, "/v1/requests/once"),
        (&get, "/v1/room"),
        (&get, "/v1/room/stream"),
        (&get, "/healthz"),
        (&get, "/readyz"),
        (&get, "/metrics"),
        (&get, "/openapi.json"),
        (&get, "/docs/"),
        (&get, "/"),
        (&get, "/nowhere"),
    ];
    let wrong = format!("{token}!");
    let mut statuses = Vec::new();
    for (method, path) in &requests {
        statuses.push(ask(method, path, &token).await);
        ask(method, path, &wrong).await;
    }
    backend.server().kill().await.unwrap();
    for server in nodes.iter().chain([&redis]) {
        server.kill().await.unwrap();
    }
    statuses.extend(
        join_all(
            requests
                .iter()
                .map(|(method, path)| ask(method, path, &token)),
        )
        .await,
    );
    assert!(
        [200, 201, 404, 422, 503]
            .iter()
            .all(|status| statuses.contains(status)),
        "{statuses:?}"
    );
    let log = service.said();
    assert!(
        log.contains("DEBUG") && log.contains("cannot connect"),
        "{log}"
    );
    assert_hidden(&log, "log");
}

/// Such a server repeats the login in its answer.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_that_does_not_know_the_login_shows_no_password() {
    let redis = RedisServer::builder()
        .arg("--rename-command")
        .arg("HELLO")
        .arg("HI")
        .start()
        .await
        .unwrap();
    let (port, password) = (redis.port().to_string(), PART);
    let settings = [
        ("REDIS_HOST", "127.0.0.1"),
        ("REDIS_PORT", &*port),
        ("REDIS_PASSWORD", password),
    ];
    let service = Service::start(&settings).await;
    eventually(SOON, async || {
        service.said().contains("unknown command 'HELLO'")
    })
    .await;
    assert_hidden(&service.said(), "log");
    let output = run(&["cache", "clear"], &settings).await;
    assert_hidden(&format!("{output:?}"), "cache clear");
}
