//! The crontab of the manual, as cron runs it.

use testkit::documents::Document;
use tokio::process::Command;

use crate::support::cli::Notes;

const PROGRAM: &str = concat!("'", env!("CARGO_BIN_EXE_redlock"), "'");

/// A host that runs the manual's line with the nodes at `urls`. Its job notes the run in `runs`,
/// and continues with the script `rest`.
pub(crate) fn host(urls: &[String], notes: &Notes, rest: &str) -> Command {
    host_with(urls, notes, rest, &[])
}

/// The same, and replaces texts in the line, such as hours by seconds.
pub(crate) fn host_with(
    urls: &[String],
    notes: &Notes,
    rest: &str,
    changes: &[(&str, &str)],
) -> Command {
    let job = format!("echo ran >> {}; {rest}", notes.quoted("runs"));
    let script = ("/usr/local/bin/report.sh", "/bin/sh -c \"$0\"");
    let mut cron = cron(0, urls, &[&[script], changes].concat());
    cron.arg(job);
    cron
}

/// A host that runs the recipe of "Retrying a failed night", with this `--max-hold`. Its job is the
/// same as for [`host`].
pub(crate) fn retrying_host(urls: &[String], notes: &Notes, rest: &str, max_hold: &str) -> Command {
    let page = Document::read("redlock/docs/command.md");
    let job = format!("(echo ran >> {}; {rest})", notes.quoted("runs"));
    let script = &page.in_language("sh").next().unwrap().text;
    // Tests share the processor.
    let patient = (" run ", " run --node-timeout 5s ");
    let script = script
        .replace(patient.0, patient.1)
        .replace("/usr/local/bin/redlock", PROGRAM)
        .replace("/usr/local/bin/report.sh", &job);
    let changes = [
        patient,
        ("/usr/local/bin/report-once.sh", "/bin/sh -c \"$0\""),
        ("--max-hold 2h", &format!("--max-hold {max_hold}")),
    ];
    let mut cron = cron(1, urls, &changes);
    cron.arg(script);
    cron
}

/// Runs the line of the crontab with this `index`. A further argument becomes `$0`.
fn cron(index: usize, urls: &[String], changes: &[(&str, &str)]) -> Command {
    let page = Document::read("redlock/docs/command.md");
    let crontab = &page.in_language("crontab").nth(index).unwrap().text;
    let [variable, line] = crontab.lines().collect::<Vec<_>>()[..] else {
        panic!("{crontab}")
    };
    let (variable, _) = variable.split_once('=').unwrap();
    let line = line.splitn(6, ' ').nth(5).unwrap();
    let line = line.replace("/usr/local/bin/redlock", &format!("exec {PROGRAM}"));
    let line = changes
        .iter()
        .fold(line, |line, (old, new)| line.replace(old, new));
    let mut cron = Command::new("/bin/sh");
    cron.args(["-c", &line])
        .env_clear()
        .env(variable, urls.join(","))
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .kill_on_drop(true);
    cron
}
