//! A child process that gets commands and returns results, as lines of text.

use std::io::{self, BufRead as _};
use std::ops::Deref;
use std::process::{ChildStderr, Command, Output, Stdio};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{Mutex, watch};

use crate::error::StartError;
use crate::process::Process;

/// A [`Process`] with pipes to its standard input and output. One task can read its lines while
/// another writes.
#[derive(Debug)]
pub struct Child {
    process: Process,
    input: Mutex<Option<ChildStdin>>,
    output: Mutex<Lines<BufReader<ChildStdout>>>,
    /// The lines of standard error so far. The channel closes at their end.
    log: watch::Receiver<Vec<String>>,
    /// How many lines of the log [`Self::logged`] has read.
    log_position: Mutex<usize>,
}

impl Child {
    /// Starts the command. It must be called inside a tokio runtime.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn spawn(command: &mut Command) -> Result<Self, StartError> {
        let process = Process::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let (input, output) = pipes(&process).map_err(StartError::io("cannot talk to a child"))?;
        let (lines, log) = watch::channel(Vec::new());
        if let Some(errors) = process.child().stderr.take() {
            // Reads in a thread, so that the child never blocks on its log while the test's runtime
            // is busy.
            std::thread::spawn(move || copy_log(errors, &lines));
        }
        Ok(Self {
            process,
            input: Mutex::new(Some(input)),
            output: Mutex::new(BufReader::new(output).lines()),
            log,
            log_position: Mutex::new(0),
        })
    }

    /// Starts the command, and keeps its standard error as the [log](Self::log). The log is also
    /// copied to the standard error of this process.
    ///
    /// # Errors
    ///
    /// If the process cannot be started.
    pub fn spawn_with_log(command: &mut Command) -> Result<Self, StartError> {
        Self::spawn(command.stderr(Stdio::piped()))
    }

    /// Sends a line to the child.
    ///
    /// # Errors
    ///
    /// If the child has ended, or its input is closed.
    pub async fn say(&self, line: &str) -> io::Result<()> {
        let mut input = self.input.lock().await;
        let input = input.as_mut().ok_or(io::ErrorKind::BrokenPipe)?;
        input.write_all(format!("{line}\n").as_bytes()).await
    }

    /// Closes the standard input of the child.
    pub async fn close_input(&self) {
        self.input.lock().await.take();
    }

    /// The next line of the child, or `None` at the end of its output.
    pub async fn line(&self) -> Option<String> {
        self.output.lock().await.next_line().await.ok().flatten()
    }

    /// Waits for the next line that contains `mark`, and returns the text after the mark. Other
    /// lines are skipped, because a test runner writes to the same output.
    ///
    /// # Errors
    ///
    /// If the child ends first, or prints no such line within that time.
    pub async fn line_after(&self, mark: &str, within: Duration) -> io::Result<String> {
        let search = async {
            while let Some(line) = self.line().await {
                if let Some((_, rest)) = line.split_once(mark) {
                    return Ok(rest.to_owned());
                }
            }
            Err(format!("the child has ended, and did not print {mark:?}"))
        };
        let late = |_| Err(format!("the child did not print {mark:?} in {within:?}"));
        let found = tokio::time::timeout(within, search).await;
        found.unwrap_or_else(late).map_err(io::Error::other)
    }

    /// The log so far.
    #[must_use]
    pub fn log(&self) -> String {
        let lines = self.log.borrow();
        lines.iter().flat_map(|line| [line, "\n"]).collect()
    }

    /// Waits for the next line of the log that contains `words`, and returns it. The next call
    /// searches after that line.
    ///
    /// # Errors
    ///
    /// If the child ends first, or logs no such line within that time.
    pub async fn logged(&self, words: &str, within: Duration) -> io::Result<String> {
        let mut position = self.log_position.lock().await;
        let mut log = self.log.clone();
        let search = log.wait_for(|lines| {
            lines[*position..].iter().any(|line| {
                *position += 1;
                line.contains(words)
            })
        });
        let missing = match tokio::time::timeout(within, search).await {
            Ok(Ok(lines)) => return Ok(lines[*position - 1].clone()),
            Ok(Err(_)) => format!("the child has ended, and did not log {words:?}"),
            Err(_) => format!("the child did not log {words:?} in {within:?}"),
        };
        Err(io::Error::other(missing))
    }

    /// Closes the input, and waits for the end of the child. Returns its unread lines and its whole
    /// log.
    ///
    /// # Errors
    ///
    /// If the child does not end within that time.
    pub async fn output(&self, within: Duration) -> io::Result<Output> {
        self.close_input().await;
        let rest = async {
            let mut stdout = String::new();
            while let Some(line) = self.line().await {
                stdout.extend([&line, "\n"]);
            }
            let mut log = self.log.clone();
            while log.changed().await.is_ok() {}
            stdout
        };
        Ok(Output {
            stdout: tokio::time::timeout(within, rest).await?.into_bytes(),
            stderr: self.log().into_bytes(),
            status: self.ended(within).await?,
        })
    }
}

impl Deref for Child {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.process
    }
}

fn pipes(process: &Process) -> io::Result<(ChildStdin, ChildStdout)> {
    let mut child = process.child();
    let input = child.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let output = child.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    Ok((ChildStdin::from_std(input)?, ChildStdout::from_std(output)?))
}

fn copy_log(errors: ChildStderr, log: &watch::Sender<Vec<String>>) {
    for line in io::BufReader::new(errors).lines().map_while(Result::ok) {
        eprintln!("{line}");
        log.send_modify(|lines| lines.push(line));
    }
}
