//! If the lock is lost, all processes end that the command has started.

use testkit::{RedisServer, eventually};

use crate::support::cli::{Notes, assert_status, ended, script, state};
use crate::support::lock_keys;

#[tokio::test]
async fn losing_the_lock_kills_every_descendant_process_of_the_job() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let pids = notes.quoted("pids");
    // A child, a grandchild whose parent has ended, a process in another session, and one that
    // ignores SIGTERM.
    let work = format!(
        "echo $$ >> {pids}; sleep 300 & echo $! >> {pids}; (sh -c 'sleep 300 & echo $! >> \"{0}\"'); \
         (setsid sh -c 'echo $$ >> \"{0}\"; exec sleep 300' &); (trap '' TERM; sh -c 'echo $$ >> \"{0}\"; sleep 300') & wait",
        notes.path("pids").display()
    );
    // The kernel cuts names at 15 bytes, so this one ends inside a character.
    let cut = format!(
        "printf резервная > /proc/$$/comm; echo $$ >> \"$0\"; {}",
        notes.until_end().replace('\'', "\"")
    );
    let work = format!("setsid sh -c '{cut}' {pids} > /dev/null 2>&1 & {work}");
    let options = ["--ttl", "3s", "--grace", "200ms", "--node-timeout", "2s"];
    let child = script(&servers, &options, &work).spawn().unwrap();
    let pids = notes.lines("pids", 6).await;
    assert!(pids.iter().all(|pid| state(pid).is_some()), "{pids:?}");
    servers[0].pause().await.unwrap();
    assert_status(&ended(child).await, 76);
    let left: Vec<_> = pids.iter().filter(|pid| state(pid).is_some()).collect();
    assert!(left.is_empty(), "{left:?} of {pids:?}");
}

#[tokio::test]
async fn a_process_that_handles_sigterm_gets_the_grace_period() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let work = format!(
        "trap \"sleep 0.3; echo cleaned >> {0}; exit 0\" TERM; echo up >> {0}; {1}",
        notes.quoted("log"),
        notes.until_end()
    );
    // `ended` gives up long before the grace period is over.
    let child = script(&servers, &["--max-hold", "2s", "--grace", "10m"], &work)
        .spawn()
        .unwrap();
    assert_status(&ended(child).await, 76);
    assert_eq!(notes.lines("log", 2).await, ["up", "cleaned"]);
}

#[tokio::test]
async fn a_background_process_survives_when_its_job_exits_normally() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let pid = notes.quoted("pid");
    let daemon = format!("echo $$ > {pid}; {}", notes.until_end());
    let work = format!("({daemon}) > /dev/null 2>&1 & while [ ! -s {pid} ]; do sleep 0.05; done");
    // `$$` in a subshell is the id of the script, so the daemon gets its own shell.
    let work = work.replace(
        &format!("({daemon})"),
        &format!("sh -c \"{}\"", daemon.replace('$', "\\$")),
    );
    let child = script(&servers, &[], &work).spawn().unwrap();
    assert_status(&ended(child).await, 0);
    let pid = notes.lines("pid", 1).await.remove(0);
    assert!(state(&pid).is_some());
    assert_eq!(lock_keys(&servers).await, [""; 0]);
    notes.end();
    eventually(|| async { state(&pid).is_none() }).await;
}

#[tokio::test]
async fn run_reaps_orphaned_processes_while_the_job_is_still_running() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let work = format!(
        "(sh -c 'sleep 0.2 & echo $! > \"{0}\"'); echo up > {1}; {2}",
        notes.path("pid").display(),
        notes.quoted("up"),
        notes.until_end()
    );
    let child = script(&servers, &[], &work).spawn().unwrap();
    notes.lines("up", 1).await;
    let pid = notes.lines("pid", 1).await.remove(0);
    // The process has ended, and is no zombie.
    eventually(|| async { !std::path::Path::new(&format!("/proc/{pid}")).exists() }).await;
    notes.end();
    assert_status(&ended(child).await, 0);
}
