//! No output shows a secret: passwords and the token, with any characters.

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::json;
use testkit::{RedisServer, SqlServer, eventually};

use crate::support::backends::Backend;
use crate::support::http::http_client;
use crate::support::program::{Service, run};
use crate::support::secrets::{PART, assert_hidden, encoded, password};

/// Checks all kinds of answers and all log lines, also after the database and the lock nodes were
/// stopped.
#[tokio::test(flavor = "multi_thread")]
async fn no_response_and_no_log_line_of_the_service_shows_a_secret() {
    let (password, token) = (password(), password().trim().to_owned());
    let (backend, nodes, redis) = tokio::join!(
        Backend::own_server(),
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
    eventually(async || service.get("/readyz").await.status() == 200).await;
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
    let log = service.log();
    assert!(
        log.contains("DEBUG") && log.contains("cannot connect"),
        "{log}"
    );
    assert_hidden(&log, "log");
}

/// The server repeats the name of a database that it cannot open.
#[tokio::test]
async fn a_database_may_have_spaces_but_a_password_that_is_pasted_after_it_is_not_shown() {
    let server = SqlServer::start().await.unwrap();
    let user = "CREATE USER app@'%' IDENTIFIED BY '1234 -abcd'";
    server.query("", user).await.unwrap();
    let address = server.addr();
    let app = format!("app:1234 -abcd@{address}");
    let migrate = async |url: &str| {
        run(
            &["migrate"],
            &[("DATABASE_URL", url), ("RUST_LOG", "trace")],
        )
        .await
    };
    for name in ["shop - Copy", "a=b"] {
        server.create_database(name).await.unwrap();
        let grant = format!("GRANT ALL ON `{name}`.* TO app@'%'");
        server.query("", &grant).await.unwrap();
        let output = migrate(&format!("mysql://{app}/{name}")).await;
        assert!(output.status.success(), "{output:?}");
        let said = migrate(&format!("mysql://root@{address}/{name}"))
            .await
            .stdout;
        assert_eq!(
            said,
            format!("mysql://{address}/{name} is up to date\n").as_bytes()
        );
    }

    let mut texts = testkit::pasted_passwords("mysql", &mut testkit::seeded_rng());
    let password = testkit::PASSWORD_ENDS.concat();
    let paths = [
        format!("shop password {password}"),
        format!("shop,{password}"),
        format!("test?charset={password}"),
        format!("test?timezone={password}"),
        format!("a=b?charset=utf8mb4 -p{password}"),
        format!("shop\n{}", password.repeat(30)),
    ];
    texts.extend(paths.map(|path| format!("mysql://127.0.0.1:1/{path}")));
    for path in texts
        .iter()
        .filter_map(|text| text.strip_prefix("mysql://127.0.0.1:1/"))
    {
        for start in [
            format!("root@{address}"),
            app.clone(),
            format!("{app},{address}"),
        ] {
            let output = migrate(&format!("mysql://{start}/{path}")).await;
            let said = format!("{output:?}");
            let is_shown = testkit::PASSWORD_ENDS.iter().any(|end| said.contains(end));
            assert!(
                !output.status.success() && !is_shown,
                "{start}/{path}: {said}"
            );
        }
    }
}

/// The server repeats the user, and truncates a long one.
#[tokio::test]
async fn a_rejected_login_does_not_show_the_user() {
    let backend = Backend::mariadb().await;
    for user in [format!("stock%3A{PART}"), PART.repeat(20)] {
        let url = backend.url.replace("root@", &format!("{user}@"));
        let output = run(
            &["migrate"],
            &[("DATABASE_URL", &url), ("RUST_LOG", "trace")],
        )
        .await;
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(said.contains("rejected the login"), "{said}");
        assert_hidden(&said, "migrate");
    }
}

/// Such a server repeats the login in its answer.
#[tokio::test(flavor = "multi_thread")]
async fn a_redis_error_that_echoes_the_login_does_not_leak_the_password() {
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
    eventually(async || service.log().contains("unknown command 'HELLO'")).await;
    assert_hidden(&service.log(), "log");
    let output = run(&["cache", "clear"], &settings).await;
    assert_hidden(&format!("{output:?}"), "cache clear");
}
