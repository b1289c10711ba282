//! However a run is ended from outside, its job is over before the next one begins.

use std::panic::AssertUnwindSafe;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use testkit::{Mode, Proxy, RedisServer};
use tokio::sync::Semaphore;

use crate::support::jobs::{Jobs, kill};

/// These reach the job, which has the time to finish.
const FORWARDED: [&str; 7] = ["HUP", "INT", "QUIT", "TERM", "ALRM", "USR1", "USR2"];
/// These end or stop `redlock`.
const OTHERS: [&str; 19] = [
    "ILL", "TRAP", "ABRT", "FPE", "STKFLT", "XCPU", "XFSZ", "VTALRM", "PROF", "IO", "PWR", "SYS",
    "RTMIN", "RTMAX", "KILL", "STOP", "TSTP", "TTIN", "TTOU",
];
/// A Rust program survives these, so SIGTERM follows.
const SURVIVED: [&str; 7] = ["PIPE", "CHLD", "CONT", "URG", "WINCH", "SEGV", "BUS"];

#[derive(Clone, Copy, Debug)]
enum Ending {
    Signal(&'static str),
    SignalToGroup(&'static str),
    CutOff,
    MaxHold,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    ending: Ending,
    has_terminal: bool,
    program: &'static str,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn however_redlock_run_is_ended_its_job_is_over_before_the_next_one_starts() {
    let server = RedisServer::builder().start().await.unwrap();
    let signals = FORWARDED.into_iter().chain(OTHERS).chain(SURVIVED);
    let endings = signals
        .map(Ending::Signal)
        .chain(["KILL", "STOP", "TERM"].map(Ending::SignalToGroup))
        .chain([Ending::CutOff, Ending::MaxHold]);
    let mut cases = Vec::new();
    for ending in endings {
        for has_terminal in [false, true] {
            cases.extend(["./work", "./script"].map(|program| Case {
                ending,
                has_terminal,
                program,
            }));
        }
    }
    let starts = Semaphore::new(8);
    let runs = cases.iter().map(async |case| {
        let run = AssertUnwindSafe(check(*case, &server, &starts));
        run.catch_unwind().await.err().map(|_| format!("{case:?}"))
    });
    let failed: Vec<_> = join_all(runs).await.into_iter().flatten().collect();
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

async fn check(case: Case, server: &RedisServer, starts: &Semaphore) {
    // All cases wait together, but only a few start together.
    let starting = starts.acquire().await.unwrap();
    let network = Proxy::start(server.addr()).await;
    let jobs = Jobs::new(&format!("redis://{}", network.addr()));
    let options = match case.ending {
        Ending::MaxHold => "--max-hold 5s",
        _ => "",
    };
    let line = format!("./locked {options} -- {} 3", case.program);
    let mut first = if case.has_terminal {
        // The shell gives the run a process group and the foreground. It outlives the run, because
        // its end would hang the job up.
        jobs.write("session", &format!("trap : INT; set -m; {line}; read line"));
        jobs.in_terminal("exec sh session")
    } else {
        jobs.detached(&line)
    };
    let _first = first.spawn().unwrap();
    jobs.until("started").await;
    let redlock = jobs.pid("redlock").await;
    match case.ending {
        Ending::Signal(signal) if SURVIVED.contains(&signal) => {
            kill(signal, &redlock).await;
            kill("TERM", &redlock).await;
        }
        Ending::Signal(signal) => kill(signal, &redlock).await,
        Ending::SignalToGroup(signal) => kill(signal, &format!("-{redlock}")).await,
        Ending::CutOff => network.set(Mode::BlackHole),
        Ending::MaxHold => {}
    }
    drop(starting);
    let log = jobs.log_with_second(&server.url()).await;
    assert_eq!(log.last().unwrap(), "second job", "{case:?}: {log:?}");
    if let Ending::Signal(signal) = case.ending
        && FORWARDED.contains(&signal)
    {
        let got = format!("got {signal}");
        assert_eq!(log, ["started", &got, "finished", "second job"], "{case:?}");
    }
}
