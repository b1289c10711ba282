//! The crontab of the manual, as cron runs it.

use testkit::documents::Document;
use tokio::process::Command;

use crate::support::cli::Notes;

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
    let page = Document::read("redlock/docs/command.md");
    let crontab = &page.in_language("crontab").next().unwrap().text;
    let [variable, line] = crontab.lines().collect::<Vec<_>>()[..] else {
        panic!("{crontab}")
    };
    let (variable, _) = variable.split_once('=').unwrap();
    let line = line.splitn(6, ' ').nth(5).unwrap();
    let program = concat!("exec '", env!("CARGO_BIN_EXE_redlock"), "'");
    let line = line
        .replace("/usr/local/bin/redlock", program)
        .replace("/usr/local/bin/report.sh", "/bin/sh -c \"$0\"");
    let line = changes
        .iter()
        .fold(line, |line, (old, new)| line.replace(old, new));
    let job = format!("echo ran >> {}; {rest}", notes.quoted("runs"));
    let mut cron = Command::new("/bin/sh");
    cron.args(["-c", &line, &job])
        .env_clear()
        .env(variable, urls.join(","))
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .kill_on_drop(true);
    cron
}
