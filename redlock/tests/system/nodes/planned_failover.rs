//! `SENTINEL FAILOVER` under a running job, with the default settings of the command.

use std::fs::File;

use testkit::{SentinelGroup, eventually};

use crate::support::cli::{Notes, ended, unconfigured_command};

#[tokio::test]
async fn a_job_keeps_its_lock_through_a_planned_failover_and_the_standby_waits() {
    let group = SentinelGroup::start(1).await.unwrap();
    let notes = Notes::new();
    let run = |name: &str, script: &str| {
        let mut run =
            unconfigured_command(&["run", "job", "--wait", "forever", "--", "sh", "-c", script]);
        run.env("REDLOCK_NODES", group.url())
            .current_dir(notes.path(""));
        run.stderr(File::create(notes.path(name)).unwrap());
        run.spawn().unwrap()
    };
    let until_told = "until [ -e stop ]; do sleep 0.1; done; echo holder >> order";
    let holder = run("holder", until_told);
    eventually(async || group.servers[1].keys("job").await == ["job"]).await;

    group.fail_over().await;
    let standby = run("standby", "echo standby >> order");
    // The standby sees the holder on the new primary when the restart guard is over. That is longer
    // than a lease.
    eventually(async || !group.is_primary(0).await).await;
    let check = ["preflight", "--nodes", &group.url()];
    let votes = async || {
        unconfigured_command(&check)
            .output()
            .await
            .unwrap()
            .status
            .success()
    };
    eventually(votes).await;
    assert_eq!(notes.read("order"), "", "{}", notes.read("holder"));

    File::create(notes.path("stop")).unwrap();
    for (name, process) in [("holder", holder), ("standby", standby)] {
        assert!(
            ended(process).await.status.success(),
            "{}",
            notes.read(name)
        );
    }
    assert_eq!(notes.read("order"), "holder\nstandby\n");
}
