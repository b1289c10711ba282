//! The program with a Redis that is shared, or has an unusual password.

use testkit::{RedisServer, eventually};

use crate::support::program::{Service, run};

/// A part of a password with all printable characters. It looks the same in a URL and in quotes.
const SECRET: &str = "ABCDEFGHIJKLM";

/// The log message about a Redis that cannot be used.
pub(crate) const UNUSABLE: &str = "Redis cannot be used";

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
            (_, true) => eventually(async || service.log().contains(UNUSABLE)).await,
            ("redlock", _) => {
                eventually(async || service.figure("stock_cache_connected").await > 0.5).await;
            }
            _ => eventually(async || service.get("/readyz").await.status() == 200).await,
        }
        said.push(service.log());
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

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn connections_to_the_shared_redis_send_each_command_at_once() {
    use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

    let redis = RedisServer::start().await.unwrap();
    let port = redis.port().to_string();
    let service = Service::start(&[("REDIS_HOST", "127.0.0.1"), ("REDIS_PORT", &port)]).await;
    eventually(async || service.figure("stock_cache_connected").await > 0.5).await;
    let pid = Pid::from_raw(service.id().cast_signed()).unwrap();
    let process = pidfd_open(pid, PidfdFlags::empty()).unwrap();
    let files =
        (0..256).filter_map(|number| pidfd_getfd(&process, number, PidfdGetfdFlags::empty()).ok());
    let sockets = files.map(std::net::TcpStream::from);
    let to_redis = sockets.filter(|socket| socket.peer_addr().ok() == Some(redis.addr()));
    let no_delay = Vec::from_iter(to_redis.map(|socket| socket.nodelay().unwrap()));
    assert!(
        !no_delay.is_empty() && !no_delay.contains(&false),
        "{no_delay:?}"
    );
}
