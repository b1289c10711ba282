//! `stock export`: prints all records as CSV.

use std::io::{self, BufWriter, IsTerminal as _};

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use super::command_inventory;
use crate::files;
use crate::settings::Settings;
use crate::store::url::shown_path;

/// Prints all records as CSV.
///
/// To record a stock count, fill in the `counted` column and pass the file to `stock import`.
#[derive(Debug, Args)]
pub(crate) struct Export {
    #[command(flatten)]
    pub(crate) settings: Settings,
}

pub(crate) async fn export(settings: &Settings) -> anyhow::Result<()> {
    if let Some(file) = command_inventory::missing_sqlite_file(settings)? {
        anyhow::bail!("{} does not exist; set DATABASE_URL", shown_path(&file));
    }
    let inventory = command_inventory::open_read_only(settings).await?;
    let bar = if io::stdout().is_terminal() {
        ProgressBar::hidden()
    } else {
        let style = ProgressStyle::with_template("{spinner} exporting: {human_pos} records")?;
        ProgressBar::no_length().with_style(style)
    };
    let output = BufWriter::new(io::stdout());
    let written = files::export(&inventory, output, |records| bar.inc(records)).await;
    bar.finish_and_clear();
    inventory.close().await;
    // Treat a closed pipe as success, because a reader such as `head` closes it when it has seen
    // enough.
    let is_closed = |error: &io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    match written {
        Err(error) if error.downcast_ref().is_some_and(is_closed) => Ok(()),
        written => written,
    }
}
