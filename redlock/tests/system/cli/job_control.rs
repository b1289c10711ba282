//! In a terminal, a job under `redlock run` behaves as it does without it.

use testkit::RedisServer;
use tokio::io::AsyncWriteExt as _;

use crate::support::cli::{assert_status, ended, output};
use crate::support::jobs::{Jobs, Shell, is_stopped, kill};

const CTRL_C: &str = "\x03";
const CTRL_Z: &str = "\x1a";
/// The statuses that a shell shows for Ctrl-C and Ctrl-Z.
const INTERRUPTED: u8 = 130;
const STOPPED: u8 = 148;
/// A lease that no test outlasts while its job is stopped.
const LOCKED: &str = "./locked --ttl 2m --max-ttl 2m --";

const ASK: &str = r#"#!/bin/sh
echo $$ > ask.pid
read answer; echo "$answer" >> log
read answer; echo "$answer" >> log
"#;

async fn jobs() -> (RedisServer, Jobs) {
    let server = RedisServer::builder().start().await.unwrap();
    let jobs = Jobs::new(&server.url());
    jobs.write("ask", ASK);
    (server, jobs)
}

#[tokio::test]
async fn ctrl_c_releases_the_lock_and_ends_the_calling_script() {
    let (server, jobs) = jobs().await;
    jobs.write("steps", "./locked -- ./work 0\necho next step >> log\n");
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps\n").await;
    jobs.until("started").await;
    shell.press(CTRL_C).await;
    assert_eq!(shell.prompt().await, INTERRUPTED);
    assert_eq!(jobs.log(), ["started", "got INT", "finished"]);
    assert_status(&output(jobs.second(&server.url(), "0")).await, 0);
}

#[tokio::test]
async fn ctrl_c_ends_a_calling_script_that_waits_for_the_lock() {
    let (server, jobs) = jobs().await;
    let hold = ["SET", &jobs.key(), "another host", "EX", "600"];
    server.command(&hold).await.unwrap();
    let steps = "./locked --wait forever -- true 2> waiting\necho next step >> log\n";
    jobs.write("steps", steps);
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps\n").await;
    jobs.notes.lines("waiting", 1).await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    jobs.until_stopped("redlock").await;
    shell.press("fg\n").await;
    jobs.until_state("redlock", Some('S')).await;
    shell.press(CTRL_C).await;
    assert_eq!(shell.prompt().await, INTERRUPTED);
    assert_eq!(jobs.log(), [""; 0]);
}

#[tokio::test]
async fn ctrl_c_ends_the_background_processes_of_a_script_before_the_lock() {
    let (_server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    shell.press("./locked -- sh -c './work 0 & wait'\n").await;
    jobs.until("started").await;
    shell.press(CTRL_C).await;
    assert_eq!(shell.prompt().await, INTERRUPTED);
    assert_eq!(jobs.log(), ["started", "got TERM", "finished"]);
}

#[tokio::test]
async fn a_background_job_reads_terminal_input_after_fg() {
    let (_server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    // `wait` returns when the shell has seen the job stop.
    shell.press(&format!("{LOCKED} ./ask & wait $!\n")).await;
    shell.prompt().await;
    jobs.until_stopped("redlock").await;
    shell.press("fg\nyes\nno\n").await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["yes", "no"]);
}

#[tokio::test]
async fn ctrl_c_reaches_a_job_under_the_timeout_command() {
    let (_server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    shell.press("./locked -- timeout 60 ./work 0\n").await;
    jobs.until("started").await;
    shell.press(CTRL_C).await;
    assert_eq!(shell.prompt().await, INTERRUPTED);
    assert_eq!(jobs.log(), ["started", "got INT", "finished"]);
}

#[tokio::test]
async fn ctrl_z_stops_a_job_under_timeout_and_fg_continues_it() {
    let (_server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    shell
        .press(&format!("{LOCKED} timeout 60 ./work 0\n"))
        .await;
    jobs.until("started").await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    jobs.until_stopped("work").await;
    jobs.notes.end();
    shell.press("fg\n").await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["started", "finished"]);
}

#[tokio::test]
async fn a_job_under_timeout_can_use_the_terminal_before_and_after_ctrl_z() {
    let (_server, jobs) = jobs().await;
    let steps = format!("{LOCKED} timeout 60 ./ask\nread answer; echo \"$answer\" >> log\n");
    jobs.write("steps", &steps);
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps\nyes\n").await;
    jobs.until("yes").await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    // If `ask` gets no processor until the next keys arrive, its open `read` takes the first of
    // them before the stop takes effect. So wait for the stop itself: `until_stopped` would also
    // accept one that is pending.
    jobs.until_state("ask", Some('T')).await;
    shell.press("fg\nno\nfor the caller\n").await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["yes", "no", "for the caller"]);
}

/// A SIGCONT that arrives while `redlock` prepares to stop could be lost, so the shell must not
/// offer `fg` before that is over.
#[tokio::test]
async fn a_calling_script_stops_last_when_ctrl_z_reaches_a_job_under_timeout() {
    let (_server, jobs) = jobs().await;
    jobs.write(
        "job",
        "#!/bin/sh\nread answer\ntrap '' TSTP\nexec ./work 0\n",
    );
    jobs.write("steps", &format!("{LOCKED} timeout 60 ./job\nexit $?\n"));
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps\nyes\n").await;
    jobs.until("started").await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    assert!(is_stopped(&jobs.pid("work").await));
    jobs.notes.end();
    shell.press("fg\n").await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["started", "finished"]);
}

#[tokio::test]
async fn a_job_that_ignores_ctrl_z_is_stopped_all_the_same() {
    let (_server, jobs) = jobs().await;
    jobs.write("job", "#!/bin/sh\ntrap '' TSTP\nexec ./work 0\n");
    let mut shell = Shell::start(&jobs).await;
    shell.press(&format!("{LOCKED} ./job\n")).await;
    jobs.until("started").await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    jobs.until_stopped("work").await;
    shell.press("bg\n").await;
    jobs.notes.end();
    jobs.until("finished").await;
}

#[tokio::test]
async fn a_job_that_is_stopped_for_longer_than_its_lease_never_continues() {
    let (server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    shell.press("./locked --ttl 6s -- ./work 0\n").await;
    jobs.until("started").await;
    shell.press(CTRL_Z).await;
    assert_eq!(shell.prompt().await, STOPPED);
    assert_status(&output(jobs.second(&server.url(), "50s")).await, 0);
    shell.press("fg\n").await;
    assert_eq!(shell.prompt().await, 76);
    assert_eq!(jobs.log(), ["started", "second job"]);
}

#[tokio::test]
async fn a_pager_that_the_job_is_piped_into_can_still_read_the_terminal() {
    let (_server, jobs) = jobs().await;
    let mut shell = Shell::start(&jobs).await;
    let pager = "{ while [ ! -e log ]; do sleep 0.1; done; ./ask < /dev/tty; touch end; }";
    let line = format!("./locked -- ./work 0 | {pager}\nyes\nno\n");
    shell.press(&line).await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["started", "yes", "no", "finished"]);
}

/// As under `ssh -t`, no shell could continue the job.
#[tokio::test]
async fn ctrl_z_does_not_leave_a_job_stopped_in_a_terminal_without_a_shell() {
    let (_server, jobs) = jobs().await;
    let mut terminal = jobs.in_terminal("exec ./locked -- ./ask").spawn().unwrap();
    let mut keyboard = terminal.stdin.take().unwrap();
    keyboard.write_all(b"yes\n").await.unwrap();
    jobs.until("yes").await;
    keyboard.write_all(b"\x1ano\n").await.unwrap();
    assert_status(&ended(terminal).await, 0);
    assert_eq!(jobs.log(), ["yes", "no"]);
}

/// A paused or traced process looks like one that waits for the terminal.
#[tokio::test]
async fn a_background_job_under_timeout_goes_on_while_one_of_its_processes_is_paused() {
    let (_server, jobs) = jobs().await;
    let job = "#!/bin/sh\nsleep 60 &\nkill -STOP $!\nsleep 3\nkill -KILL $!\n";
    jobs.write("job", job);
    let mut shell = Shell::start(&jobs).await;
    let line = "./locked -- timeout 60 ./job & wait $!\n";
    shell.press(line).await;
    assert_eq!(shell.prompt().await, 0);
}

#[tokio::test]
async fn a_background_job_under_timeout_reads_terminal_input_after_fg() {
    let (_server, jobs) = jobs().await;
    jobs.write("steps", &format!("{LOCKED} timeout 60 ./ask\nexit $?\n"));
    let mut shell = Shell::start(&jobs).await;
    for line in [&format!("{LOCKED} timeout 60 ./ask"), "bash steps"] {
        shell.press(&format!("rm -f ask.pid; {line} &\n")).await;
        shell.prompt().await;
        jobs.until_stopped("ask").await;
        shell.press("fg\nyes\nno\n").await;
        assert_eq!(shell.prompt().await, 0, "{line}");
    }
    assert_eq!(jobs.log(), ["yes", "no", "yes", "no"]);
}

#[tokio::test]
async fn a_job_that_ends_its_process_group_spares_a_calling_script_in_the_background() {
    let (_server, jobs) = jobs().await;
    let steps = "./locked -- sh -c 'kill 0'\necho next step after $? >> log\n";
    jobs.write("steps", steps);
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps & wait $!\n").await;
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["next step after 143"]);
}

#[tokio::test]
async fn a_background_script_reads_terminal_input_after_fg_and_ends_with_ctrl_c() {
    let (_server, jobs) = jobs().await;
    jobs.write("steps", &format!("{LOCKED} ./ask\necho next step >> log\n"));
    let mut shell = Shell::start(&jobs).await;
    shell.press("bash steps & wait $!\n").await;
    shell.prompt().await;
    jobs.until_stopped("redlock").await;
    shell.press("fg\nyes\n").await;
    jobs.until("yes").await;
    shell.press(CTRL_C).await;
    assert_eq!(shell.prompt().await, INTERRUPTED);
    assert_eq!(jobs.log(), ["yes"]);
}

#[tokio::test]
async fn sigusr1_reaches_a_foreground_script_but_not_its_child_processes() {
    let (_server, jobs) = jobs().await;
    let job = "#!/bin/sh\ntrap 'echo progress >> log' USR1\n./work 0 &\nwait\nwait\n";
    jobs.write("job", job);
    let mut shell = Shell::start(&jobs).await;
    shell.press("./locked -- ./job\n").await;
    jobs.until("started").await;
    kill("USR1", &jobs.pid("redlock").await).await;
    jobs.until("progress").await;
    jobs.notes.end();
    assert_eq!(shell.prompt().await, 0);
    assert_eq!(jobs.log(), ["started", "progress", "finished"]);
}
