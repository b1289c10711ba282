//! Prints the events of a sale. On a terminal, the last line shows the current figures.

use std::io::{IsTerminal as _, Write as _};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Erases the line that shows the figures.
const ERASE: &str = "\r\x1b[2K";

/// How many seconds visitors have to open the control room.
const OPENING: u64 = 5;

/// Writes to standard error.
#[derive(Debug)]
pub(super) struct Screen {
    opened: Instant,
    is_terminal: bool,
    /// The last line on a terminal.
    figures: Mutex<String>,
}

impl Screen {
    pub(super) fn new() -> Self {
        let is_terminal = std::io::stderr().is_terminal() && std::io::stdin().is_terminal();
        Self {
            opened: Instant::now(),
            is_terminal,
            figures: Mutex::default(),
        }
    }

    /// Whether a person can see the output and press keys.
    pub(super) fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Prints the address of the control room. Gives visitors time to open it, if there is a terminal.
    pub(super) async fn announce(&self, url: &str, opens_browser: bool) {
        if opens_browser && let Err(error) = browse(url) {
            self.say(&format!("No browser could be opened: {error}"));
        }
        self.say(&format!("Control room: {url}"));
        if !self.is_terminal {
            return;
        }
        let countdown = async {
            for left in (1..=OPENING).rev() {
                self.show(&format!(
                    "Open it now; the sale starts in {left} s (Enter: at once)"
                ));
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            () = countdown => {}
            () = enter() => {}
        }
    }

    /// Prints a line that stays, with minutes and seconds since the start.
    pub(super) fn say(&self, line: &str) {
        let seconds = self.opened.elapsed().as_secs();
        let line = format!("{:02}:{:02} {line}\n", seconds / 60, seconds % 60);
        let figures = self.figures.lock();
        self.write(&line, &figures);
    }

    /// Replaces the last line on a terminal. Prints nothing elsewhere.
    pub(super) fn show(&self, line: &str) {
        let mut figures = self.figures.lock();
        line.clone_into(&mut figures);
        self.write("", &figures);
    }

    fn write(&self, line: &str, figures: &str) {
        let text = if self.is_terminal {
            format!("{ERASE}{line}{figures}")
        } else {
            line.to_owned()
        };
        // A closed terminal does not end the sale.
        let _ = std::io::stderr().write_all(text.as_bytes());
    }
}

/// Resolves when Enter is pressed.
async fn enter() {
    let (pressed, is_pressed) = tokio::sync::oneshot::channel();
    // A tokio task that reads would block the end of the program until the next Enter.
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
fn browse(url: &str) -> std::io::Result<()> {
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
