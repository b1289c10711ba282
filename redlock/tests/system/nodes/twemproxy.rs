//! Locks through twemproxy, which closes the connection at `HELLO`, `SCRIPT`, `INFO` and
//! `SUBSCRIBE`.

use std::net::SocketAddr;
use std::process::{Command, Stdio};

use futures_util::future::join_all;
use redlock::{Cause, Guard, LockError, Redlock};
use tempfile::TempDir;
use testkit::{
    Delivery, Direction, Mode, PATIENCE, Port, Process, Proxy, RedisServer, Reply, Restart,
};

use crate::support::accidents::{self, Rival};
use crate::support::cli::{assert_status, stdout};
use crate::support::full_node::fill;
use crate::support::logins::{run_job, word_after};
use crate::support::users::run_with_url;
use crate::support::{
    LONG_TTL, SECOND, command, connected, lock_keys, millis, scripts_run, unguarded,
};

/// A twemproxy that shards keys over its servers.
struct Twemproxy {
    _process: Process,
    port: Port,
    _statistics: Port,
    _folder: TempDir,
}

impl Twemproxy {
    async fn before(servers: &[RedisServer]) -> Self {
        Self::with_distribution(servers, "ketama").await
    }

    async fn with_distribution(servers: &[RedisServer], distribution: &str) -> Self {
        let setting = format!("distribution: {distribution}");
        Self::start(servers.iter().map(RedisServer::addr), &setting).await
    }

    async fn start(servers: impl IntoIterator<Item = SocketAddr>, setting: &str) -> Self {
        let (port, statistics) = (Port::draw().unwrap(), Port::draw().unwrap());
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("nutcracker.yml");
        let listen = port.addr();
        let mut settings =
            format!("locks:\n  listen: {listen}\n  redis: true\n  {setting}\n  servers:\n");
        for (number, server) in servers.into_iter().enumerate() {
            // With a name, the server gets the same keys on any port.
            settings += &format!("   - {server}:1 server{number}\n");
        }
        std::fs::write(&file, settings).unwrap();
        // Debian installs it outside the path of ordinary users.
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap());
        let mut command = Command::new("nutcracker");
        command.env("PATH", path).arg("--conf-file").arg(file);
        command.args(["--stats-addr", "127.0.0.1", "--stats-port"]);
        command.arg(statistics.number().to_string());
        let process = Process::spawn(command.stderr(Stdio::null())).unwrap();
        let listens = async || tokio::net::TcpStream::connect(listen).await.is_ok();
        testkit::eventually(listens).await;
        Self {
            _process: process,
            port,
            _statistics: statistics,
            _folder: folder,
        }
    }

    fn url(&self) -> String {
        format!("redis://{}", self.port.addr())
    }

    fn client(&self) -> Redlock {
        let builder = unguarded().nodes([self.url()]);
        builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap()
    }

    async fn assert_preflight_names_sharding(&self) {
        let url = self.url();
        for preflight in join_all((0..10).map(|_| run_with_url(&url, &["preflight"]))).await {
            assert_status(&preflight, 69);
            let said = stdout(&preflight);
            assert!(said.contains("proxy that shards"), "{said}");
            assert!(!said.contains("rejects writes"), "{said}");
        }
    }
}

async fn three_servers_with_the_script() -> Vec<RedisServer> {
    let servers = RedisServer::fleet(3).await.unwrap();
    for server in &servers {
        assert_status(&run_with_url(&server.url(), &["preflight"]).await, 0);
    }
    servers
}

/// Tries all `names` at once. A name that another client holds has no guard.
async fn try_all(redlock: &Redlock, names: impl Iterator<Item = &String>) -> Vec<Option<Guard>> {
    let attempts = join_all(names.map(|name| redlock.try_lock(name))).await;
    let guard = |attempt: Result<Guard, LockError>| {
        let attempt = attempt.inspect_err(|error| assert!(error.is_contended(), "{error}"));
        attempt.ok()
    };
    attempts.into_iter().map(guard).collect()
}

/// The names differ at their start, because twemproxy's hash hardly depends on the last letter.
fn many_names() -> Vec<String> {
    (0..60).map(|number| format!("{number}:order")).collect()
}

#[tokio::test]
async fn behind_a_sharding_twemproxy_each_single_name_has_one_holder_and_rising_tokens() {
    let servers = three_servers_with_the_script().await;
    // Only a client that obeys the floor gets tokens this far ahead of the clock.
    let floor = 8_000_000_000_000_000;
    for server in &servers {
        let value = format!("{floor} {floor}");
        command(server, &["SET", "redlock:fence:floor", &value]).await;
    }
    let proxy = Twemproxy::before(&servers).await;
    let (one, other, names) = (proxy.client(), proxy.client(), many_names());
    let mut tokens = vec![floor; names.len()];
    for _ in 0..10 {
        let (ones, others) = tokio::join!(
            try_all(&one, names.iter()),
            try_all(&other, names.iter().rev())
        );
        let pairs = ones.into_iter().zip(others.into_iter().rev());
        for (pair, token) in pairs.zip(&mut tokens) {
            let ((Some(guard), None) | (None, Some(guard))) = pair else {
                panic!("{pair:?}");
            };
            assert!(guard.fence().get() > *token, "{guard:?}");
            *token = guard.fence().get();
            guard.release().await.unwrap();
        }
    }
    for server in &servers {
        assert!(!server.keys("*:order}").await.is_empty(), "no counters");
    }
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn preflight_fails_behind_a_sharding_twemproxy_and_leaves_only_the_users_keys() {
    let servers = three_servers_with_the_script().await;
    let proxy = Twemproxy::before(&servers).await;
    let redlock = proxy.client();
    let guard = redlock.lock("job").await.unwrap();
    proxy.assert_preflight_names_sharding().await;
    assert_eq!(lock_keys(&servers).await, ["job"]);

    // Clients count the proxy's vote, so two healthy nodes do not make up for it.
    let healthy = RedisServer::fleet(2).await.unwrap();
    let urls = [proxy.url(), healthy[0].url(), healthy[1].url()].join(",");
    let preflight = run_with_url(&urls, &["preflight", "--node-timeout", "2s"]).await;
    assert_status(&preflight, 69);
    assert!(
        stdout(&preflight).starts_with("locks are not safe"),
        "{preflight:?}"
    );
    guard.release().await.unwrap();
}

#[tokio::test]
async fn preflight_fails_behind_a_twemproxy_that_picks_its_servers_at_random() {
    let servers = three_servers_with_the_script().await;
    let proxy = Twemproxy::with_distribution(&servers, "random").await;
    proxy.assert_preflight_names_sharding().await;
}

#[tokio::test]
async fn preflight_fails_behind_a_sharding_twemproxy_with_a_server_that_is_full_or_down() {
    let servers = three_servers_with_the_script().await;
    let proxy = Twemproxy::before(&servers).await;
    let before_two = Twemproxy::before(&servers[..2]).await;
    fill(&servers[1]).await;
    before_two.assert_preflight_names_sharding().await;
    servers[1].kill().await.unwrap();
    proxy.assert_preflight_names_sharding().await;
    before_two.assert_preflight_names_sharding().await;
}

/// Reloading the script again and again takes longer than the node timeout there.
#[tokio::test]
async fn preflight_names_sharding_if_a_distant_twemproxy_has_servers_without_the_script() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let proxy = Twemproxy::before(&servers).await;
    let network = Proxy::start(proxy.port.addr()).await;
    network.set(Mode::Delay(millis(2)));
    for _ in 0..3 {
        let builder = unguarded().nodes([format!("redis://{}", network.addr())]);
        let redlock = builder.node_timeout(millis(50)).build().unwrap();
        let preflight = redlock.preflight().await;
        assert!(
            preflight.to_string().contains("proxy that shards"),
            "{preflight}"
        );
    }
}

#[tokio::test]
async fn errors_name_sharding_if_servers_behind_twemproxy_lack_the_script_and_none_gets_it() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let proxy = Twemproxy::before(&servers).await;
    proxy.assert_preflight_names_sharding().await;

    let mut errors = Vec::new();
    for name in &many_names()[..10] {
        errors.extend(proxy.client().try_lock(name).await.err());
    }
    assert!(!errors.is_empty());
    for error in errors {
        assert!(error.to_string().contains("proxy that shards"), "{error}");
    }
    let hash = redis::Script::new(redlock::internals::script())
        .get_hash()
        .to_owned();
    let mut with_script = 0;
    for server in &servers {
        assert!(scripts_run(server).await > 0);
        let exists = command(server, &["SCRIPT", "EXISTS", &hash]).await;
        with_script += usize::from(exists == Reply::List(vec![Reply::Int(1)]));
    }
    assert_eq!(with_script, 1);
}

#[tokio::test]
async fn a_lock_through_twemproxy_excludes_direct_clients() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let proxy = Twemproxy::before(&servers).await;
    let (proxied, direct) = (proxy.client(), connected(&servers).await);
    let guard = proxied.try_lock(["a", "b"]).await.unwrap();
    assert!(direct.try_lock("b").await.unwrap_err().is_contended());
    guard.extend(10 * SECOND).await.unwrap();
    let token = guard.fence();
    guard.release().await.unwrap();

    let guard = direct.lock("a").await.unwrap();
    assert!(guard.fence() > token);
    let waiting = tokio::spawn(proxied.lock_shared("a"));
    assert!(proxied.try_lock("a").await.unwrap_err().is_contended());
    guard.release().await.unwrap();
    waiting.await.unwrap().unwrap().release().await.unwrap();
    assert_eq!(lock_keys(&servers).await, Vec::<String>::new());

    let preflight = proxied.preflight().await;
    assert!(preflight.has_quorum(), "{preflight}");
    assert!(preflight.to_string().contains("restarts"), "{preflight}");
    assert!(proxied.close(PATIENCE).await);
    assert_eq!(lock_keys(&servers).await, [""; 0]);
}

#[tokio::test]
async fn locks_work_again_when_the_server_behind_twemproxy_is_back() {
    let server = RedisServer::start().await.unwrap();
    let proxy = Twemproxy::before(std::slice::from_ref(&server)).await;
    let redlock = proxy.client();
    redlock.lock("job").await.unwrap().release().await.unwrap();
    server.kill().await.unwrap();
    testkit::eventually(async || {
        matches!(
            redlock.try_lock("job").await,
            Err(LockError::Unavailable { nodes, .. }) if nodes[0].cause == Cause::NotReady
        )
    })
    .await;
    server.restart(Restart::Empty).await.unwrap();
    redlock.lock("job").await.unwrap().release().await.unwrap();
}

#[tokio::test]
async fn a_restart_behind_twemproxy_gives_no_second_holder() {
    let cases = Rival::ALL.map(async |rival| {
        let servers = RedisServer::fleet(1).await.unwrap();
        let proxy = Twemproxy::before(&servers).await;
        let restart = async { servers[0].restart(Restart::Empty).await.unwrap() };
        rival.overlaps(&proxy.url(), restart).await
    });
    assert_eq!(join_all(cases).await, [false; 2]);
}

/// The snapshot brings the marker back, and an observer the script, so only `run_id` has changed.
#[tokio::test]
async fn a_restart_from_a_snapshot_behind_twemproxy_gives_no_second_holder() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let proxy = Twemproxy::before(&servers).await;
    let [holder, rival] = [(); 2].map(|()| accidents::client(&proxy.url()));
    assert!(holder.ready(PATIENCE).await && rival.ready(PATIENCE).await);
    command(&servers[0], &["SAVE"]).await;
    let _held = holder.lock("job").renew(false).await.unwrap();
    // This server has no log that the test kit would delete, so it loads the snapshot.
    servers[0].restart(Restart::Empty).await.unwrap();
    assert_eq!(servers[0].keys("redlock:fence:marker:*").await.len(), 1);
    run_with_url(&servers[0].url(), &["inspect", "job"]).await;
    let error = rival.try_lock("job").await.unwrap_err();
    assert!(error.to_string().contains("may have lost keys"), "{error}");
}

/// The proxy sends a lock on two names to the server of the first.
#[tokio::test]
async fn a_sharding_twemproxy_gives_no_name_a_second_holder() {
    let servers = three_servers_with_the_script().await;
    let proxy = Twemproxy::before(&servers).await;
    let url = proxy.url();
    assert!(accidents::client(&url).ready(PATIENCE).await);
    let cases = (0..12).map(async |number| {
        let names = [format!("{number}:first"), format!("9{number}:second")];
        let connected = accidents::client(&url);
        assert!(connected.ready(PATIENCE).await);
        let _held = accidents::client(&url).try_lock(&names[..]).await.ok()?;
        let waiting = connected.lock(&names[1]).wait(SECOND).await;
        let new = accidents::client(&url).try_lock(&names[1]).await;
        Some(waiting.is_ok() || new.is_ok())
    });
    let overlaps = Vec::from_iter(join_all(cases).await.into_iter().flatten());
    assert!(
        !overlaps.is_empty() && !overlaps.contains(&true),
        "{overlaps:?}"
    );
}

#[tokio::test]
async fn a_server_that_closes_its_connections_to_twemproxy_counts_as_an_outage() {
    let server = RedisServer::start().await.unwrap();
    let closing = Proxy::with_hook(server.addr(), |direction, bytes| {
        if direction == Direction::Requests {
            return Delivery::Whole;
        }
        bytes.clear();
        Delivery::ThenClose
    });
    let closing = closing.await;
    let proxy = Twemproxy::start([closing.addr()], "").await;
    let preflight = proxy.client().preflight().await;
    assert_eq!(
        preflight.nodes[0].ineligible,
        Some(Cause::NotReady),
        "{preflight}"
    );
    assert!(!preflight.to_string().contains("~redlock:*"), "{preflight}");
}

#[tokio::test]
async fn the_advice_for_a_twemproxy_with_a_password_gets_the_lock() {
    let server = RedisServer::start().await.unwrap();
    command(&server, &["CONFIG", "SET", "requirepass", "secret"]).await;
    let proxy = Twemproxy::start([server.addr()], "redis_auth: secret").await;
    let address = proxy.port.addr();
    for login in ["", "secret@", ":wrong@"] {
        let error = run_job(&format!("redis://{login}{address}"), &[], 69).await;
        let start = word_after("start the URL with ", &error).replace("PASSWORD", "secret");
        run_job(&format!("{start}{address}"), &[], 0).await;
    }
}
