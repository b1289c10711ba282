//! Our locks and those of other languages exclude each other on the same nodes.
//!
//! Needs a Python interpreter in `TESTKIT_PYTHON` with pottery and redlock-py.
//! `cargo xtask test --long` installs it.

use std::assert_matches;
use std::process::Command;

use redlock::{Builder, LockError, Redlock};
use testkit::{Child, PATIENCE, RedisServer};

use crate::support::{LONG_TTL, SECOND, builder_for};

const POTTERY: &str = r#"
import sys
from redis import Redis
from pottery import Redlock
masters = {Redis.from_url(url) for url in sys.argv[1:]}

lock = Redlock(key="order:42", masters=masters, auto_release_time=30)
for line in sys.stdin:
    if line.strip() == "acquire":
        print(lock.acquire(blocking=False), flush=True)
    else:
        lock.release()
        print(True, flush=True)
"#;

const REDLOCK_PY: &str = r#"
import sys
from redlock import Redlock
manager = Redlock([{"host": "127.0.0.1", "port": int(url.rsplit(":", 1)[1])} for url in sys.argv[1:]], retry_count=1)
lock = False
for line in sys.stdin:
    if line.strip() == "acquire":
        lock = manager.lock("order:42", 30000)
        print(bool(lock), flush=True)
    else:
        manager.unlock(lock)
        print(True, flush=True)
"#;

/// A lock client in another language, controlled by lines of text.
struct Foreign(Child);

impl Foreign {
    fn start(script: &str, servers: &[RedisServer]) -> Self {
        let python = std::env::var("TESTKIT_PYTHON")
            .expect("TESTKIT_PYTHON names a Python with pottery and redlock-py; see xtask");
        let mut command = Command::new(python);
        command.args(["-c", script]);
        command.args(servers.iter().map(RedisServer::url));
        Self(Child::spawn(&mut command).unwrap())
    }

    async fn ask(&self, what: &str) -> bool {
        self.0.say(what).await.unwrap();
        self.0.line_after("", 20 * SECOND).await.unwrap() == "True"
    }
}

async fn exclude_each_other(script: &str, family: impl Fn(Builder) -> Builder) {
    let servers = RedisServer::fleet(3).await.unwrap();
    let ours: Redlock = family(builder_for(&servers).ttl(LONG_TTL).max_ttl(LONG_TTL))
        .build()
        .unwrap();
    let theirs = Foreign::start(script, &servers);

    assert!(theirs.ask("acquire").await, "a free lock is theirs");
    let refused = ours.try_lock("order:42").await;
    assert_matches!(refused, Err(LockError::Contended { .. }));
    assert!(theirs.ask("release").await);

    let guard = ours
        .lock("order:42")
        .wait(5 * SECOND)
        .await
        .expect("a released lock is ours");
    assert!(!theirs.ask("acquire").await, "and not theirs");
    guard.release().await.unwrap();
    assert!(ours.close(PATIENCE).await);
    assert!(theirs.ask("acquire").await, "until we release it");
    assert!(theirs.ask("release").await);
}

#[tokio::test]
async fn our_locks_and_python_pottery_locks_exclude_each_other() {
    exclude_each_other(POTTERY, |builder| builder.key_prefix("redlock:")).await;
}

#[tokio::test]
async fn our_locks_and_redlock_py_locks_exclude_each_other() {
    exclude_each_other(REDLOCK_PY, |builder| builder).await;
}
