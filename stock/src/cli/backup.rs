//! `stock backup` and `stock restore`, for SQLite.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use indicatif::DecimalBytes;

use super::on_heap;
use super::output::{print_line, spinner};
use super::signals::{Signals, unless_interrupted};
use crate::settings::{Settings, SettingsError, file_parser};
use crate::store::backup::BackupStep;
use crate::store::url::{SqliteUrl, shown_path};
use crate::store::{self, DatabaseUrl, backup};

/// Copies a SQLite database to a new file, even while the service is running.
///
/// The copy is a consistent snapshot, and includes every change that was committed before the
/// command started.
#[derive(Debug, Args)]
pub(crate) struct Backup {
    /// The file to create, which must not exist yet.
    #[arg(value_parser = file_parser())]
    file: PathBuf,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Replaces a SQLite database with a backup. Stop all instances first.
///
/// Checks the backup before changing anything, and keeps the replaced database next to the restored
/// one. Invalidates all change feed cursors.
#[derive(Debug, Args)]
pub(crate) struct Restore {
    /// A file created by `stock backup`.
    #[arg(value_parser = file_parser())]
    file: PathBuf,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl Backup {
    pub(crate) async fn run(&self) -> anyhow::Result<()> {
        let path = sqlite_file(&self.settings)?;
        let database = shown_path(&path);
        let file = self.file.display();
        let records = unless_interrupted(
            &mut Signals::listen()?,
            backup::write_backup(&path, &self.file, show_progress()),
        )
        .await
        .with_context(|| format!("cannot back up {database} to {file}"))?;
        print_line(format_args!(
            "{database} is backed up to {file}; records: {records}"
        ))?;
        Ok(())
    }
}

impl Restore {
    pub(crate) async fn run(&self) -> anyhow::Result<()> {
        let path = sqlite_file(&self.settings)?;
        let database = shown_path(&path);
        let file = self.file.display();
        let restore =
            on_heap(|| backup::restore(&self.file, &path, show_progress(), mark_as_restored));
        let restored = unless_interrupted(&mut Signals::listen()?, restore)
            .await
            .with_context(|| format!("cannot restore {database} from {file}"))?;
        print_line(format_args!(
            "{database} is restored from {file}; records: {}",
            restored.records
        ))?;
        if let Some(replaced) = restored.replaced {
            let shown = shown_path(&replaced.with_extension(""));
            let suffix = replaced.extension().unwrap_or_default().display();
            print_line(format_args!(
                "the replaced database is kept as {shown}.{suffix}"
            ))?;
        }
        print_line("consumers of the change feed will get 410, and must start over")?;
        if self.settings.redis()?.is_some() {
            print_line(
                "if you use resident, Redis still has newer records: write its waiting orders with \
                 `stock reconcile`, and only then empty the Redis database (see docs/backup.md)",
            )?;
        }
        print_line(
            "units that were sold after the backup are on sale again: hold back customers and \
             payment notifications until you have resent the lost requests (see docs/backup.md)",
        )?;
        print_line("before you start an instance, run `stock check`")
    }
}

/// Returns a function that shows each step on a terminal, until it is dropped.
fn show_progress() -> impl Fn(BackupStep) {
    let spinner = spinner("copying");
    move |step| match step {
        BackupStep::Copying { bytes } => {
            spinner.set_message(format!("copying: {}", DecimalBytes(bytes)));
        }
        BackupStep::Verifying => spinner.set_message("verifying the copy"),
    }
}

/// Invalidates the feed's cursors, and with them the mark of any shared cache. The backup may come
/// from an older version, so it is migrated first.
async fn mark_as_restored(copy: &Path) -> anyhow::Result<()> {
    let store = store::open(&DatabaseUrl::Sqlite(SqliteUrl::new(copy))).await?;
    let marked = async {
        store.migrate().await?;
        store.invalidate_cursors().await
    };
    let marked = marked.await;
    store.close().await;
    Ok(marked?)
}

fn sqlite_file(settings: &Settings) -> Result<PathBuf, SettingsError> {
    match settings.database()? {
        DatabaseUrl::Sqlite(file) => Ok(file.path),
        server @ DatabaseUrl::MySql(_) => {
            let reason = "this command is for SQLite only; back up and restore a server with \
                `mysqldump` and its binary log, as docs/backup.md shows";
            Err(SettingsError::new("DATABASE_URL", server, reason))
        }
    }
}
