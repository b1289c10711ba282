//! `redlock run` with `--slots` and with `--shared`.

use serde_json::Value;
use testkit::RedisServer;

use crate::support::cli::{
    Notes, assert_status, ended, manager, output, redlock, script, stderr, stdout,
};
use crate::support::{SECOND, lock_keys};

const SHOW: &str = "echo $REDLOCK_SLOT $REDLOCK_RESOURCE";

#[tokio::test]
async fn run_with_slots_gives_each_job_its_own_slot_and_makes_extra_jobs_wait() {
    let (servers, notes) = (RedisServer::fleet(3).await.unwrap(), Notes::new());
    let job = format!("{SHOW} >>{}; {}", notes.quoted("jobs"), notes.until_end());
    let options = ["--slots", "2", "--wait", "forever"];
    let start = || script(&servers, &options, &job).spawn().unwrap();
    let mut jobs = vec![start(), start()];
    let mut lines = notes.lines("jobs", 2).await;
    lines.sort();
    assert_eq!(lines, ["0 job:0", "1 job:1"]);

    jobs.push(start());
    for (options, status) in [
        (["--wait", "0"], 75),
        (["--wait", "1s"], 75),
        (["--if-held", "skip"], 0),
    ] {
        let options = [&["--slots", "2"][..], &options[..]].concat();
        let refused = output(script(&servers, &options, "echo ran")).await;
        assert_status(&refused, status);
        assert_eq!(stdout(&refused), "");
    }
    assert_eq!(notes.read("jobs").lines().count(), 2);

    notes.end();
    for job in jobs {
        assert_status(&ended(job).await, 0);
    }
    assert_eq!(notes.read("jobs").lines().count(), 3);
}

#[tokio::test]
async fn run_with_slots_keeps_one_slot_for_at_least_and_skips_only_if_all_are_held() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let options = "--slots 2 --if-held skip --at-least 5m --max-ttl 5m --json";
    let options: Vec<_> = options.split(' ').collect();
    for taken in 1..=2 {
        let ran = output(script(&servers, &options, SHOW)).await;
        assert_status(&ran, 0);
        // A slow start is explained first.
        let events = stderr(&ran);
        let acquired = events.lines().find(|line| line.contains("\"acquired\""));
        let event: Value = serde_json::from_str(acquired.unwrap()).unwrap();
        let name = event["resources"][0].as_str().unwrap();
        assert_eq!(stdout(&ran), format!("{} {name}\n", event["slot"]));
        assert_eq!(lock_keys(&servers).await.len(), taken);
    }
    let skipped = output(script(&servers, &options, SHOW)).await;
    assert_status(&skipped, 0);
    assert!(stderr(&skipped).contains("\"skipped\""), "{skipped:?}");
}

#[tokio::test]
async fn the_semaphore_slot_of_a_killed_run_becomes_free_again() {
    let (servers, notes) = (RedisServer::fleet(3).await.unwrap(), Notes::new());
    let redlock = manager(&servers);
    let _other = redlock.lock("job:0").await.unwrap();
    let job = format!("{SHOW} >{}; {}", notes.quoted("job"), notes.until_end());
    let mut holder = script(&servers, &["--slots", "2", "--ttl", "4s"], &job)
        .spawn()
        .unwrap();
    assert_eq!(notes.lines("job", 1).await, ["1 job:1"]);
    holder.kill().await.unwrap();
    let guard = redlock.lock_any(["job:0", "job:1"]).wait(60 * SECOND).await;
    assert_eq!(guard.unwrap().resource().names(), ["job:1"]);
}

#[tokio::test]
async fn shared_jobs_run_together_and_never_beside_a_writer() {
    let servers = RedisServer::fleet(3).await.unwrap();
    let (redlock, notes) = (manager(&servers), Notes::new());
    let job = format!(
        "echo reads >>{}; {}",
        notes.quoted("jobs"),
        notes.until_end()
    );
    let reader = |options: &[&str]| script(&servers, &[&["--shared"], options].concat(), &job);
    let options: [&[&str]; 3] = [&[], &["--wait", "0"], &["--if-held", "skip"]];
    let readers = options.map(|options| reader(options).spawn().unwrap());
    notes.lines("jobs", 3).await;
    assert!(redlock.try_lock("job").await.unwrap_err().is_contended());
    notes.end();
    for reader in readers {
        assert_status(&ended(reader).await, 0);
    }

    let _writer = redlock.lock("job").await.unwrap();
    assert_status(&output(reader(&["--wait", "0"])).await, 75);
    assert_status(&output(reader(&["--if-held", "skip"])).await, 0);
    assert_eq!(notes.read("jobs").lines().count(), 3);
}

#[tokio::test]
async fn a_shared_run_with_at_least_blocks_writers_after_its_job_ends() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let options = ["--shared", "--at-least", "5m", "--max-ttl", "5m"];
    assert_status(&output(script(&servers, &options, "true")).await, 0);
    assert_status(&output(script(&servers, &options, "true")).await, 0);
    assert_status(
        &output(script(&servers, &["--wait", "0"], "true")).await,
        75,
    );
}

#[tokio::test]
async fn run_rejects_invalid_slots_or_owner_options_with_the_allowed_values() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let cases: [(&[&str], &[&str]); 8] = [
        (&["a", "--slots", "0"], &["--slots", "'0'", "1 to 64"]),
        (&["a", "--slots", "65"], &["--slots", "'65'", "1 to 64"]),
        (&["a", "--slots", "-1"], &["--slots", "'-1'", "1 to 64"]),
        (&["a", "--slots", "many"], &["--slots", "'many'", "1 to 64"]),
        (
            &["a", "b", "--slots", "2"],
            &["--slots", "got 2", "one name"],
        ),
        (&["", "--slots", "2"], &["--slots", "empty"]),
        (&["a", "--slots", "2", "--shared"], &["--slots", "--shared"]),
        (
            &["a", "--owner", "x\ny"],
            &["--owner", "x\\ny", "printable"],
        ),
    ];
    for (args, words) in cases {
        let refused = output(redlock(
            &servers,
            &[&["run"], args, &["--", "true"]].concat(),
        ))
        .await;
        assert_status(&refused, 64);
        for word in words {
            assert!(stderr(&refused).contains(word), "{word}: {refused:?}");
        }
    }
    assert_eq!(servers[0].keys("*").await, Vec::<String>::new());
}

#[tokio::test]
async fn a_nested_run_without_slots_does_not_inherit_the_slot_variable() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let program = env!("CARGO_BIN_EXE_redlock");
    let inner = format!("'{program}' run inner -- sh -c 'echo ${{REDLOCK_SLOT-unset}}'");
    let ran = output(script(&servers, &["--slots", "2"], &inner)).await;
    assert_status(&ran, 0);
    assert_eq!(stdout(&ran), "unset\n");
}
