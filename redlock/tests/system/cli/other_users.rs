//! A job with a process that `redlock` may not signal, as under `sudo`.

use std::os::unix::fs::PermissionsExt as _;

use testkit::{Child, RedisServer};

use crate::support::SECOND;
use crate::support::jobs::Jobs;

/// An ordinary user, who may become another one and use the test's files.
const USER: &str = "setpriv --reuid 65534 --inh-caps +setuid,+dac_override \
    --ambient-caps +setuid,+dac_override";

#[tokio::test]
async fn a_job_process_of_another_user_is_reported_at_once_and_again_at_lock_loss() {
    assert!(
        rustix::process::geteuid().is_root(),
        "only root can start processes of two users; `cargo xtask test` skips this test for others"
    );
    let node = RedisServer::start().await.unwrap();
    let jobs = Jobs::new(&node.url());
    let open = std::fs::Permissions::from_mode(0o777);
    std::fs::set_permissions(jobs.notes.path(""), open).unwrap();
    let job = "sh -c 'setpriv --reuid 65533 ./work 1; true'";
    let mut run = jobs.detached(&format!("{USER} ./locked --grace 0 -- {job}"));
    let run = Child::spawn_with_log(run.as_std_mut()).unwrap();
    let process = format!("process {} ", jobs.pid("work").await);
    let line_with = async |words: &str| {
        let line = run.logged(words, 40 * SECOND).await.unwrap();
        assert!(line.contains(&process), "{line}");
        assert!(line.contains("`sudo redlock run`"), "{line}");
    };
    line_with("cannot be signalled").await;
    node.command(&["DEL", &jobs.key()]).await.unwrap();
    line_with("the lock on `job` was lost").await;
    assert_eq!(run.ended(40 * SECOND).await.unwrap().code(), Some(76));
}
