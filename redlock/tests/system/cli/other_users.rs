//! A job with a process that `redlock` may not signal, as under `sudo`.

use std::os::unix::fs::PermissionsExt as _;

use testkit::RedisServer;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::support::SECOND;
use crate::support::jobs::Jobs;

/// An ordinary user, who may become another one and use the test's files.
const USER: &str = "setpriv --reuid 65534 --inh-caps +setuid,+dac_override \
    --ambient-caps +setuid,+dac_override";

#[tokio::test]
async fn a_process_of_another_user_is_named_at_once_and_again_when_it_survives() {
    if !rustix::process::geteuid().is_root() {
        return println!("NOT RUN: only root can start processes of two users");
    }
    let node = RedisServer::start().await.unwrap();
    let jobs = Jobs::new(&node.url());
    let open = std::fs::Permissions::from_mode(0o777);
    std::fs::set_permissions(jobs.notes.path(""), open).unwrap();
    let job = "sh -c 'setpriv --reuid 65533 ./work 1; true'";
    let mut run = jobs.detached(&format!("{USER} ./locked --grace 0 -- {job}"));
    let mut run = run.spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap()).lines();
    let process = format!("process {} ", jobs.pid("work").await);
    let mut line_with = async |words: &str| loop {
        let line = tokio::time::timeout(40 * SECOND, lines.next_line()).await;
        let line = line.expect(words).unwrap().expect(words);
        if line.contains(words) {
            assert!(line.contains(&process), "{line}");
            assert!(line.contains("`sudo redlock run`"), "{line}");
            return;
        }
    };
    line_with("cannot be signalled").await;
    node.command(&["DEL", &jobs.key()]).await.unwrap();
    line_with("the lock on `job` was lost").await;
    assert_eq!(run.wait().await.unwrap().code(), Some(76));
}
