//! Programs that end right after their last lock leave no key.
//!
//! Each test starts itself again as the program under test.

use std::collections::BTreeSet;
use std::time::Instant;

use redlock::{Guard, Redlock};
use testkit::{PATIENCE, RedisServer};
use tokio::runtime::Runtime;

use crate::support::{LONG_TTL, NODE_TIMEOUT, SECOND, lock_keys, own_process};

const PROGRAMS: usize = 50;

/// Tells a program its nodes and its resource.
const NODES: &str = "ENDING_NODES";
const RESOURCE: &str = "ENDING_RESOURCE";

/// Runs `program` as the main function of fifty processes, one after another. `test` is the calling
/// test.
fn leaves_no_key(test: &str, program: fn()) {
    if std::env::var_os(NODES).is_some() {
        program();
        // Ends the process as a main function that returns. The test harness would take longer.
        std::process::exit(0);
    }
    let runtime = Runtime::new().unwrap();
    let servers = runtime.block_on(RedisServer::fleet(3)).unwrap();
    let nodes = servers
        .iter()
        .map(RedisServer::url)
        .collect::<Vec<_>>()
        .join(",");
    for number in 0..PROGRAMS {
        let mut command = own_process(module_path!(), test);
        let output = command
            .env(NODES, &nodes)
            .env(RESOURCE, format!("job:{number}"))
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
    let left = runtime.block_on(left_after_a_while(&servers));
    assert!(
        left.is_empty(),
        "{} of {PROGRAMS} programs left a key",
        left.len()
    );
}

/// The remaining keys, after all releases of the programs have arrived.
async fn left_after_a_while(servers: &[RedisServer]) -> BTreeSet<String> {
    let started = Instant::now();
    loop {
        let left = BTreeSet::from_iter(lock_keys(servers).await);
        if left.is_empty() || started.elapsed() > PATIENCE {
            return left;
        }
        tokio::time::sleep(SECOND / 50).await;
    }
}

async fn lock() -> (Redlock, Guard) {
    let nodes = std::env::var(NODES).unwrap();
    let builder = Redlock::builder()
        .nodes(nodes.split(','))
        .restart_guard(redlock::RestartGuard::Off);
    let redlock = builder
        .ttl(LONG_TTL)
        .max_ttl(LONG_TTL)
        .node_timeout(NODE_TIMEOUT)
        .build()
        .unwrap();
    let guard = redlock
        .lock(std::env::var(RESOURCE).unwrap())
        .await
        .unwrap();
    (redlock, guard)
}

#[test]
fn a_program_that_returns_from_main_leaves_no_key() {
    #[tokio::main]
    async fn main() {
        let (_redlock, _guard) = lock().await;
    }
    leaves_no_key("a_program_that_returns_from_main_leaves_no_key", main);
}

#[test]
fn a_program_of_one_thread_that_returns_from_main_leaves_no_key() {
    #[tokio::main(flavor = "current_thread")]
    async fn main() {
        let (_redlock, _guard) = lock().await;
    }
    leaves_no_key(
        "a_program_of_one_thread_that_returns_from_main_leaves_no_key",
        main,
    );
}

#[test]
fn a_program_that_drops_its_guard_after_its_runtime_leaves_no_key() {
    fn main() {
        let runtime = Runtime::new().unwrap();
        let (_redlock, _guard) = runtime.block_on(lock());
        drop(runtime);
    }
    leaves_no_key(
        "a_program_that_drops_its_guard_after_its_runtime_leaves_no_key",
        main,
    );
}
