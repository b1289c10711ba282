//! A kept turn ends with its process.
//!
//! Each test starts itself again as the program under test.

use std::sync::LazyLock;
use std::time::Duration;

use redlock::{Guard, Redlock};
use testkit::{Child, PATIENCE, RedisServer};
use tokio::runtime::Runtime;

use crate::support::{LONG_TTL, long_lived, millis, own_process, unguarded};

/// Tells a program its node.
const NODE: &str = "KEPT_TURN_NODE";

/// Runs `program` as the main function of a few processes, next to a loop that gets the lock again
/// only if they leave no key. `test` is the calling test.
fn leaves_no_key(test: &str, program: fn()) {
    if std::env::var_os(NODE).is_some() {
        program();
        // Ends the process as a main function that returns. The test harness would take longer.
        std::process::exit(0);
    }
    Runtime::new().unwrap().block_on(async {
        let servers = RedisServer::fleet(1).await.unwrap();
        let rival = long_lived(&servers).await;
        let looping = rival.clone();
        tokio::spawn(async move {
            loop {
                let _guard = looping.lock("job").wait(None).await.unwrap();
                tokio::time::sleep(millis(1)).await;
            }
        });
        for _ in 0..5 {
            let mut command = own_process(module_path!(), test);
            let child = Child::spawn(command.env(NODE, servers[0].url())).unwrap();
            let output = child.output(PATIENCE).await.unwrap();
            assert!(output.status.success(), "{output:?}");
            drop(rival.lock("job").wait(PATIENCE).await.unwrap());
        }
    });
}

fn manager() -> Redlock {
    let builder = unguarded().nodes([std::env::var(NODE).unwrap()]);
    builder.ttl(LONG_TTL).max_ttl(LONG_TTL).build().unwrap()
}

/// Loops until a lease has the token right after its predecessor's, as only a hand-over gives it.
async fn guard_in_kept_turn(redlock: &Redlock) -> Guard {
    let mut last = 0;
    loop {
        let guard = redlock.lock("job").await.unwrap();
        if guard.fence().get() == last + 1 {
            return guard;
        }
        last = guard.fence().get();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[test]
fn a_kept_turn_ends_with_its_manager() {
    fn main() {
        let (runtime, redlock) = (Runtime::new().unwrap(), manager());
        runtime.block_on(async { drop(guard_in_kept_turn(&redlock).await) });
        drop(redlock);
        std::mem::forget(runtime);
    }
    leaves_no_key("a_kept_turn_ends_with_its_manager", main);
}

#[test]
fn a_kept_turn_of_a_static_manager_ends_with_main() {
    static REDLOCK: LazyLock<Redlock> = LazyLock::new(manager);
    #[tokio::main]
    async fn main() {
        drop(guard_in_kept_turn(&REDLOCK).await);
    }
    leaves_no_key("a_kept_turn_of_a_static_manager_ends_with_main", main);
}

#[test]
fn blocking_release_ends_a_kept_turn() {
    fn main() {
        let (runtime, redlock) = (Runtime::new().unwrap(), manager());
        let guard = runtime.block_on(guard_in_kept_turn(&redlock));
        guard.blocking_release().unwrap();
        std::mem::forget((runtime, redlock));
    }
    leaves_no_key("blocking_release_ends_a_kept_turn", main);
}
