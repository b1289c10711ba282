//! No process or folder remains, even if the owner of the servers is killed.
//!
//! In these tests the owner is the separate process `testkit-owner`.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use testkit::{RedisServer, SqlServer};

use crate::support::owner::{Owner, working_in};

#[tokio::test]
async fn dropped_test_servers_leave_no_process_or_folder() {
    let redis = RedisServer::start().await.unwrap();
    let paused = RedisServer::start().await.unwrap();
    let sql = SqlServer::start().await.unwrap();
    paused.pause().await.unwrap();
    let left = [redis.port(), paused.port(), sql.port()].map(serving);
    assert!(left.iter().all(Traces::are_there), "{left:?}");
    drop((redis, paused, sql));
    assert!(left.iter().all(Traces::are_gone), "{left:?}");
}

#[test]
fn a_test_server_leaves_no_process_or_folder_after_a_panic() {
    let (sender, receiver) = std::sync::mpsc::channel();
    let panicked = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        runtime.block_on(async move {
            let server = RedisServer::start().await.unwrap();
            sender.send(serving(server.port())).unwrap();
            panic!("meant");
        });
    });
    assert!(panicked.join().is_err());
    assert!(receiver.recv().unwrap().are_gone());
}

#[test]
fn test_servers_are_removed_after_their_owner_process_is_killed() {
    let owner = Owner::start("wait");
    owner.kill();
    owner.leaves_nothing();
}

#[test]
fn test_servers_are_removed_after_their_owner_process_gets_ctrl_c() {
    let owner = Owner::start("wait");
    // Like Ctrl-C in a terminal, which goes to all processes in the foreground.
    kill_process_group(Pid::from_child(&owner.child), Signal::INT).unwrap();
    owner.leaves_nothing();
}

#[test]
fn test_servers_are_removed_after_their_owner_process_aborts() {
    Owner::start("abort").leaves_nothing();
}

#[test]
fn test_servers_are_removed_after_their_owner_exits_without_dropping_them() {
    Owner::start("exit").leaves_nothing();
}

/// The owner may die between the start of a server and its report to the reaper.
#[test]
fn test_servers_are_removed_if_their_owner_is_killed_while_starting_them() {
    for delay in (0..40).step_by(4) {
        let owner = Owner::start("storm");
        std::thread::sleep(Duration::from_millis(delay));
        owner.kill();
        owner.leaves_nothing();
    }
}

/// The process and the folder of a server.
#[derive(Debug)]
pub(crate) struct Traces {
    process: PathBuf,
    folder: PathBuf,
}

impl Traces {
    fn are_there(&self) -> bool {
        self.process.exists() && self.folder.exists()
    }

    pub(crate) fn are_gone(&self) -> bool {
        !self.process.exists() && !self.folder.exists()
    }
}

/// The traces of the server with this port in its arguments.
pub(crate) fn serving(port: u16) -> Traces {
    let (redis, sql) = (format!(":{port}"), format!("--port={port}"));
    let processes = working_in(&std::env::temp_dir().canonicalize().unwrap());
    let ours = |process: &PathBuf| {
        let line = fs::read(process.join("cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&line)
            .split('\0')
            .any(|arg| arg.ends_with(&redis) || arg == sql)
    };
    let process = processes
        .into_iter()
        .find(ours)
        .expect("a process with this port");
    Traces {
        folder: fs::read_link(process.join("cwd")).unwrap(),
        process,
    }
}
