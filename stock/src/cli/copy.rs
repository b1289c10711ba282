//! `stock copy`: moves a shop from SQLite to a server.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use super::output::print_line;
use crate::failpoint;
use crate::settings::{Settings, SettingsError};
use crate::store::copy::{self, CopyProgress};
use crate::store::url::shown_path;
use crate::store::{self, DatabaseUrl, InvalidDatabaseUrl};

/// Copies a SQLite database into the empty MySQL or MariaDB database at DATABASE_URL. Stop all
/// instances first.
///
/// Copies records, SKUs, orders and the log with its request ids, and then compares both sides.
/// Fails if the source is in use, or changes during the copy. Instances refuse to start on an
/// unfinished copy, so run the command again if it was interrupted.
#[derive(Debug, Args)]
pub(crate) struct CopyDatabase {
    /// The database to copy, such as sqlite:stock.db.
    #[arg(long, value_name = "URL")]
    from: String,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl CopyDatabase {
    pub(crate) async fn run(&self) -> anyhow::Result<()> {
        failpoint::plant_from_env();
        let file = self.source_sqlite_file()?;
        let url = self.target()?;
        let store = store::open(&url).await;
        let store = store.with_context(|| format!("{url} cannot be opened"))?;
        let style = ProgressStyle::with_template("{msg:9} {wide_bar} {percent:>3} %, {eta} left")?;
        let bar = ProgressBar::no_length().with_style(style);
        let copied = copy::copy(&file, &store, &mut |progress| show_progress(progress, &bar)).await;
        bar.finish_and_clear();
        let file = shown_path(&file);
        let rows = copied.with_context(|| format!("cannot copy {file} to {url}"))?;
        store.close().await;
        print_line(format_args!(
            "{file} is copied to {url}; all {rows} rows are equal\n\
             start the instances on the copy, and do not serve {file} again"
        ))
    }

    fn source_sqlite_file(&self) -> Result<PathBuf, SettingsError> {
        let expected = "expected a SQLite database, such as sqlite:stock.db";
        match self.from.parse() {
            Ok(DatabaseUrl::Sqlite(file)) => Ok(file.path),
            Ok(server @ DatabaseUrl::MySql(_)) => {
                let reason = format!("{expected}; copy a server with `mysqldump`");
                Err(SettingsError::new("--from", server, reason))
            }
            Err(InvalidDatabaseUrl { reason }) => Err(SettingsError::hidden(
                "--from",
                format!("{reason}; {expected}"),
            )),
        }
    }

    fn target(&self) -> Result<DatabaseUrl, SettingsError> {
        match self.settings.database()? {
            file @ DatabaseUrl::Sqlite(_) => {
                let reason = "expected the empty MySQL or MariaDB database to copy into; to copy \
                    to a file, use `stock backup`";
                Err(SettingsError::new("DATABASE_URL", file, reason))
            }
            server @ DatabaseUrl::MySql(_) => Ok(server),
        }
    }
}

/// Prints a step or updates the progress bar, which is only visible if standard error is a
/// terminal.
fn show_progress(progress: CopyProgress<'_>, bar: &ProgressBar) {
    let start_step = |step: &'static str, rows: u64| {
        bar.set_length(rows);
        bar.set_message(step);
        bar.reset();
    };
    let line = match progress {
        CopyProgress::Advanced { rows } => return bar.inc(rows),
        CopyProgress::Clearing => "deleting the rows of an unfinished copy".to_owned(),
        CopyProgress::Copying { rows } => {
            start_step("copying", rows);
            format!("copying {rows} rows")
        }
        CopyProgress::Copied { table, rows } => format!("{table}: {rows}"),
        CopyProgress::Comparing { rows } => {
            start_step("comparing", rows);
            "comparing both sides".to_owned()
        }
    };
    // Ignore a failure to print progress, so that the copy continues. If the output stays broken,
    // the command reports that when it prints its final line.
    let _ = bar.suspend(|| print_line(line));
    // Pause until a line of input arrives, so that a test can control the progress of the copy.
    if failpoint::planted("copy-paused") {
        let _ = std::io::stdin().read_line(&mut String::new());
    }
}
