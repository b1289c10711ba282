//! Outputs that are blocked, closed or full: the lock ends with the job, and signals are obeyed.

use std::fs::File;
use std::io::{PipeReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};

use futures_util::future::join_all;
use rustix::io::ioctl_fionbio;
use rustix::process::Signal;
use testkit::{RedisServer, Reply, eventually};
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, Command};

use crate::support::cli::{
    Notes, assert_status, ended, manager, redlock, send, state, unconfigured_command,
};
use crate::support::{SECOND, command};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// A full pipe that is not read.
    Blocked,
    /// A pipe without a reader.
    Closed,
    FullDisk,
}

const FAULTS: [Fault; 3] = [Fault::Blocked, Fault::Closed, Fault::FullDisk];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stream {
    Stdout,
    Stderr,
    Both,
}

/// What ends a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    JobExits,
    MaxHold,
    SignalToJob,
    SignalToWaiter,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    fault: Fault,
    stream: Stream,
    cause: Cause,
}

impl Fault {
    /// Returns such an output, and the reader that keeps a pipe open.
    fn output(self) -> (Stdio, Option<PipeReader>) {
        let (reader, mut writer) = std::io::pipe().unwrap();
        match self {
            Self::Blocked => {
                ioctl_fionbio(&writer, true).unwrap();
                while writer.write(&[b'\n'; 4096]).is_ok() {}
                ioctl_fionbio(&writer, false).unwrap();
                (writer.into(), Some(reader))
            }
            Self::Closed => (writer.into(), None),
            Self::FullDisk => {
                let full = File::options().write(true).open("/dev/full");
                (full.unwrap().into(), None)
            }
        }
    }

    fn spawn(self, mut command: Command, stream: Stream) -> (Child, Vec<PipeReader>) {
        let mut readers = Vec::new();
        let mut output = || {
            let (output, reader) = self.output();
            readers.extend(reader);
            output
        };
        if stream != Stream::Stderr {
            command.stdout(output());
        }
        if stream != Stream::Stdout {
            command.stderr(output());
        }
        (command.spawn().unwrap(), readers)
    }
}

#[tokio::test]
async fn blocked_closed_or_full_output_does_not_stop_run_from_releasing_or_exiting() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let causes = [
        Cause::JobExits,
        Cause::MaxHold,
        Cause::SignalToJob,
        Cause::SignalToWaiter,
    ];
    for fault in FAULTS {
        for stream in [Stream::Stdout, Stream::Stderr, Stream::Both] {
            let cases = causes.map(|cause| Case {
                fault,
                stream,
                cause,
            });
            println!("{fault:?} {stream:?}");
            join_all(cases.map(|case| case.check(&servers))).await;
        }
    }
}

impl Case {
    async fn check(self, servers: &[RedisServer]) {
        let name = format!("{self:?}");
        let notes = Notes::new();
        let holder = match self.cause {
            Cause::SignalToWaiter => Some(manager(servers).lock(&name).await.unwrap()),
            _ => None,
        };
        let run = self.command(servers, &name, &notes);
        let (child, _readers) = self.fault.spawn(run, self.stream);
        if holder.is_some() {
            until_subscribed(&servers[0], &name).await;
            send(&child, Signal::TERM);
        } else {
            self.end_job(&child, &notes).await;
            eventually(async || command(&servers[0], &["EXISTS", &name]).await == Reply::Int(0))
                .await;
        }
        let has_last_lines = matches!(self.cause, Cause::JobExits | Cause::MaxHold);
        if has_last_lines && self.fault == Fault::Blocked && self.stream != Stream::Stdout {
            send(&child, Signal::TERM);
        }
        let status = ended(child).await.status;
        assert_eq!(status, self.status(), "{self:?}");
    }

    /// A run with warnings and events at its start and its end. Only a release ends its lock soon.
    fn command(self, servers: &[RedisServer], name: &str, notes: &Notes) -> Command {
        let pid = notes.quoted("pid");
        let job = format!("echo $$ > {pid}; {}; exit 3", notes.until_end());
        let mut args = vec!["run", name, "--json", "--wait", "forever"];
        args.extend(["--ttl", "10m", "--max-ttl", "10m", "--grace", "1h"]);
        if self.cause == Cause::MaxHold {
            args.extend(["--max-hold", "1s"]);
        }
        args.extend(["--", "sh", "-c", &job]);
        redlock(servers, &args)
    }

    async fn end_job(self, redlock: &Child, notes: &Notes) {
        let pid = notes.lines("pid", 1).await.remove(0);
        match self.cause {
            Cause::JobExits => notes.end(),
            Cause::SignalToJob => send(redlock, Signal::TERM),
            Cause::MaxHold | Cause::SignalToWaiter => {}
        }
        eventually(async || state(&pid).is_none()).await;
    }

    fn status(self) -> ExitStatus {
        ExitStatus::from_raw(match self.cause {
            Cause::JobExits => 3 << 8,
            Cause::MaxHold => 76 << 8,
            Cause::SignalToJob | Cause::SignalToWaiter => Signal::TERM.as_raw(),
        })
    }
}

async fn until_subscribed(server: &RedisServer, name: &str) {
    let channel = format!("redlock:released:{name}");
    eventually(async || {
        command(server, &["PUBSUB", "CHANNELS", &channel]).await != Reply::List(Vec::new())
    })
    .await;
}

#[tokio::test]
async fn run_delivers_all_its_events_to_a_slow_reader_of_stderr() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let notes = Notes::new();
    let job = format!("echo ran > {}", notes.quoted("log"));
    let run = redlock(&servers, &["run", "job", "--json", "--", "sh", "-c", &job]);
    let (child, mut readers) = Fault::Blocked.spawn(run, Stream::Stderr);
    notes.lines("log", 1).await;
    // Longer than `redlock` waits for its last lines after a signal.
    tokio::time::sleep(2 * SECOND).await;
    let reader = tokio::net::unix::pipe::Receiver::from_owned_fd(readers.remove(0).into());
    let mut text = String::new();
    reader.unwrap().read_to_string(&mut text).await.unwrap();
    assert!(text.contains("acquired") && text.contains("released"));
    assert_status(&ended(child).await, 0);
}

#[tokio::test]
async fn commands_exit_71_on_a_full_disk_0_on_a_closed_pipe_and_obey_sigterm_if_blocked() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let _listed = manager(&servers).lock("listed").await.unwrap();
    let commands = || {
        [
            redlock(&servers, &["inspect", "job"]),
            redlock(&servers, &["inspect", "job", "--json"]),
            redlock(&servers, &["list"]),
            redlock(&servers, &["watch", "job"]),
            redlock(&servers, &["release", "--force", "job"]),
            redlock(&servers, &["preflight"]),
            unconfigured_command(&["completions", "bash"]),
            unconfigured_command(&["--help"]),
            unconfigured_command(&["--version"]),
        ]
    };
    for fault in FAULTS {
        for (number, command) in commands().into_iter().enumerate() {
            println!("{fault:?} {command:?}");
            let stream = [Stream::Stdout, Stream::Both][number % 2];
            let (child, _readers) = fault.spawn(command, stream);
            match fault {
                Fault::Blocked => assert_obeys_sigterm(child).await,
                Fault::Closed => assert_status(&ended(child).await, 0),
                Fault::FullDisk => assert_status(&ended(child).await, 71),
            }
        }
    }
}

async fn assert_obeys_sigterm(child: Child) {
    let pid = child.id().unwrap().to_string();
    eventually(async || state(&pid) == Some('S')).await;
    send(&child, Signal::TERM);
    let status = ended(child).await.status;
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()));
}
