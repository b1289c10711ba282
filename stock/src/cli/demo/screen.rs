//! Prints the events of a sale. On a terminal, a status line at the bottom shows the current
//! figures.

use std::io::IsTerminal as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};

use crate::cli::output::eprint_line;

/// The width of a standard terminal, in columns.
pub(super) const TERMINAL_WIDTH: usize = 80;

/// How many seconds visitors have to open the control room.
const OPEN_PAGE_COUNTDOWN_SECONDS: u64 = 5;

/// Writes to standard error.
#[derive(Debug)]
pub(super) struct Screen {
    opened: Instant,
    /// Hidden unless standard error is a terminal.
    status_line: ProgressBar,
}

impl Screen {
    pub(super) fn new() -> anyhow::Result<Self> {
        let style = ProgressStyle::with_template("{wide_msg}")?;
        Ok(Self {
            opened: Instant::now(),
            status_line: ProgressBar::no_length().with_style(style),
        })
    }

    /// Prints the address of the control room. Gives visitors time to open it, if there is a
    /// terminal.
    pub(super) async fn announce_control_room(&self, url: &str, opens_browser: bool) {
        if opens_browser && let Err(error) = open_in_browser(url) {
            self.print_event(&format!("Failed to open a browser: {error}"));
        }
        self.print_event(&format!("Control room: {url}"));
        if self.status_line.is_hidden() || !std::io::stdin().is_terminal() {
            return;
        }
        let countdown = async {
            for left in (1..=OPEN_PAGE_COUNTDOWN_SECONDS).rev() {
                self.set_status_line(&format!(
                    "Open it now; the sale starts in {left} s (press Enter to skip the wait)"
                ));
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            () = countdown => {}
            () = wait_for_enter() => {}
        }
    }

    /// Prints a permanent line, prefixed with the minutes and seconds since the demo started.
    pub(super) fn print_event(&self, line: &str) {
        let seconds = self.opened.elapsed().as_secs();
        let time = format!("{:02}:{:02} ", seconds / 60, seconds % 60);
        let width = if std::io::stderr().is_terminal() {
            TERMINAL_WIDTH - time.len()
        } else {
            usize::MAX
        };
        let text = wrap(line, width).join(&format!("\n{}", " ".repeat(time.len())));
        self.status_line.suspend(|| eprint_line(time + &text));
    }

    pub(super) fn set_status_line(&self, line: &str) {
        self.status_line.set_message(line.to_owned());
    }

    pub(super) fn remove_status_line(&self) {
        self.status_line.finish_and_clear();
    }
}

/// Resolves when Enter is pressed.
async fn wait_for_enter() {
    let (pressed, is_pressed) = tokio::sync::oneshot::channel();
    // Read stdin on a plain thread. The tokio runtime waits for its own blocking reads when it
    // shuts down, so the program could not exit until the user pressed Enter.
    std::thread::spawn(move || {
        if std::io::stdin().read_line(&mut String::new()).is_ok() {
            let _ = pressed.send(());
        }
    });
    if is_pressed.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Opens a page in the default browser.
fn open_in_browser(url: &str) -> std::io::Result<()> {
    let program = if cfg!(target_os = "macos") {
        "open"
    } else if cfg!(windows) {
        "explorer"
    } else {
        "xdg-open"
    };
    let mut command = Command::new(program);
    command
        .arg(url)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}

/// Splits a text between words into lines of at most `width` characters, because a terminal would
/// break it anywhere. A longer word, such as a URL, stays whole on its own line.
pub(super) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::wrap;

    #[test]
    fn text_wrapping_fills_lines_without_breaking_words() {
        assert_eq!(wrap("one two three", 13), ["one two three"]);
        assert_eq!(wrap("one two three", 12), ["one two", "three"]);
        assert_eq!(wrap("größe zwei", 10), ["größe zwei"]);
        assert_eq!(wrap("at http://host a b", 5), ["at", "http://host", "a b"]);
    }
}
